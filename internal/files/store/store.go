package store

import (
	"crypto/sha256"
	"errors"
	"path/filepath"
	"sync/atomic"
	"time"

	"go.etcd.io/bbolt"
)

const (
	growBy   = 256 << 10 // bbolt would double the file up to 16 MiB
	fileName = "quota.db"
	lost     = "all quota usage will then reset to zero, except for counters shared by other gateways"
)

// policyID stands for a policy in the file.
type policyID [sha256.Size]byte

func idOf(policy string) policyID { return sha256.Sum256([]byte(policy)) }

// Store is an open quota.db. It is safe for concurrent use; calls take turns, one bounded transaction at a time.
type Store struct {
	database
	today   func() int64 // days since 1970
	skipped atomic.Int64

	// Guarded by mu.
	days    map[policyID]int64
	touched map[policyID]struct{} // used since, with a day that is not in the file yet
}

// Open opens or creates dir/quota.db (0700, 0600). It waits up to a second for another process's lock. It checks the whole file, in
// about 40 ms per million cached records. A damaged or foreign file is left alone, and the error says what to do.
func Open(dir string) (*Store, error) {
	if dir == "" {
		return nil, errors.New("opening quota store: no directory given")
	}
	s := &Store{
		database: database{path: filepath.Join(dir, fileName), name: "quota store", lost: lost, renews: true},
		today:    func() int64 { return time.Now().Unix() / (24 * 3600) },
		days:     map[policyID]int64{},
		touched:  map[policyID]struct{}{},
	}
	if err := s.create(); err != nil {
		return nil, err
	}
	if err := s.open(); err != nil {
		return nil, err
	}
	s.db.AllocSize = growBy
	return s, nil
}

// Close closes and unlocks the file. All other methods fail afterwards.
func (s *Store) Close() error {
	s.foldAtClose()
	err := s.flush()
	return s.close(err)
}

// HasRecords reports whether any policy has a [Record].
func (s *Store) HasRecords() (has bool, err error) {
	err = s.view(func(tx *bbolt.Tx) error {
		return tx.ForEach(func(name []byte, b *bbolt.Bucket) error {
			if len(name) == len(policyID{}) && b != nil {
				first, _ := b.Cursor().First()
				has = has || first != nil
			}
			return nil
		})
	})
	return has, err
}

// Skipped returns the number of invalid records that Load has skipped.
func (s *Store) Skipped() int64 { return s.skipped.Load() }
