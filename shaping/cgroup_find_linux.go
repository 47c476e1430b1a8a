//go:build !portable

package shaping

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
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
func findGroups(process procfs.Proc) (cpu, memory hierarchy, err error) {
	groups, groupsErr := process.Cgroups()
	mounts, mountsErr := process.MountInfo()
	if errors.Is(groupsErr, fs.ErrNotExist) || errors.Is(mountsErr, fs.ErrNotExist) {
		return cpu, memory, nil
	}
	if err := errors.Join(groupsErr, mountsErr); err != nil {
		return cpu, memory, fmt.Errorf("find the cgroups: %w", err)
	}
	paths, points := groupPaths(groups), mountPoints(mounts)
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

// mountPoints returns each controller's first mount. That of v2 has the key "".
func mountPoints(mounts []*procfs.MountInfo) map[string]mountPoint {
	points := map[string]mountPoint{}
	for _, mount := range slices.Backward(mounts) {
		point := mountPoint{unescape(mount.Root), unescape(mount.MountPoint)}
		switch mount.FSType {
		case "cgroup2":
			points[""] = point
		case "cgroup":
			for controller := range mount.SuperOptions {
				points[controller] = point
			}
		}
	}
	return points
}

// unescape undoes the octal escapes of mountinfo.
func unescape(s string) string {
	return strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`).Replace(s)
}
