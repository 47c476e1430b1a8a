// Package spool keeps request bodies in temporary files, within a budget for all of them.
//
// The files have no name, so the system frees them when they are closed or when the process ends, also by a crash.
package spool

import (
	"errors"
	"math"
	"os"
	"slices"
	"sync/atomic"

	"weir/internal/base/system"
)

// These errors say that a body doesn't fit. Any other error comes from the file system.
var (
	ErrTooLarge = errors.New("the body is larger than the whole budget")
	ErrNoRoom   = errors.New("other bodies have used up the budget")
)

// Disk hands out files and counts their bytes. It is safe for concurrent use. Configure must be called first.
type Disk struct {
	settings atomic.Pointer[settings]
	used     atomic.Int64
}

type settings struct {
	budget int64
	dirs   []string
}

// Configure sets the budget in bytes, and the directories to try in order. Open files keep counting.
func (d *Disk) Configure(budget int64, dirs []string) {
	d.settings.Store(&settings{budget: budget, dirs: dirs})
}

// Dirs returns the directories to try. A configured one is the only choice.
//
// systemd's state directory comes first, because the packaged unit's TMPDIR is in memory. The data directory comes after TMPDIR,
// so that uploads don't fill the volume that holds the counts. The working directory is the container's volume.
func Dirs(configured, dataDir string) []string {
	if configured != "" {
		return []string{configured}
	}
	dirs := []string{os.TempDir(), dataDir, "."}
	if os.Getenv("INVOCATION_ID") != "" { // The container image has a state directory too, but systemd didn't start it.
		dirs = slices.Insert(dirs, 0, system.StateDir())
	}
	return slices.DeleteFunc(dirs, func(dir string) bool { return dir == "" })
}

// Budget returns how many bytes all files together may hold.
func (d *Disk) Budget() int64 { return d.settings.Load().budget }

// Used returns how many bytes the open files hold.
func (d *Disk) Used() int64 { return d.used.Load() }

// Create returns an empty file, unless the announced length doesn't fit now. The length is negative if it is unknown.
// Nothing is reserved, or a client could take the whole budget by sending only a head.
func (d *Disk) Create(announced int64) (*File, error) {
	s := d.settings.Load()
	if announced > s.budget {
		return nil, ErrTooLarge
	}
	if announced > s.budget-d.Used() {
		return nil, ErrNoRoom
	}
	var failures []error
	for _, dir := range s.dirs {
		file, err := system.CreateUnnamed(dir)
		if err == nil {
			return &File{disk: d, file: file}, nil
		}
		failures = append(failures, err)
	}
	return nil, errors.Join(failures...)
}

// Check returns why no file can be created, or nil.
func (d *Disk) Check() error {
	f, err := d.Create(math.MinInt64) // This fits whatever is in use.
	if err == nil {
		f.Close()
	}
	return err
}

// File holds one body. One goroutine writes it. After that, any goroutine may read it.
type File struct {
	disk *Disk
	file *os.File
	size int64
}

// Append adds bytes at the end. After an error, the file is good only for Close.
func (f *File) Append(p []byte) error {
	n, budget := int64(len(p)), f.disk.Budget()
	if f.size+n > budget {
		return ErrTooLarge
	}
	if f.disk.used.Add(n) > budget {
		f.disk.used.Add(-n)
		return ErrNoRoom
	}
	f.size += n
	_, err := f.file.Write(p)
	return err
}

// Size returns the length of the body.
func (f *File) Size() int64 { return f.size }

// ReadAt implements [io.ReaderAt].
func (f *File) ReadAt(p []byte, offset int64) (int, error) { return f.file.ReadAt(p, offset) }

// Close frees the file and its part of the budget. Call it once.
func (f *File) Close() {
	f.disk.used.Add(-f.size) // Closing takes a while, in which the other uploads would find no room either.
	f.file.Close()
}
