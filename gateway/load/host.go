package load

import (
	"errors"
	"fmt"
	"io/fs"
	"strconv"
	"strings"
	"time"

	"weir/internal/base/mono"
	"weir/shaping"
)

// hostEvery is how often the host's memory is read, and also its CPU unless that is a signal.
const hostEvery = time.Second

var errFirstSample = errors.New("waiting for a second sample to calculate a rate")

// host reads the whole machine's use of CPU and memory from /proc, which containers share with their host.
type host struct {
	root        fs.FS
	due         mono.Time
	times       cpuTimes
	cpu, memory shaping.Reading
}

func newHost(root fs.FS) host {
	return host{root: root, cpu: shaping.Unread(errFirstSample), memory: shaping.Unread(errFirstSample)}
}

// cpuTimes is the clock ticks of all processors since the boot.
type cpuTimes struct{ all, idle uint64 }

// read brings the readings up to date, if they are due. With followsCPU, the CPU always is.
func (h *host) read(now mono.Time, followsCPU bool) {
	isDue := now >= h.due
	if isDue {
		h.due = now.Add(hostEvery)
		h.memory = h.readMemory()
	}
	if isDue || followsCPU {
		h.cpu = h.readCPU()
	}
}

func (h *host) readCPU() shaping.Reading {
	text, err := fs.ReadFile(h.root, "proc/stat")
	if err != nil {
		return shaping.Unread(err)
	}
	line, _, _ := strings.Cut(string(text), "\n")
	times, ok := parseCPUTimes(line)
	if !ok {
		return shaping.Unread(fmt.Errorf("/proc/stat begins with %.80q instead of the CPU times", line))
	}
	last := h.times
	h.times = times
	switch {
	case last.all == 0 || times.all < last.all:
		return shaping.Unread(errFirstSample)
	case times.all == last.all:
		return h.cpu
	}
	idle := (float64(times.idle) - float64(last.idle)) / float64(times.all-last.all)
	return shaping.Reading{Value: min(1, max(0, 1-idle))} // The count of iowait can go back.
}

// parseCPUTimes reads "cpu user nice system idle iowait irq softirq steal". Time that the hypervisor has stolen is not free.
// Work under nice is, because it yields to the application.
func parseCPUTimes(line string) (times cpuTimes, ok bool) {
	const nice, idle, iowait, steal = 2, 4, 5, 8
	fields := strings.Fields(line)
	if len(fields) <= steal || fields[0] != "cpu" {
		return times, false
	}
	for i := 1; i <= steal; i++ {
		ticks, err := strconv.ParseUint(fields[i], 10, 64)
		if err != nil {
			return times, false
		}
		times.all += ticks
		if i == nice || i == idle || i == iowait {
			times.idle += ticks
		}
	}
	return times, true
}

// readMemory goes by the kernel's estimate of the available memory, which includes the page cache.
func (h *host) readMemory() shaping.Reading {
	text, err := fs.ReadFile(h.root, "proc/meminfo")
	if err != nil {
		return shaping.Unread(err)
	}
	total, available := -1.0, -1.0
	for line := range strings.Lines(string(text)) {
		if amount, found := strings.CutPrefix(line, "MemTotal:"); found {
			_, _ = fmt.Sscan(amount, &total) // A failure leaves it negative.
		} else if amount, found := strings.CutPrefix(line, "MemAvailable:"); found {
			_, _ = fmt.Sscan(amount, &available)
		}
	}
	if total <= 0 || available < 0 {
		return shaping.Unread(errors.New("/proc/meminfo does not report the total and the available memory"))
	}
	return shaping.Reading{Value: max(0, 1-available/total)}
}
