//go:build !portable

package shaping

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"strings"

	"github.com/prometheus/procfs"
)

// hierarchy is the control groups above the process for one controller: none, or directories from its own up to the root.
type hierarchy struct {
	v1   bool
	dirs []string // in root, without leading slash
}

// findGroups returns the cgroups that a process is in. A controller is in one hierarchy only: in v1 if it is listed there,
// and otherwise in v2. A kernel without cgroups has neither.
func findGroups(process procfs.Proc, root fs.FS) (cpu, memory hierarchy, err error) {
	groups, groupsErr := process.Cgroups()
	mounts, mountsErr := fs.ReadFile(root, "proc/self/mountinfo")
	if errors.Is(groupsErr, fs.ErrNotExist) || errors.Is(mountsErr, fs.ErrNotExist) {
		return cpu, memory, nil
	}
	if err := errors.Join(groupsErr, mountsErr); err != nil {
		return cpu, memory, fmt.Errorf("find the cgroups: %w", err)
	}
	paths, points := groupPaths(groups), parseMounts(string(mounts))
	return hierarchyOf("cpu", paths, points), hierarchyOf("memory", paths, points), nil
}

func hierarchyOf(controller string, paths map[string]string, points map[string]mountPoint) hierarchy {
	group, v1 := paths[controller]
	key := controller
	if !v1 {
		key = ""
		var ok bool
		if group, ok = paths[""]; !ok {
			return hierarchy{}
		}
	}
	point, ok := points[key]
	if !ok {
		return hierarchy{}
	}
	return hierarchy{v1: v1, dirs: point.upFrom(group)}
}

// groupPaths returns the path of each controller's cgroup. That of v2 has the key "".
func groupPaths(groups []procfs.Cgroup) map[string]string {
	paths := map[string]string{}
	for _, group := range groups {
		if len(group.Controllers) == 0 {
			paths[""] = group.Path
		}
		for _, controller := range group.Controllers {
			paths[controller] = group.Path
		}
	}
	return paths
}

// mountPoint is where a part of a hierarchy is to be seen: root of it at dir.
type mountPoint struct{ root, dir string }

// upFrom returns the directories of a group and of all above it as far as they are mounted, without leading slash. A group that is not below what is
// mounted (another namespace's view) is taken for the mounted one.
func (p mountPoint) upFrom(group string) []string {
	below, ok := strings.CutPrefix(path.Clean(group), strings.TrimSuffix(p.root, "/"))
	if !ok || below != "" && below[0] != '/' || strings.HasPrefix(group, "/..") {
		below = ""
	}
	top := strings.TrimPrefix(path.Clean(p.dir), "/")
	dirs := []string{}
	for below = strings.Trim(below, "/"); below != ""; below = strings.TrimPrefix(path.Dir("/"+below), "/") {
		dirs = append(dirs, path.Join(top, below))
	}
	return append(dirs, path.Join(".", top))
}

// parseMounts returns the mounts of control groups by controller, "" for v2, from lines such as
// "32 31 0:29 / /sys/fs/cgroup/cpu rw - cgroup cgroup rw,cpu" (proc_pid_mountinfo(5)). Other lines, and such as it does not understand, are left out;
// of two mounts the first counts.
//
// procfs rejects the whole file for one such line, and WSL writes them: its options have unescaped spaces.
func parseMounts(text string) map[string]mountPoint {
	points := map[string]mountPoint{}
	add := func(controller string, p mountPoint) {
		if _, ok := points[controller]; !ok {
			points[controller] = p
		}
	}
	for line := range strings.Lines(text) {
		left, right, ok := strings.Cut(line, " - ")
		l, r := strings.Fields(left), strings.Fields(right)
		if !ok || len(l) < 5 || len(r) < 3 {
			continue
		}
		p := mountPoint{unescape(l[3]), unescape(l[4])}
		switch r[0] {
		case "cgroup2":
			add("", p)
		case "cgroup":
			for option := range strings.SplitSeq(r[2], ",") {
				if option != "" {
					add(option, p)
				}
			}
		}
	}
	return points
}

// unescape undoes the octal escapes of mountinfo.
func unescape(s string) string {
	return strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`).Replace(s)
}
