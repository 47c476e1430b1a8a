package store

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
)

// ErrDamaged marks a file whose content is lost.
var ErrDamaged = errors.New("damaged")

// create makes a missing file under another name, and renames it. So neither a crash nor a full disk leaves an empty file,
// and [CheckNotEmptied] can tell that one has lost its content.
func (s *database) create() error {
	missing := func() bool {
		_, err := os.Lstat(s.path)
		return errors.Is(err, fs.ErrNotExist)
	}
	if !missing() {
		return nil
	}
	fresh := &database{path: s.path + ".new", name: s.name, lost: "no data will be lost"}
	if err := fresh.open(); err != nil {
		if CheckNotEmptied(fresh.path) != nil {
			_ = os.Remove(fresh.path) // the next attempt would overwrite it anyway
		}
		return err
	}
	if !missing() { // another process was first
		return fresh.close(os.Remove(fresh.path))
	}
	return fresh.close(os.Rename(fresh.path, s.path))
}

// CheckNotEmptied returns an error that wraps ErrDamaged if the file at path exists and has no content: no bytes, or only
// zeros. [Open] and [OpenLog] would take it for a new one. Other trouble is left to them.
func CheckNotEmptied(path string) error {
	if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() && isUnborn(path, info.Size()) {
		return fmt.Errorf("%s is %w: it has been emptied", path, ErrDamaged)
	}
	return nil
}

func isUnborn(path string, size int64) bool {
	f, err := os.Open(path)
	if err != nil {
		return size == 0
	}
	defer func() { _ = f.Close() }() // it was only read
	empty, _ := unborn(f, size)
	return empty
}
