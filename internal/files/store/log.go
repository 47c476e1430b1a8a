package store

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math"
	"os"

	"go.etcd.io/bbolt"

	"weir/internal/files/filelock"
)

var (
	logName   = []byte("log")
	trialName = []byte("trial") // exists only during CheckWrite
)

// Log is a file of numbered records. It is safe for concurrent use.
//
//	meta    version → 1 (8 bytes)
//	log     number (8 bytes, big endian) → data
type Log struct{ database }

// LogRecord is one record of a Log.
type LogRecord struct {
	N    uint64
	Data []byte
}

// OpenLog opens or creates a log, with the locking and checks of [Open]. lost tells the reader of an error what moving the file away costs.
func OpenLog(path, lost string) (*Log, error) {
	l := &Log{database{path: path, name: "log", lost: lost, renews: true}}
	if err := l.create(); err != nil {
		return nil, err
	}
	if err := l.open(); err != nil {
		return nil, err
	}
	return l, nil
}

// ReadLog returns all records of the log at path, and creates or changes nothing. It returns ErrLocked at once if a gateway has the file open.
func ReadLog(path, lost string) ([]LogRecord, error) {
	f, err := filelock.Open(path, os.O_RDONLY, 0)
	if err != nil {
		return nil, err
	}
	l := &Log{database{path: path, name: "log", lost: lost, file: f}}
	defer l.abandon() //nolint:errcheck // the file is only read, and may be closed already
	if errors.Is(filelock.TryLockShared(f), filelock.ErrBusy) {
		return nil, ErrLocked
	}
	if empty, err := l.inspect(); empty || err != nil {
		return nil, err
	}
	err = l.guarded(func() (err error) {
		l.db, err = bbolt.Open(path, 0, &bbolt.Options{ReadOnly: true, OpenFile: func(string, int, os.FileMode) (*os.File, error) { return f, nil }})
		return err
	})
	if err != nil {
		return nil, err
	}
	defer l.Close() //nolint:errcheck // the file is only read
	if err := l.view(func(tx *bbolt.Tx) error { _, err := l.begun(tx); return err }); err != nil {
		return nil, err
	}
	return l.Read(0, math.MaxInt)
}

// Read returns at most limit records in order, beginning with the first whose number is at least from.
func (l *Log) Read(from uint64, limit int) (records []LogRecord, err error) {
	err = l.view(func(tx *bbolt.Tx) error {
		if b := tx.Bucket(logName); b != nil {
			c := b.Cursor()
			for k, v := c.Seek(number(int64(from))); k != nil && len(records) < limit; k, v = c.Next() {
				records = append(records, LogRecord{binary.BigEndian.Uint64(k), bytes.Clone(v)})
			}
		}
		return nil
	})
	return records, err
}

// Write deletes the records in [dropFrom, dropTo), then stores records. It is atomic, and durable when it returns nil.
func (l *Log) Write(dropFrom, dropTo uint64, records ...LogRecord) error {
	return l.update(func(tx *bbolt.Tx) error {
		b, err := tx.CreateBucketIfNotExists(logName)
		if err != nil {
			return err
		}
		b.FillPercent = 1 // numbers only grow
		c := b.Cursor()
		for k, _ := c.Seek(number(int64(dropFrom))); k != nil && binary.BigEndian.Uint64(k) < dropTo; k, _ = c.Seek(k) {
			if err := c.Delete(); err != nil {
				return err
			}
		}
		for _, r := range records {
			if err := b.Put(number(int64(r.N)), r.Data); err != nil {
				return err
			}
		}
		return nil
	})
}

// CheckWrite writes size bytes and removes them again, to learn whether a record of that size would fit.
func (l *Log) CheckWrite(size int) error {
	err := l.update(func(tx *bbolt.Tx) error {
		b, err := tx.CreateBucketIfNotExists(trialName)
		if err != nil {
			return err
		}
		return b.Put(trialName, make([]byte, size+pageSize))
	})
	if err != nil {
		return err
	}
	return l.update(func(tx *bbolt.Tx) error { return tx.DeleteBucket(trialName) })
}

// Close closes and unlocks the file.
func (l *Log) Close() error { return l.close(nil) }
