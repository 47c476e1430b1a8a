//go:build !portable

package shaping

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/procfs"

	"weir/internal/base/mono"
	"weir/internal/base/system"
)

// memoryEvery is how often memory is read: memory.stat costs the kernel up to milliseconds on large machines.
const memoryEvery = 500 * time.Millisecond

// Machine reads this process's CPU and memory utilization from /proc and cgroups (v1, v2 or both). Not safe for concurrent use.
//
// CPU is the highest of each enclosing cgroup's use of its quota, and the process's use of GOMAXPROCS or its CPU set. A throttled
// interval counts as full. Other load on the machine is ignored, because shedding would not relieve it.
//
// Memory is the highest working set of an enclosing cgroup, as kubelet counts it, over the lower of memory.max and memory.high.
// Without a cgroup limit it is RSS / (RSS + available). With GOMEMLIMIT, live memory over that limit counts too. Garbage is then
// excluded everywhere, because the runtime may not collect it until it nears the limit.
//
// Cgroups are discovered once; their limits are reread each time. Memory is read twice a second.
type Machine struct {
	root    fs.FS
	proc    procfs.FS
	process procfs.Proc
	self    func() (time.Duration, error) // CPU time of this process
	procs   func() int                    // CPUs that it can use at once
	golang  func() goMemory

	cpu, memory hierarchy
	openErr     error // reason why /proc or the cgroups can't be read

	own     cpuUse
	spent   map[string]cpuUse // by directory of a group with a quota, as last read
	used    Reading           // memory
	usedDue mono.Time
}

// hierarchy is the control groups above the process for one controller: none, or directories from its own up to the root.
type hierarchy struct {
	v1   bool
	dirs []string // in root, without leading slash
}

// cpuUse is what a process or a group had used at an instant, and how often it had been throttled.
type cpuUse struct {
	at        mono.Time
	usage     time.Duration
	known     bool // usage is
	throttled uint64
}

// NewMachine returns a reader of this system.
func NewMachine() *Machine { return newMachineAt("/") }

// newMachineAt returns a Machine that reads below the directory root.
func newMachineAt(root string) *Machine {
	m := &Machine{root: os.DirFS(root), self: system.CPUTime, golang: readGoMemory, spent: map[string]cpuUse{}}
	m.procs = func() int { return min(runtime.GOMAXPROCS(0), runtime.NumCPU()) }
	m.openErr = m.open(path.Join(root, "proc"))
	return m
}

// open finds this process and its cgroups in the proc file system at dir.
func (m *Machine) open(dir string) (err error) {
	if m.proc, err = procfs.NewFS(dir); err != nil {
		return err
	}
	if m.process, err = m.proc.Self(); err != nil {
		return err
	}
	m.cpu, m.memory, err = findGroups(m.process)
	return err
}

// Read returns CPU utilization since the last call, and current memory utilization. The first call has no CPU reading.
func (m *Machine) Read(now mono.Time) (cpu, memory Reading) {
	if now >= m.usedDue {
		m.usedDue = now.Add(memoryEvery)
		m.used = reading(m.readMemory())
	}
	return reading(m.readCPU(now)), m.used
}

// readCPU is the share of the CPU it may use that was used since the last call.
func (m *Machine) readCPU(now mono.Time) (float64, error) {
	if m.openErr != nil {
		return 0, m.openErr
	}
	usage, err := m.self()
	if err != nil {
		return 0, err
	}
	last := m.own
	m.own = cpuUse{at: now, usage: usage, known: true}
	rate, first := 0.0, !last.known || now <= last.at
	if !first {
		rate = m.own.rateSince(last)
	}
	worst := rate / float64(max(1, m.procs()))
	for _, dir := range m.cpu.dirs {
		quota, err := m.quota(dir)
		if err != nil {
			return 0, err
		}
		if quota == 0 {
			delete(m.spent, dir)
			continue
		}
		share, err := m.groupShare(dir, quota, rate, now)
		if err != nil {
			return 0, err
		}
		worst = max(worst, share)
	}
	if first {
		return 0, errFirst
	}
	return worst, nil
}

