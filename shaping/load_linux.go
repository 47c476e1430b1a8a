//go:build !portable

package shaping

import (
	"errors"
	"io/fs"
	"os"
	"path"
	"runtime"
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
	m.cpu, m.memory, err = findGroups(m.process, m.root)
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

// without is a-b, 0 if b is more.
func without(a, b uint64) uint64 { return a - min(a, b) }
