//go:build !linux

package systemd

import (
	"errors"
	"os"
)

// Only Linux has systemd, and so a file descriptor store.

func storeCapacity() int { return 0 }

func addToStore(string, *os.File) error { return errors.ErrUnsupported }

func removeFromStore(string, *os.File) {}
