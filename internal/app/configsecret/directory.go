package configsecret

import (
	"crypto/sha256"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"time"

	"weir/internal/config/bundle"
	"weir/internal/files/filelock"
)

// KeepUnused is how long a file outlives the last bundle that had it. Requests of a replaced pool may still connect with it.
const KeepUnused = 10 * time.Second

const (
	dirPattern = "weir-config-*"

	// No file of a bundle begins with a dot.
	lockName    = ".lock"
	partialName = ".partial"
)

// directory holds the files of recent bundles. Its path never changes, so a pool whose certificates stay the same keeps its
// connections. It is not safe for concurrent use.
type directory struct {
	path  string
	lock  *os.File
	files map[string]*file // by name
}

type file struct {
	sum         [sha256.Size]byte
	unusedSince time.Time // The time is zero while a bundle needs the file.
}

// newDirectory creates a directory under TMPDIR that only this user can read.
func newDirectory() (*directory, error) {
	removeAbandoned()
	temp, err := filepath.Abs(os.TempDir())
	if err != nil {
		return nil, err
	}
	d := &directory{files: map[string]*file{}}
	if d.path, err = os.MkdirTemp(temp, dirPattern); err != nil {
		return nil, err
	}
	if d.lock, err = filelock.Open(d.pathOf(lockName), os.O_CREATE|os.O_RDWR, 0o600); err == nil {
		err = filelock.Lock(d.lock)
	}
	if err != nil {
		d.remove()
		return nil, err
	}
	return d, nil
}

// removeAbandoned deletes the directories of gateways that were killed. They hold private keys, and a pod's volume outlives
// its containers.
func removeAbandoned() {
	// A gateway writes this file only after it has taken its lock. The pattern is valid, unless TMPDIR has odd characters.
	found, _ := filepath.Glob(filepath.Join(os.TempDir(), dirPattern, bundle.Main))
	for _, path := range found {
		dir := filepath.Dir(path)
		lock, err := filelock.Open(filepath.Join(dir, lockName), os.O_RDWR, 0)
		if err != nil {
			continue
		}
		isAbandoned := filelock.TryLock(lock) == nil
		lock.Close()
		if isAbandoned {
			_ = os.RemoveAll(dir) // If this fails, the next start tries again.
		}
	}
}

func (d *directory) pathOf(name string) string { return filepath.Join(d.path, name) }

// write adds the files that are new or have changed. Nobody sees a file half written.
func (d *directory) write(files bundle.Files) error {
	for name, content := range files {
		sum := sha256.Sum256(content)
		if known := d.files[name]; known != nil && known.sum == sum {
			known.unusedSince = time.Time{}
			continue
		}
		partial := d.pathOf(partialName)
		if err := os.WriteFile(partial, content, 0o600); err != nil {
			return errors.Join(err, os.RemoveAll(partial))
		}
		if err := os.Rename(partial, d.pathOf(name)); err != nil {
			return err
		}
		d.files[name] = &file{sum: sum}
	}
	return nil
}

// sweep deletes the files that have not been among needed for KeepUnused. It reports whether unused files remain.
func (d *directory) sweep(now time.Time, needed ...[]string) (hasMore bool) {
	isNeeded := map[string]bool{}
	for _, name := range slices.Concat(needed...) {
		isNeeded[name] = true
	}
	for name, f := range d.files {
		switch {
		case isNeeded[name]:
		case f.unusedSince.IsZero():
			f.unusedSince = now
			hasMore = true
		case now.Sub(f.unusedSince) < KeepUnused:
			hasMore = true
		default:
			_ = os.Remove(d.pathOf(name)) // If this fails, the file is deleted with the directory.
			delete(d.files, name)
		}
	}
	return hasMore
}

func (d *directory) remove() {
	d.lock.Close()           // Close accepts a nil file.
	_ = os.RemoveAll(d.path) // If this fails, the next start tries again.
}
