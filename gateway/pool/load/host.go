package load

import (
	"errors"
	"time"

	"github.com/prometheus/procfs"

	"weir/internal/base/mono"
	"weir/shaping"
)

// hostEvery is how often the host's memory is read, and also its CPU unless that is a signal.
const hostEvery = time.Second

var errFirstSample = errors.New("waiting for a second sample to calculate a rate")

// host reads the whole machine's use of CPU and memory from /proc, which containers share with their host.
type host struct {
	procDir     string
	due         mono.Time
	times       cpuTimes
	cpu, memory shaping.Reading
}

func newHost(procDir string) host {
	return host{procDir: procDir, cpu: shaping.Unread(errFirstSample), memory: shaping.Unread(errFirstSample)}
}

// cpuTimes is the seconds of all processors since the boot.
type cpuTimes struct{ all, idle float64 }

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
	times, err := readCPUTimes(h.procDir)
	if err != nil {
		return shaping.Unread(err)
	}
	last := h.times
	h.times = times
	switch {
	case last.all == 0 || times.all < last.all:
		return shaping.Unread(errFirstSample)
	case times.all == last.all:
		return h.cpu
	}
	idle := (times.idle - last.idle) / (times.all - last.all)
	return shaping.Reading{Value: min(1, max(0, 1-idle))} // The count of iowait can go back.
}

// readCPUTimes counts time that the hypervisor has stolen as busy. Work under nice is idle, because it yields to the application.
func readCPUTimes(procDir string) (cpuTimes, error) {
	proc, err := procfs.NewFS(procDir)
	if err != nil {
		return cpuTimes{}, err
	}
	stat, err := proc.Stat()
	if err != nil {
		return cpuTimes{}, err
	}
	total := stat.CPUTotal
	idle := total.Nice + total.Idle + total.Iowait
	busy := total.User + total.System + total.IRQ + total.SoftIRQ + total.Steal
	return cpuTimes{all: idle + busy, idle: idle}, nil
}

func (h *host) readMemory() shaping.Reading {
	proc, err := procfs.NewFS(h.procDir)
	if err != nil {
		return shaping.Unread(err)
	}
	total, available, err := shaping.ReadHostMemory(proc)
	if err != nil {
		return shaping.Unread(err)
	}
	return shaping.Reading{Value: max(0, 1-float64(available)/float64(total))}
}
