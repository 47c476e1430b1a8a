package tls

import (
	"fmt"
	"os"
	"path/filepath"
	"sync"

	"weir/internal/files/filewatch"
	"weir/internal/files/statefile"
)

// cacheDir holds the account key and the certificates, in files that earlier releases can read too. Without a path, it holds
// nothing.
type cacheDir struct {
	path    string
	writing sync.Mutex
}

// read returns a file's content, or "" if it is missing or unreadable.
func (d *cacheDir) read(name string) string {
	if d.path == "" {
		return ""
	}
	text, _ := filewatch.Read("acme", filepath.Join(d.path, name))
	return string(text)
}

func (d *cacheDir) write(name, text string) error {
	if d.path == "" {
		return nil
	}
	d.writing.Lock()
	defer d.writing.Unlock()
	return statefile.Replace(filepath.Join(d.path, name), []byte(text))
}

// create is write for a file that must not be replaced, because an operator may be able to repair it.
func (d *cacheDir) create(name, text string) error {
	path := filepath.Join(d.path, name)
	if _, err := os.Lstat(path); d.path != "" && err == nil {
		return fmt.Errorf("%s is unreadable or damaged: repair or remove it", path)
	}
	return d.write(name, text)
}

// list returns the names of the files.
func (d *cacheDir) list() (names []string) {
	entries, _ := os.ReadDir(d.path) // an empty path has none
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names
}

func (d *cacheDir) remove(name string) {
	if d.path != "" {
		_ = os.Remove(filepath.Join(d.path, name))
	}
}

// checkCacheDir creates the directory and checks that it can be written. A gateway that orders at every start soon meets
// the authority's limits.
func checkCacheDir(dir string) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return fmt.Errorf("acme: cache directory: %w: give this user permission to create it", err)
	}
	f, err := os.CreateTemp(dir, ".write-check-*")
	if err != nil {
		return fmt.Errorf("acme: cache directory %s is not writable: %w", dir, err)
	}
	f.Close()
	return os.Remove(f.Name())
}
