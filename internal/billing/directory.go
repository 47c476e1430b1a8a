package billing

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"

	"weir/internal/base/system"
	"weir/internal/files/statefile"
)

var errNoDirectory = errors.New("the gateway has no node.data_dir")

// directory is the documents in a data directory.
type directory struct {
	path    string // empty: there is none
	writing sync.Mutex
	intact  sync.Map // by name: whether the last reading had the right checksum
}

func directoryIn(dataDir string) *directory {
	if dataDir == "" {
		return &directory{}
	}
	return &directory{path: filepath.Join(dataDir, "invoices")}
}

// Documents also lists damaged files, because their names still say which numbers are taken.
func (d *directory) Documents(context.Context) (names []string, err error) {
	if d.path == "" {
		return nil, nil
	}
	files, err := os.ReadDir(d.path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, file := range files {
		if _, ok := parseEntry(file.Name()); ok {
			names = append(names, file.Name())
		}
	}
	return names, err
}

func (d *directory) Document(_ context.Context, name string) ([]byte, error) {
	e, ok := parseEntry(name)
	if !ok || d.path == "" {
		return nil, fmt.Errorf("there is no document %.100q", name)
	}
	content, err := os.ReadFile(filepath.Join(d.path, name))
	if err == nil {
		err = e.verify(content)
	}
	d.intact.Store(name, err == nil)
	return content, err
}

// isIntact reads a document only if it was not found intact before.
func (d *directory) isIntact(ctx context.Context, name string) bool {
	if intact, _ := d.intact.Load(name); intact == true {
		return true
	}
	_, err := d.Document(ctx, name)
	return err == nil
}

func (d *directory) PutDocument(_ context.Context, name string, content []byte) error {
	if d.path == "" {
		return errNoDirectory
	}
	d.writing.Lock()
	defer d.writing.Unlock()
	if err := statefile.Replace(filepath.Join(d.path, name), content); err != nil {
		return err
	}
	d.intact.Store(name, true)
	for _, path := range []string{d.path, filepath.Dir(d.path)} {
		_ = system.SyncDir(path) // the new name must outlast a power failure; not every file system can promise that
	}
	return nil
}
