package control

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"weir/internal/files/store"
)

// diskPatience is how long a change waits for a disk that does not answer.
const diskPatience = 2 * time.Second

const afterLoss = "changes made through the API will then be lost, unless a shared store or a backup has them"

// File is the Log of a single gateway, and every gateway's copy of a shared log. The file is created by the first record.
// If it cannot be opened, or the disk hangs, the records live in memory and Err says why.
type File struct {
	path   string
	err    atomic.Pointer[error]
	unread error // why the records of an existing file are missing; set before the File is shared

	displaced atomic.Pointer[error] // why a restart would not find the open file

	mu      sync.Mutex // never held for longer than diskPatience
	records []Record
	grown   chan struct{} // closed by the next record
	behind  bool          // records has some that the disk lacks

	io      sync.Mutex   // held while the disk is used
	disk    *store.Log   // nil until the file is open
	saved   Record       // the last one on disk
	refused atomic.Int64 // the size of the record that the disk has refused last, until it takes one
	closed  atomic.Bool
}

// openError marks a failure to open the file, as opposed to a failed write.
type openError struct{ error }

// OpenFile reads the file at path, if there is one. An empty path keeps nothing on disk.
func OpenFile(path string) *File {
	f := &File{path: path, grown: make(chan struct{})}
	if path == "" {
		f.setErr(errors.New("node.data_dir is empty"))
	} else if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
		_, noDirectory := os.Stat(filepath.Dir(path))
		f.setErr(f.read(err == nil || errors.Is(err, fs.ErrPermission) && noDirectory == nil)) // it may be another user's
	}
	f.behind = f.Err() != nil
	return f
}

// read opens the file and takes its records. Of a file that cannot be written, it takes only the records.
func (f *File) read(exists bool) (err error) {
	f.unread = store.CheckNotEmptied(f.path)
	if f.unread != nil {
		return f.unread
	}
	f.records, err = f.openLocked()
	if err == nil || !exists {
		return err
	}
	var readErr error
	f.records, readErr = store.ReadLog(f.path, afterLoss)
	if readErr != nil && !errors.Is(readErr, store.ErrLocked) { // a locked file is another gateway's
		f.unread = readErr
	}
	return err
}

// Err returns why records do not reach the disk, or nil.
func (f *File) Err() error {
	if err := f.err.Load(); err != nil && *err != nil {
		return *err
	}
	if err := f.displaced.Load(); err != nil {
		return *err
	}
	return nil
}

func (f *File) setErr(err error) { f.err.Store(&err) }

func (f *File) openLocked() ([]Record, error) {
	disk, err := store.OpenLog(f.path, afterLoss)
	if err != nil {
		return nil, err
	}
	records, err := disk.Read(0, math.MaxInt)
	if err != nil {
		return nil, errors.Join(err, disk.Close())
	}
	f.disk, f.saved = disk, last(records)
	return records, nil
}

// Append implements Log.
func (f *File) Append(_ context.Context, n uint64, data []byte) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.closed.Load() {
		return fmt.Errorf("%w: the gateway is stopping", ErrAway)
	}
	if n != last(f.records).N+1 {
		return ErrBehind
	}
	records := append(f.records, Record{N: n, Data: data})
	if !f.behind {
		done := make(chan error, 1)
		go func() { done <- f.write(records) }() // Close waits for it through io
		var err error
		select {
		case err = <-done:
			if err != nil && !errors.As(err, new(openError)) {
				f.refused.Store(int64(len(data)))
				return fmt.Errorf("%w: writing %s: %w", ErrRefused, f.path, err)
			}
			f.refused.Store(0)
		case <-time.After(diskPatience):
			err = fmt.Errorf("%s: the disk has not responded for %v", f.path, diskPatience)
		}
		f.behind = err != nil
		f.setErr(err)
	}
	f.records = records
	close(f.grown)
	f.grown = make(chan struct{})
	return nil
}

