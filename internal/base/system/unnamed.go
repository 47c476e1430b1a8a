package system

import (
	"crypto/rand"
	"os"
	"path/filepath"
	"runtime"
)

// deleteOnClose is FILE_FLAG_DELETE_ON_CLOSE. Windows can't remove a file that is open.
const deleteOnClose = 0x04000000

// createAndRemove creates a file, and removes its name before anything is written.
func createAndRemove(dir string) (*os.File, error) {
	const flags = os.O_RDWR | os.O_CREATE | os.O_EXCL
	name := filepath.Join(dir, "weir-"+rand.Text())
	if runtime.GOOS == "windows" {
		return os.OpenFile(name, flags|deleteOnClose, 0o600)
	}
	file, err := os.OpenFile(name, flags, 0o600)
	if err != nil {
		return nil, err
	}
	if err = os.Remove(name); err != nil {
		file.Close()
		return nil, err
	}
	return file, nil
}
