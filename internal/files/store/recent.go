package store

import (
	"bytes"
	"encoding/binary"
	"errors"
	"maps"
	"slices"

	"weir/internal/base/timeslice"

	"go.etcd.io/bbolt"
)

// Keys are hashes, so a hundred counts lie on a hundred pages. Such a batch is therefore appended to the bucket "recent" as one
// value, which is just as durable. Every so many batches are folded into "counts" together.
//
// Older versions ignore that bucket. Its sequence is the last transaction that knew of it. So if an older version has written
// to the file since, its counts are not replaced by earlier ones.

var recentName = []byte("recent")

const (
	fewCounts  = 16   // They are written in place, because that costs no more.
	manyCounts = 1000 // They share their pages, or are written seldom.
	maxRecent  = 20   // batches
)

// rows are keys and values of the bucket "counts".
type rows map[[countKeySize]byte][]byte

// update is database.update, and keeps the bucket "recent" valid.
func (s *Store) update(f func(*bbolt.Tx) error) error {
	return s.database.update(func(tx *bbolt.Tx) error {
		if b := tx.Bucket(recentName); b != nil && b.Sequence() != uint64(tx.ID()-1) {
			if err := tx.DeleteBucket(recentName); err != nil {
				return err
			}
		}
		if err := f(tx); err != nil {
			return err
		}
		if b := tx.Bucket(recentName); b != nil {
			return b.SetSequence(uint64(tx.ID()))
		}
		return nil
	})
}

// putRows writes a batch in the cheaper way.
func putRows(tx *bbolt.Tx, batch rows) error {
	if len(batch) <= fewCounts || len(batch) >= manyCounts {
		return fold(tx, batch)
	}
	b, err := tx.CreateBucketIfNotExists(recentName)
	if err != nil {
		return err
	}
	var next int64
	if last, _ := b.Cursor().Last(); len(last) == 8 {
		next = int64(binary.BigEndian.Uint64(last)) + 1
	}
	if next >= maxRecent {
		return fold(tx, batch)
	}
	var value []byte
	for key, row := range batch {
		value = binary.BigEndian.AppendUint32(append(value, key[:]...), uint32(len(row)))
		value = append(value, row...)
	}
	return b.Put(number(next), value)
}

// fold writes the recent batches and one more into the bucket "counts".
func fold(tx *bbolt.Tx, batch rows) error {
	b, err := tx.CreateBucketIfNotExists(countsName)
	if err != nil {
		return err
	}
	b.FillPercent = 0.7 // a join writes all keys in order, and would leave each page half empty
	var slicer timeslice.Slicer
	slicer.Yield()
	recent := tx.Bucket(recentName)
	if recent != nil {
		earlier, err := readRecent(recent)
		if err != nil {
			return err
		}
		maps.Copy(earlier, batch)
		batch = earlier
		slicer.Yield()
	}
	for _, key := range batch.sortedKeys() { // bbolt is slow at inserting many keys out of order.
		slicer.Yield()
		if err := b.Put(key[:], batch[key]); err != nil {
			return err
		}
	}
	if recent == nil {
		return nil
	}
	return tx.DeleteBucket(recentName)
}

func (r rows) sortedKeys() [][countKeySize]byte {
	return slices.SortedFunc(maps.Keys(r), func(a, b [countKeySize]byte) int { return bytes.Compare(a[:], b[:]) })
}

// recentRows returns the counts that are not folded yet, in a transaction that only reads.
func recentRows(tx *bbolt.Tx) (rows, error) {
	b := tx.Bucket(recentName)
	if b == nil || b.Sequence() != uint64(tx.ID()) {
		return nil, nil
	}
	return readRecent(b)
}

var errRecentCut = errors.New("a batch of usage counters is incomplete")

// readRecent returns the latest row of each key. The rows are valid during the transaction.
func readRecent(b *bbolt.Bucket) (rows, error) {
	all := rows{}
	err := b.ForEach(func(_, value []byte) error {
		for len(value) > 0 {
			const head = countKeySize + 4
			if len(value) < head {
				return errRecentCut
			}
			end := head + int64(binary.BigEndian.Uint32(value[countKeySize:]))
			if end > int64(len(value)) {
				return errRecentCut
			}
			all[[countKeySize]byte(value)] = value[head:end]
			value = value[end:]
		}
		return nil
	})
	return all, err
}

// foldAtClose leaves all counts where older versions find them. If that fails, they are still in the file.
func (s *Store) foldAtClose() {
	hasRecent := false
	err := s.view(func(tx *bbolt.Tx) error {
		hasRecent = tx.Bucket(recentName) != nil
		return nil
	})
	if err == nil && hasRecent {
		_ = s.update(func(tx *bbolt.Tx) error { return fold(tx, nil) })
	}
}
