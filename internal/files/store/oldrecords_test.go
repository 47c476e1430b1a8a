package store

import (
	"encoding/binary"
	"fmt"

	"go.etcd.io/bbolt"
)

// A gateway only reads records. This file writes them as older versions did.

// Change is a record to save. Policy is any identifier that is stable across restarts.
type Change struct {
	Policy string
	Record
}

// Save writes a batch atomically and durably. Among duplicates the last record wins. After an error such as a full disk, the old
// data is intact and the batch can be retried.
//
// It rewrites every page it touches (4 KiB, about 40 records) and syncs twice. Among a million records, 10,000 random keys cost 30
// MB and 0.1 s of CPU. Fewer, larger batches are cheaper.
func (s *Store) Save(batch []Change) error {
	if len(batch) == 0 {
		return nil
	}
	for i := range batch {
		if batch[i].Used < 0 {
			return fmt.Errorf("saving quotas: the usage counter (%d) must not be negative", batch[i].Used)
		}
	}
	err := s.update(func(tx *bbolt.Tx) error {
		if err := put(tx, batch, func(id policyID) { s.touchLocked(id) }); err != nil {
			return err
		}
		return s.mark(tx)
	})
	if err != nil {
		return fmt.Errorf("saving quotas to %s: %w", s.path, err)
	}
	return nil
}

// put writes a batch into the buckets of its policies, and calls used with each of these.
func put(tx *bbolt.Tx, batch []Change, used func(policyID)) error {
	buckets := map[string]*bbolt.Bucket{}
	values := make([]byte, 0, valueSize*len(batch)) // bbolt keeps what it is given until the transaction ends
	var b *bbolt.Bucket
	for i := range batch {
		c := &batch[i]
		if i == 0 || c.Policy != batch[i-1].Policy {
			if b = buckets[c.Policy]; b == nil {
				id := idOf(c.Policy)
				var err error
				if b, err = tx.CreateBucketIfNotExists(id[:]); err != nil {
					return err
				}
				buckets[c.Policy] = b
				used(id)
			}
		}
		values = binary.BigEndian.AppendUint64(values, uint64(c.Window))
		values = binary.BigEndian.AppendUint64(values, uint64(c.Used))
		if err := b.Put(c.Key[:], values[len(values)-valueSize:]); err != nil {
			return err
		}
	}
	return nil
}