// CheckWrite implements WriteChecker. It uses the disk only after that has refused a record.
func (f *File) CheckWrite(context.Context) error {
	size := f.refused.Load()
	if size == 0 {
		return nil
	}
	f.io.Lock()
	defer f.io.Unlock()
	if f.closed.Load() {
		return fs.ErrClosed
	}
	if err := f.disk.CheckWrite(int(size)); err != nil {
		return fmt.Errorf("%w: writing %s: %w", ErrRefused, f.path, err)
	}
	f.refused.CompareAndSwap(size, 0)
	return nil
}

// Read implements Log.
func (f *File) Read(_ context.Context, from uint64) (Page, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	rest := since(f.records, from)
	return Page{slices.Clip(rest[:min(len(rest), PageRecords)]), last(f.records).N}, nil
}

// Wait implements Log.
func (f *File) Wait(ctx context.Context, after uint64) {
	f.mu.Lock()
	grown, end := f.grown, last(f.records).N
	f.mu.Unlock()
	if end <= after {
		select {
		case <-grown:
		case <-ctx.Done():
		}
	}
}

// Trim implements Log. The records leave the disk with the next write.
func (f *File) Trim(_ context.Context, below uint64) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.records = slices.Clone(since(f.records, below))
	return nil
}

// mirror makes the file a copy of a shared log's records.
func (f *File) mirror(records []Record) {
	if f.path != "" && len(records) > 0 {
		f.setErr(f.write(records))
	}
}

// flush writes the records that Append kept in memory only.
func (f *File) flush() {
	f.mu.Lock()
	records, behind := f.records, f.behind
	f.mu.Unlock()
	if !behind || f.path == "" || len(records) == 0 {
		return
	}
	err := f.write(records)
	f.mu.Lock()
	defer f.mu.Unlock()
	if err == nil && last(f.records).N == last(records).N {
		f.behind = false
		f.setErr(nil)
	}
}

// write makes the file hold exactly these records, in one transaction.
func (f *File) write(records []Record) error {
	f.io.Lock()
	defer f.io.Unlock()
	if f.closed.Load() {
		return fs.ErrClosed
	}
	if f.disk == nil {
		if _, err := f.openLocked(); err != nil {
			return openError{err}
		}
		if f.saved.N > 0 && !holds(records, f.saved) { // perhaps the only copy of another gateway's changes
			err := errors.Join(fmt.Errorf("%s has changes that this gateway has not read: restart the gateway, "+
				"or move the file aside", f.path), f.disk.Close())
			f.disk = nil
			return openError{err}
		}
	}
	var err error
	if !holds(records, f.saved) {
		err = f.disk.Write(0, math.MaxUint64, records...)
	} else if more := since(records, f.saved.N+1); len(more) > 0 {
		err = f.disk.Write(0, records[0].N, more...)
	}
	if err == nil {
		f.saved = last(records)
	}
	return err
}

// load returns the state that the file holds. A file that cannot be replayed is closed and left as it is.
func (f *File) load() *State {
	f.mu.Lock()
	defer f.mu.Unlock()
	records := f.records
	if head, err := decode(last(records)); err == nil && head.Partial { // a crash interrupted a restore
		records = records[:len(records)-len(since(records, head.Floor))]
	}
	state, err := replay(records)
	if err == nil {
		return state
	}
	f.unread = fmt.Errorf("reading %s: %w", f.path, err)
	if errors.Is(err, ErrRewound) {
		f.unread = fmt.Errorf("%s is %w: %s", f.path, store.ErrDamaged, strings.TrimPrefix(err.Error(), ErrRewound.Error()+": "))
	}
	f.setErr(f.unread)
	if f.disk != nil {
		_ = f.disk.Close() // nothing was written
	}
	f.disk = nil
	f.records = nil
	f.behind = true
	return emptyState()
}

// Close implements Log.
func (f *File) Close() error {
	f.io.Lock()
	defer f.io.Unlock()
	if f.closed.Store(true); f.disk == nil {
		return nil
	}
	_, _ = f.disk.Renew() // for a file that was removed since watchFile last looked
	return f.disk.Close()
}