// rateSince is the number of CPUs used on average.
func (u cpuUse) rateSince(last cpuUse) float64 {
	return float64(u.usage-last.usage) / float64(u.at.Sub(last.at))
}

// groupShare is the share of its quota, in CPUs, that a group has used since the last reading. What this process alone used, own, stands in for a
// group whose use is not counted.
func (m *Machine) groupShare(dir string, quota, own float64, now mono.Time) (float64, error) {
	use, err := m.groupCPU(dir)
	if err != nil {
		return 0, err
	}
	use.at = now
	last, seen := m.spent[dir]
	m.spent[dir] = use
	if !seen || now <= last.at {
		return own / quota, nil
	}
	if use.known && last.known {
		own = max(own, use.rateSince(last))
	}
	if use.throttled > last.throttled {
		return max(own/quota, 1), nil
	}
	return own / quota, nil
}

// quota is the number of CPUs that the group may use, 0 without limit.
func (m *Machine) quota(dir string) (float64, error) {
	if !m.cpu.v1 {
		text, err := m.optional(dir, "cpu.max")
		if err != nil || text == "" {
			return 0, err
		}
		q, err := parseCPUMax(text)
		return q, inFile(dir, "cpu.max", err)
	}
	quota, err := m.number(dir, "cpu.cfs_quota_us")
	if err != nil || quota <= 0 { // -1: none
		return 0, err
	}
	period, err := m.number(dir, "cpu.cfs_period_us")
	if err == nil && period <= 0 {
		err = inFile(dir, "cpu.cfs_period_us", errors.New("the CPU quota has no period"))
	}
	if err != nil {
		return 0, err
	}
	return float64(quota) / float64(period), nil
}

func (m *Machine) groupCPU(dir string) (g cpuUse, err error) {
	text, err := m.optional(dir, "cpu.stat")
	if err != nil {
		return g, err
	}
	stat, err := parseFlat(text)
	if err != nil {
		return g, inFile(dir, "cpu.stat", err)
	}
	g.throttled = stat["nr_throttled"]
	if m.cpu.v1 {
		ns, err := m.number(dir, "cpuacct.usage") // there if cpu and cpuacct are mounted together
		g.usage, g.known = time.Duration(ns), ns > 0
		return g, err
	}
	us, ok := stat["usage_usec"]
	g.usage, g.known = time.Duration(us)*time.Microsecond, ok
	return g, nil
}

// readMemory is the share in use of the memory that may be used.
func (m *Machine) readMemory() (float64, error) {
	if m.openErr != nil {
		return 0, m.openErr
	}
	total, available, err := ReadHostMemory(m.proc)
	if err != nil {
		return 0, err
	}
	g := m.golang()
	worst, limited := 0.0, false
	for _, dir := range m.memory.dirs {
		limit, err := m.memoryLimit(dir)
		if err != nil {
			return 0, err
		}
		if limit >= total {
			continue
		}
		limited = true
		set, err := m.workingSet(dir)
		if err != nil {
			return 0, err
		}
		worst = max(worst, float64(without(set, g.garbage))/float64(max(limit, 1)))
	}
	if g.limit > 0 {
		worst = max(worst, float64(g.needed)/float64(g.limit))
	}
	if limited {
		return worst, nil
	}
	status, err := m.process.NewStatus()
	if err != nil {
		return 0, err
	}
	if status.VmRSS == 0 {
		return 0, errors.New("/proc/self/status does not report VmRSS")
	}
	used := without(status.VmRSS, g.garbage)
	return max(worst, float64(used)/float64(max(1, used+available))), nil
}

const noMemoryLimit = 1<<64 - 1

// MemoryLimit returns the lowest limit of the enclosing cgroups, in bytes. It ignores one that it can't read.
func (m *Machine) MemoryLimit() (bytes int64, limited bool) {
	const unlimited = 1 << 62 // cgroup v1 has a huge number for no limit
	lowest := uint64(unlimited)
	for _, dir := range m.memory.dirs {
		if limit, err := m.memoryLimit(dir); err == nil {
			lowest = min(lowest, limit)
		}
	}
	return int64(lowest), lowest < unlimited
}

