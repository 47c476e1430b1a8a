//go:build !linux || portable

package shaping

import (
	"errors"
	"runtime"
	"time"

	"weir/internal/base/mono"
	"weir/internal/base/system"
)

var errNoMemoryLimit = errors.New("memory: not available on " + runtime.GOOS + " without GOMEMLIMIT")

// Machine reads this process's CPU and memory utilization. Not safe for concurrent use.
//
// CPU is the process's use of GOMAXPROCS or of the machine's processors. Memory is live memory over GOMEMLIMIT, and unknown without that.
type Machine struct {
	at    mono.Time     // of the last reading
	usage time.Duration // CPU time until then
	known bool          // there was one
}

// NewMachine returns a reader of this system.
func NewMachine() *Machine { return &Machine{} }

// Read returns CPU utilization since the last call, and current memory utilization. The first call has no CPU reading.
func (m *Machine) Read(now mono.Time) (cpu, memory Reading) {
	cpu = reading(m.readCPU(now))
	g := readGoMemory()
	if g.limit == 0 {
		return cpu, Unread(errNoMemoryLimit)
	}
	return cpu, Reading{Value: float64(g.needed) / float64(g.limit)}
}

// MemoryLimit reports that no limit is known on this system.
func (*Machine) MemoryLimit() (bytes int64, limited bool) { return 0, false }

func (m *Machine) readCPU(now mono.Time) (float64, error) {
	usage, err := system.CPUTime()
	if err != nil {
		return 0, err
	}
	last := *m
	*m = Machine{at: now, usage: usage, known: true}
	if !last.known || now <= last.at {
		return 0, errFirst
	}
	processors := min(runtime.GOMAXPROCS(0), runtime.NumCPU())
	return float64(usage-last.usage) / float64(now.Sub(last.at)) / float64(processors), nil
}

// TotalMemory returns 0, because the machine's memory is not known on this system.
func (*Machine) TotalMemory() int64 { return 0 }
