//go:build !linux

package system

import "os"

// CreateUnnamed creates a file in dir that disappears when it is closed, or when the process ends in any way.
func CreateUnnamed(dir string) (*os.File, error) { return createAndRemove(dir) }
