package system

import (
	"os"

	"golang.org/x/sys/unix"
)

// CreateUnnamed creates a file in dir that disappears when it is closed, or when the process ends in any way.
func CreateUnnamed(dir string) (*os.File, error) {
	if file, err := os.OpenFile(dir, os.O_RDWR|os.O_EXCL|unix.O_TMPFILE, 0o600); err == nil {
		return file, nil
	}
	return createAndRemove(dir)
}
