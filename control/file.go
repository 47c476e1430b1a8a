package control

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"slices"
	"sync"
	"sync/atomic"

	"weir/store"
)

// File is the Log of a single gateway, and every gateway's copy of a shared log. The file is created by the first record.
// If it cannot be opened, the records live in memory only, and Err says why.
type File struct {
	path string
	err  atomic.Pointer[error]

	mu      sync.Mutex
	disk    *store.Log // nil until the file is open
	records []Record
	grown   chan struct{} // closed by the next record
	closed  bool
}

// OpenFile reads the file at path, if there is one. An empty path keeps nothing on disk.
func OpenFile(path string) *File {
	f := &File{path: path, grown: make(chan struct{})}
	if path == "" {
		f.setErr(errors.New("node.data_dir is empty"))
	} else if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
		f.setErr(f.openLocked())
	}
	return f
}

// Err returns why records do not reach the disk, or nil.
func (f *File) Err() error {
	if err := f.err.Load(); err != nil {
		return *err
	}
	return nil
}

func (f *File) setErr(err error) { f.err.Store(&err) }

func (f *File) openLocked() error {
	disk, err := store.OpenLog(f.path, "changes made through the API are then lost, unless a shared store or a backup has them")
	if err != nil {
		return err
	}
	records, err := disk.Read(0, math.MaxInt)
	if err != nil {
		return errors.Join(err, disk.Close())
	}
	f.disk, f.records = disk, records
	return nil
}

// Append implements Log.
func (f *File) Append(_ context.Context, n uint64, data []byte) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.closed {
		return fmt.Errorf("%w: the gateway is stopping", ErrAway)
	}
	if f.disk == nil && f.Err() == nil {
		f.setErr(f.openLocked())
	}
	if n != last(f.records).N+1 {
		return ErrBehind
	}
	r := Record{N: n, Data: data}
	if f.disk != nil {
		if err := f.disk.Write(0, 0, r); err != nil {
			return fmt.Errorf("%w: %w", ErrAway, err)
		}
	}
	f.records = append(f.records, r)
	close(f.grown)
	f.grown = make(chan struct{})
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

// Trim implements Log.
func (f *File) Trim(_ context.Context, below uint64) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.records = slices.Clone(since(f.records, below))
	if f.disk == nil {
		return nil
	}
	return f.disk.Write(0, below)
}

// mirror makes the file hold exactly these records, in one transaction.
func (f *File) mirror(records []Record) (err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.path == "" || f.closed || len(records) == 0 {
		return nil
	}
	defer func() { f.setErr(err) }()
	if f.disk == nil {
		if err := f.openLocked(); err != nil {
			return err
		}
		if len(f.records) > 0 && !holds(records, last(f.records)) { // perhaps the only copy of another gateway's changes
			err = errors.Join(fmt.Errorf("%s has changes that this gateway has not read: restart it, or move the file away", f.path), f.disk.Close())
			f.disk, f.records = nil, nil
			return err
		}
	}
	if end := last(f.records); !holds(records, end) {
		err = f.disk.Write(0, math.MaxUint64, records...)
	} else if more := since(records, end.N+1); len(more) > 0 {
		err = f.disk.Write(0, records[0].N, more...)
	}
	if err == nil {
		f.records = records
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
	f.setErr(errors.Join(fmt.Errorf("read %s: %w", f.path, err), f.disk.Close()))
	f.disk, f.records = nil, nil
	return emptyState()
}

// Close implements Log.
func (f *File) Close() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.closed = true; f.disk == nil {
		return nil
	}
	return f.disk.Close()
}
