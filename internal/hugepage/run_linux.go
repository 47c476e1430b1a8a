package hugepage

import (
	"context"
	"os"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"weir/internal/backoff"
)

const (
	lookEvery    = 200 * time.Millisecond
	busyFrom     = lookEvery / 10 // CPU time between two looks
	longestPause = time.Minute
)

// Run asks for huge pages whenever the process is busy with requests, until ctx ends. It has to ask again, because the heap grows,
// and because Go splits a huge page when it returns a part to the system.
func (a *Advisor) Run(ctx context.Context) {
	setting, err := os.ReadFile("/sys/kernel/mm/transparent_hugepage/enabled")
	if err != nil || isTurnedOff(string(setting), os.Getenv("GODEBUG")) {
		return
	}
	for pause := time.Second; a.awaitLoad(ctx); pause = min(2*pause, longestPause) {
		collapse()
		backoff.Sleep(ctx, pause)
	}
}

// isTurnedOff reports whether the operator wants no huge pages, for the whole system or for Go's heap.
func isTurnedOff(systemSetting, godebug string) bool {
	return strings.Contains(systemSetting, "[never]") || strings.Contains(godebug, "disablethp=1")
}

// awaitLoad waits until the process has been busy for two looks in a row. It returns false if ctx ends first.
func (a *Advisor) awaitLoad(ctx context.Context) bool {
	before := cpuTime()
	for busy := 0; busy < 2; {
		if !backoff.Beat(ctx, lookEvery) {
			return false
		}
		now := cpuTime()
		if a.served.Swap(false) && now-before >= busyFrom {
			busy++
		} else {
			busy = 0
		}
		before = now
	}
	return true
}

func cpuTime() time.Duration {
	var t unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_PROCESS_CPUTIME_ID, &t) // Without this clock, the process looks idle.
	return time.Duration(t.Nano())
}

// collapse ignores all errors, because small pages work as well.
func collapse() {
	mappings, err := os.Open("/proc/self/maps")
	if err != nil {
		return
	}
	defer mappings.Close()
	pagemap, err := os.Open("/proc/self/pagemap")
	if err != nil {
		return
	}
	defer pagemap.Close()
	isDense := func(address uint64) bool { return isHalfResident(pagemap, address, uint64(os.Getpagesize())) }
	for _, address := range candidates(readMappings(mappings), isDense) {
		_, _, _ = unix.Syscall(unix.SYS_MADVISE, uintptr(address), size, unix.MADV_COLLAPSE)
	}
}
