package store

import (
	"bytes"
	"encoding/binary"
	"fmt"

	"go.etcd.io/bbolt"
)

// chunk is how many records one transaction reads or removes at most.
const chunk = 10_000

const valueSize = 16

// Record is one key's usage in its most recently saved window.
type Record struct {
	Key    [16]byte
	Window int64 // start of the period, in seconds since 1970
	Used   int64 // ≥ 0, in the policy's units
}

// Load calls each for a policy's records in key order, and marks the policy as used (see Retain). It reads 10,000 at a time. each
// may use the store, and may or may not see concurrent saves. Invalid records are counted in Skipped.
func (s *Store) Load(policy string, each func(Record)) error {
	id := idOf(policy)
	var batch []Record
	for from := []byte{}; from != nil; {
		batch = batch[:0]
		var err error
		from, err = s.read(id, from, func(k, v []byte) {
			if r, ok := decode(k, v); ok {
				batch = append(batch, r)
			} else {
				s.skipped.Add(1)
			}
		})
		if err != nil {
			return fmt.Errorf("loading quotas: %w", err)
		}
		for _, r := range batch {
			each(r)
		}
	}
	s.touch(id)
	return nil
}

// Expire removes a policy's records whose window started before the given Unix second. It returns the number removed, even on
// error. It yields the store every 10,000 records.
func (s *Store) Expire(policy string, before int64) (n int, err error) {
	id := idOf(policy)
	var old [][]byte
	for from := []byte{}; from != nil; {
		old = old[:0]
		from, err = s.read(id, from, func(k, v []byte) {
			if r, ok := decode(k, v); ok && r.Window < before {
				old = append(old, bytes.Clone(k))
			}
		})
		if err == nil && len(old) > 0 {
			var gone int
			gone, err = s.remove(id, old, before)
			n += gone
		}
		if err != nil {
			return n, fmt.Errorf("expiring quotas: %w", err)
		}
	}
	return n, nil
}

// remove deletes those keys whose window still is an old one: they may have been saved since they were read.
func (s *Store) remove(id policyID, keys [][]byte, before int64) (n int, err error) {
	err = s.update(func(tx *bbolt.Tx) error {
		b := tx.Bucket(id[:])
		if b == nil {
			return nil
		}
		for _, k := range keys {
			if r, ok := decode(k, b.Get(k)); !ok || r.Window >= before {
				continue
			}
			if err := b.Delete(k); err != nil {
				return err
			}
			n++
		}
		return nil
	})
	if err != nil {
		return 0, err
	}
	return n, nil
}

// read calls see with a chunk of what is stored for a policy, from a key on. It returns the key to go on from, nil at the
// end. The slices are valid during the call only, and see must not use the store.
func (s *Store) read(id policyID, from []byte, see func(k, v []byte)) (next []byte, err error) {
	err = s.view(func(tx *bbolt.Tx) error {
		b := tx.Bucket(id[:])
		if b == nil {
			return nil
		}
		c := b.Cursor()
		k, v := c.Seek(from)
		for n := 0; k != nil && n < chunk; n++ {
			see(k, v)
			k, v = c.Next()
		}
		next = bytes.Clone(k)
		return nil
	})
	return next, err
}

func decode(k, v []byte) (r Record, ok bool) {
	if len(k) != len(r.Key) || len(v) != valueSize {
		return r, false
	}
	copy(r.Key[:], k)
	r.Window = int64(binary.BigEndian.Uint64(v))
	r.Used = int64(binary.BigEndian.Uint64(v[8:]))
	return r, r.Used >= 0
}

// keepDays is for how long a policy that nobody names is kept since it was used.
const keepDays = 40

// Retain removes unlisted policies that have been unused for 40 days by the wall clock. A policy dropped from the configuration by
// mistake thus keeps its usage. Load and Retain both count as use.
func (s *Store) Retain(policies []string) error {
	named := make(map[policyID]struct{}, len(policies))
	for _, p := range policies {
		named[idOf(p)] = struct{}{}
	}
	var stale []policyID
	err := s.update(func(tx *bbolt.Tx) (err error) {
		stale, err = s.stale(tx, named)
		return err
	})
	for i := 0; err == nil && i < len(stale); i++ {
		err = s.update(func(tx *bbolt.Tx) error { return s.forget(tx, stale[i]) })
	}
	if err != nil {
		return fmt.Errorf("deleting quotas of old policies: %w", err)
	}
	return nil
}

// stale brings the days up to date and returns what is to be forgotten. The caller holds mu.
func (s *Store) stale(tx *bbolt.Tx, named map[policyID]struct{}) (stale []policyID, err error) {
	meta, today := tx.Bucket(metaName), s.today()
	var ids []policyID
	err = tx.ForEach(func(name []byte, _ *bbolt.Bucket) error {
		if len(name) == len(policyID{}) {
			ids = append(ids, policyID(name))
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	for _, id := range ids {
		day := meta.Get(id[:])
		if _, ok := named[id]; ok || len(day) != 8 { // a day that is not known counts from now
			s.touchLocked(id)
		} else if _, used := s.touched[id]; !used && today-int64(binary.BigEndian.Uint64(day)) > keepDays {
			stale = append(stale, id)
		}
	}
	return stale, s.mark(tx)
}

// forget removes a policy, unless it has been used since. The caller holds mu.
func (s *Store) forget(tx *bbolt.Tx, id policyID) error {
	_, used := s.touched[id]
	if used || s.days[id] == s.today() || tx.Bucket(id[:]) == nil {
		return nil
	}
	delete(s.days, id)
	if err := tx.Bucket(metaName).Delete(id[:]); err != nil {
		return err
	}
	return tx.DeleteBucket(id[:])
}

// touch notes that a policy was used today. The next transaction writes it: a Load must work on a full disk too.
func (s *Store) touch(id policyID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.touchLocked(id)
}

func (s *Store) touchLocked(id policyID) {
	if day, ok := s.days[id]; !ok || day != s.today() {
		s.touched[id] = struct{}{}
	}
}

// mark writes today as the day of the policies that were touched. The caller holds mu.
func (s *Store) mark(tx *bbolt.Tx) error {
	meta, today := tx.Bucket(metaName), s.today()
	for id := range s.touched {
		if tx.Bucket(id[:]) == nil { // it was loaded, and has nothing
			delete(s.touched, id)
			continue
		}
		if err := meta.Put(id[:], number(today)); err != nil {
			return err
		}
	}
	tx.OnCommit(func() {
		for id := range s.touched {
			s.days[id] = today
		}
		clear(s.touched)
	})
	return nil
}

// flush writes the days that no transaction has written yet.
func (s *Store) flush() error {
	s.mu.Lock()
	idle := len(s.touched) == 0 || s.failed != nil
	s.mu.Unlock()
	if idle {
		return nil
	}
	return s.update(s.mark)
}
