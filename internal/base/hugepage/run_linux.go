package hugepage

import (
	"context"
	"os"
	"strings"
	"time"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"

	"weir/internal/base/backoff"
)

const (
	lookEvery    = 200 * time.Millisecond
	longestPause = time.Minute
)

// Run asks for huge pages whenever the process is busy, until ctx ends. It has to ask again, because the heap grows,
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

// awaitLoad waits until the process is busy. It returns false if ctx ends first.
func (a *Advisor) awaitLoad(ctx context.Context) bool {
	a.requests.Store(0)
	for backoff.Beat(ctx, lookEvery) {
		if a.requests.Swap(0) >= busyFrom {
			return true
		}
	}
	return false
}

// collapse ignores all errors, because small pages work as well.
func collapse() {
	self, err := procfs.Self()
	if err != nil {
		return
	}
	mappings, err := self.ProcMaps()
	if err != nil {
		return
	}
	pagemap, err := os.Open("/proc/self/pagemap")
	if err != nil {
		return
	}
	defer pagemap.Close()
	isDense := func(address uint64) bool { return isHalfResident(pagemap, address, uint64(os.Getpagesize())) }
	for _, address := range candidates(codeAndHeap(mappings), isDense) {
		_, _, _ = unix.Syscall(unix.SYS_MADVISE, uintptr(address), size, unix.MADV_COLLAPSE)
	}
}

// codeAndHeap returns the mappings of code and of anonymous memory, the lowest first.
func codeAndHeap(maps []*procfs.ProcMap) (all []mapping) {
	for _, m := range maps {
		hasFile := m.Inode != 0
		isCode := hasFile && *m.Perms == procfs.ProcMapPermissions{Read: true, Execute: true, Private: true}
		isHeap := !hasFile && *m.Perms == procfs.ProcMapPermissions{Read: true, Write: true, Private: true}
		if isCode || isHeap {
			all = append(all, mapping{start: uint64(m.StartAddr), end: uint64(m.EndAddr), isCode: isCode})
		}
	}
	return all
}
