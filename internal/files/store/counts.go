package store

import (
	"bytes"
	"encoding/binary"
	"fmt"

	"go.etcd.io/bbolt"
)

var (
	countsName = []byte("counts")
	notesName  = []byte("notes")
)

const countKeySize = 8 + 8 + 16

// Count is what a key has spent in one period. It replaces an earlier one with the same KeepUntil, Table and Key.
type Count struct {
	KeepUntil int64 // when it may be removed; all times are nanoseconds since 1970
	Table     uint64
	Key       [16]byte
	Until     int64 // the period's end
	Lines     []byte
}

// SaveCounts writes counts and named notes atomically and durably. It costs what Save does.
func (s *Store) SaveCounts(counts []Count, notes map[string][]byte) error {
	batch := encodeBatch(counts)
	err := s.update(func(tx *bbolt.Tx) error {
		if err := putBatch(tx, batch, len(counts)); err != nil {
			return err
		}
		b, err := tx.CreateBucketIfNotExists(notesName)
		if err != nil {
			return err
		}
		for name, note := range notes {
			if err := b.Put([]byte(name), note); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("saving quotas to %s: %w", s.path, err)
	}
	return nil
}

// LoadCounts calls each for the counts whose period ends after a time. Their Lines are valid during the call, and each must not use
// the store. An error of each means that the file is damaged.
func (s *Store) LoadCounts(after int64, each func(*Count) error) error {
	visit := func(k, v []byte) error {
		if len(k) != countKeySize || len(v) < 8 {
			return s.damaged(fmt.Errorf("a usage counter record has an invalid size (%d-byte key, %d-byte value)", len(k), len(v)))
		}
		c := Count{
			KeepUntil: int64(binary.BigEndian.Uint64(k)),
			Table:     binary.BigEndian.Uint64(k[8:]),
			Key:       [16]byte(k[16:]),
			Until:     int64(binary.BigEndian.Uint64(v)),
			Lines:     v[8:],
		}
		if c.Until <= after {
			return nil
		}
		if err := each(&c); err != nil {
			return s.damaged(err)
		}
		return nil
	}
	return s.view(func(tx *bbolt.Tx) error {
		recent, err := recentRows(tx)
		if err != nil {
			return s.damaged(err)
		}
		if b := tx.Bucket(countsName); b != nil {
			cursor := b.Cursor()
			for k, v := cursor.Seek(number(after)); k != nil; k, v = cursor.Next() {
				if len(k) == countKeySize && recent[[countKeySize]byte(k)] != nil {
					continue
				}
				if err := visit(k, v); err != nil {
					return err
				}
			}
		}
		for k, v := range recent {
			if err := visit(k[:], v); err != nil {
				return err
			}
		}
		return nil
	})
}

// LoadNote calls read with a note, if there is one. An error of read means that the file is damaged.
func (s *Store) LoadNote(name string, read func([]byte) error) error {
	return s.view(func(tx *bbolt.Tx) error {
		b := tx.Bucket(notesName)
		if b == nil || b.Get([]byte(name)) == nil {
			return nil
		}
		if err := read(b.Get([]byte(name))); err != nil {
			return s.damaged(err)
		}
		return nil
	})
}

// ExpireCounts removes the counts whose KeepUntil is in [from, to), 10,000 at a time.
func (s *Store) ExpireCounts(from, to int64) error {
	for {
		var old [][]byte
		err := s.view(func(tx *bbolt.Tx) error {
			if b := tx.Bucket(countsName); b != nil {
				c, end := b.Cursor(), number(to)
				for k, _ := c.Seek(number(from)); k != nil && bytes.Compare(k, end) < 0 && len(old) < chunk; k, _ = c.Next() {
					old = append(old, bytes.Clone(k))
				}
			}
			return nil
		})
		if err != nil || len(old) == 0 {
			return err
		}
		err = s.update(func(tx *bbolt.Tx) error {
			for _, k := range old {
				if err := tx.Bucket(countsName).Delete(k); err != nil {
					return err
				}
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
}
