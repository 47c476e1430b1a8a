package store

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime/debug"
	"sync"
	"time"

	"go.etcd.io/bbolt"

	"weir/internal/base/system"
	"weir/internal/files/filelock"
)

const (
	version  = 1
	lockWait = time.Second
	lockPoll = 10 * time.Millisecond
)

var (
	metaName   = []byte("meta")
	versionKey = []byte("version")

	errClosed = errors.New("the store is closed")
	// ErrLocked means that another process has the file open.
	ErrLocked = errors.New("locked")
)

// database is a locked bbolt file whose damage becomes an error instead of a crash.
type database struct {
	path string
	name string // for messages
	lost string // for messages: what moving the file away costs

	newest int64 // the highest version that the caller reads, if it is above version
	renews bool  // the file is written again if it is removed while open

	mu     sync.Mutex
	db     *bbolt.DB
	file   *os.File // holds the lock
	failed error    // why the file cannot be used any more

	renewed bool // since the last call of renew
}

// InUseError means that a running gateway has locked the file at Path.
type InUseError struct{ Path string }

func (e InUseError) Error() string {
	return "another gateway is using " + e.Path + ": give each gateway its own node.data_dir"
}

// open opens or creates the file and its directory.
func (s *database) open() error {
	dir := filepath.Dir(s.path)
	err := s.guarded(func() (err error) {
		if err = os.MkdirAll(dir, 0o700); err != nil {
			return err
		}
		s.db, err = bbolt.Open(s.path, 0o600, &bbolt.Options{
			FreelistType: bbolt.FreelistMapType,
			PageSize:     pageSize,
			NoStatistics: true,
			OpenFile:     s.openFile,
		})
		return err
	})
	var born bool
	if err == nil {
		err = s.view(func(tx *bbolt.Tx) (err error) { born, err = s.begun(tx); return err })
	}
	if err == nil && !born {
		err = s.update(begin)
	}
	if err == nil {
		err = system.SyncDir(dir)
	}
	if err == nil {
		return nil
	}
	if s.file != nil {
		s.abandon()
	}
	if errors.Is(err, ErrLocked) {
		return InUseError{Path: s.path}
	}
	return fmt.Errorf("open %s: %w", s.name, err)
}

// close closes and unlocks the file. err is the result of the last write, and is passed on unless the file had failed already.
func (s *database) close(err error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case errors.Is(s.failed, errClosed):
		return nil
	case s.failed != nil:
		err = s.abandon()
	default:
		err = errors.Join(err, s.db.Close())
	}
	s.failed = errClosed
	return err
}

// openFile opens, locks and checks the file before bbolt reads it.
func (s *database) openFile(path string, flag int, mode os.FileMode) (*os.File, error) {
	f, err := filelock.Open(path, flag, mode)
	if err != nil {
		return nil, err
	}
	s.file = f
	if err := lock(f); err != nil {
		return nil, err
	}
	empty, err := s.inspect()
	if err != nil {
		return nil, err
	}
	if empty {
		return f, f.Truncate(0)
	}
	return f, nil
}

// inspect checks the locked file. It is empty if no transaction has reached it.
func (s *database) inspect() (empty bool, err error) {
	info, err := s.file.Stat()
	if err != nil {
		return false, err
	}
	if !info.Mode().IsRegular() {
		return false, fmt.Errorf("%s is not a file", s.path)
	}
	if empty, err := unborn(s.file, info.Size()); empty || err != nil {
		return empty, err
	}
	if err := check(s.file, info.Size()); err != nil {
		return false, s.damaged(err)
	}
	return false, nil
}

// begun reports whether the file has its meta bucket, and refuses one of another program or version. To open a file that
// has takes no room on the disk.
func (s *database) begun(tx *bbolt.Tx) (bool, error) {
	meta := tx.Bucket(metaName)
	if meta == nil {
		if k, _ := tx.Cursor().First(); k != nil {
			return false, fmt.Errorf("%s belongs to another program: move it aside, or give the gateway another node.data_dir", s.path)
		}
		return false, nil
	}
	v := meta.Get(versionKey)
	newest := max(version, s.newest)
	for known := int64(version); known <= newest; known++ {
		if bytes.Equal(v, number(known)) {
			return true, nil
		}
	}
	return false, fmt.Errorf("%s has format %x, but this gateway supports format %d: "+
		"run the version that wrote it, or move it aside; %s", s.path, v, newest, s.lost)
}

func begin(tx *bbolt.Tx) error {
	meta, err := tx.CreateBucket(metaName)
	if err != nil {
		return err
	}
	return meta.Put(versionKey, number(version))
}

// abandon gives up the file without bbolt, which may hold its own locks for ever. The memory map stays until the process
// ends, and keeps the lock of the file unless that is given up by name.
func (s *database) abandon() error {
	_ = filelock.Unlock(s.file) // it may be closed
	return s.file.Close()
}

// guarded calls f, one call at a time. A panic of f, or a fault in the memory map, becomes an error and ends the use of the
// store: bbolt may have kept its locks.
func (s *database) guarded(f func() error) (err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.failed != nil {
		return s.failed
	}
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if p := recover(); p != nil {
			s.failed = s.damaged(causeOf(p))
			err = s.failed
		}
	}()
	return f()
}

// causeOf describes a panic. One with an address is a fault in the memory map.
func causeOf(panicked any) error {
	if _, fault := panicked.(interface{ Addr() uintptr }); fault {
		return errors.New("the file was truncated while in use, or the disk cannot read it")
	}
	return fmt.Errorf("%v", panicked)
}

func (s *database) view(f func(*bbolt.Tx) error) error {
	return s.guarded(func() error { return s.db.View(f) })
}

// update runs f in a transaction, which is durable when it returns nil.
func (s *database) update(f func(*bbolt.Tx) error) error {
	return s.guarded(func() error {
		if err := s.renewLocked(); err != nil {
			return err
		}
		var id int
		err := s.db.Update(func(tx *bbolt.Tx) error {
			id = tx.ID()
			return f(tx)
		})
		if err != nil {
			s.failed = s.doubt(id, err)
		}
		return err
	})
}

// doubt returns an error if the store must not go on after transaction id has failed with err. A transaction that fails
// before its header is written, as on a full disk, never was. If the header was written but not synced, what is in memory
// is ahead of the disk, and the next transaction would overwrite pages that the header on the disk still needs.
func (s *database) doubt(id int, err error) error {
	var now int
	if look := s.db.View(func(tx *bbolt.Tx) error { now = tx.ID(); return nil }); look == nil && now < id {
		return nil
	}
	return fmt.Errorf("%s %s stopped after a write that may not have completed: check the disk and restart the gateway: %w", s.name, s.path, err)
}

func (s *database) damaged(err error) error {
	return fmt.Errorf("%s is %w (%w): move it aside and restart the gateway to create a new one; %s", s.path, ErrDamaged, err, s.lost)
}

func number(n int64) []byte { return binary.BigEndian.AppendUint64(nil, uint64(n)) }

// lock takes the exclusive lock of f, or returns ErrLocked after lockWait.
func lock(f *os.File) error {
	for end := time.Now().Add(lockWait); ; {
		err := filelock.TryLock(f)
		switch {
		case err == nil:
			return nil
		case !errors.Is(err, filelock.ErrBusy):
			return fmt.Errorf("locking %s: %w", f.Name(), err)
		case time.Now().After(end):
			return ErrLocked
		}
		<-time.After(lockPoll)
	}
}