// TotalMemory returns the machine's memory in bytes, or 0 if that is not known.
func (m *Machine) TotalMemory() int64 {
	total, _, _ := ReadHostMemory(m.proc)
	return int64(total)
}

// memoryLimit is what the group may use, noMemoryLimit if nothing is said.
func (m *Machine) memoryLimit(dir string) (uint64, error) {
	names := []string{"memory.max", "memory.high"}
	if m.memory.v1 {
		names = []string{"memory.limit_in_bytes"}
	}
	limit := uint64(noMemoryLimit)
	for _, name := range names {
		text, err := m.optional(dir, name)
		if err != nil {
			return 0, err
		}
		if text == "" || text == "max" {
			continue
		}
		n, err := strconv.ParseUint(text, 10, 64)
		if err != nil {
			return 0, inFile(dir, name, err)
		}
		limit = min(limit, n)
	}
	if m.memory.v1 { // A container can't see its parent groups, such as an ECS task's, but their limit shows here.
		text, _ := m.optional(dir, "memory.stat") // workingSet reports a problem with this file.
		stat, _ := parseFlat(text)
		limit = min(limit, cmp.Or(stat["hierarchical_memory_limit"], limit))
	}
	return limit, nil
}

// workingSet is what is charged to the group without page cache that can be dropped at once.
func (m *Machine) workingSet(dir string) (uint64, error) {
	current, inactive := "memory.current", "inactive_file"
	if m.memory.v1 {
		current, inactive = "memory.usage_in_bytes", "total_inactive_file"
	}
	text, err := fs.ReadFile(m.root, path.Join(dir, current))
	if err != nil {
		return 0, err
	}
	used, err := strconv.ParseUint(strings.TrimSpace(string(text)), 10, 64)
	if err != nil {
		return 0, inFile(dir, current, err)
	}
	flat, err := fs.ReadFile(m.root, path.Join(dir, "memory.stat"))
	if err != nil {
		return 0, err
	}
	stat, err := parseFlat(string(flat))
	if err != nil {
		return 0, inFile(dir, "memory.stat", err)
	}
	return without(used, stat[inactive]), nil
}

// optional returns the text of a file without space around it, "" if there is none.
func (m *Machine) optional(dir, name string) (string, error) {
	text, err := fs.ReadFile(m.root, path.Join(dir, name))
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	return strings.TrimSpace(string(text)), err
}

// number returns the number that a file holds, 0 if there is no file.
func (m *Machine) number(dir, name string) (int64, error) {
	text, err := m.optional(dir, name)
	if err != nil || text == "" {
		return 0, err
	}
	n, err := strconv.ParseInt(text, 10, 64)
	return n, inFile(dir, name, err)
}

func inFile(dir, name string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", path.Join(dir, name), err)
}

// without is a-b, 0 if b is more.
func without(a, b uint64) uint64 { return a - min(a, b) }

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

// parseCPUMax returns the CPUs that "50000 100000" allows, 0 for "max 100000".
func parseCPUMax(text string) (float64, error) {
	f := strings.Fields(text)
	if len(f) != 2 {
		return 0, fmt.Errorf("expected a CPU quota and a period, but got %.80q", text)
	}
	period, err := strconv.ParseUint(f[1], 10, 63)
	if err != nil || period == 0 {
		return 0, fmt.Errorf("period %.80q", f[1])
	}
	if f[0] == "max" {
		return 0, nil
	}
	quota, err := strconv.ParseUint(f[0], 10, 63)
	if err != nil || quota == 0 {
		return 0, fmt.Errorf("quota %.80q", f[0])
	}
	return float64(quota) / float64(period), nil
}

// parseFlat reads lines of a name and a number. Lines with more than a number, or with one below 0, are left out.
func parseFlat(text string) (map[string]uint64, error) {
	m := map[string]uint64{}
	for line := range strings.Lines(text) {
		f := strings.Fields(line)
		if len(f) < 2 {
			return nil, fmt.Errorf("expected a name and a number, but got %.80q", line)
		}
		if n, err := strconv.ParseUint(f[1], 10, 64); err == nil && len(f) == 2 {
			m[f[0]] = n
		}
	}
	return m, nil
}
