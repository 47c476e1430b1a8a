package shaping

import (
	"errors"

	"github.com/prometheus/procfs"
)

// ReadHostMemory returns the machine's total memory in bytes, and the kernel's estimate of the available memory, which
// includes the page cache.
func ReadHostMemory(proc procfs.FS) (total, available uint64, err error) {
	info, err := proc.Meminfo()
	if err != nil {
		return 0, 0, err
	}
	hasTotal := info.MemTotalBytes != nil && *info.MemTotalBytes > 0
	if !hasTotal || info.MemAvailableBytes == nil {
		return 0, 0, errors.New("/proc/meminfo does not report the total and the available memory")
	}
	return *info.MemTotalBytes, *info.MemAvailableBytes, nil
}
