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

	// A fold holds the pages that it changes in memory. A small file has few, and its batches repeat the same keys.
	smallFile          = 32 << 20
	maxRecentWhenSmall = 200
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

// encodeBatch returns counts as a value of the bucket "recent": each one's key, the length of its row, and the row.
func encodeBatch(counts []Count) []byte {
	size := 0
	for i := range counts {
		size += countKeySize + 4 + 8 + len(counts[i].Lines)
	}
	batch := make([]byte, 0, size)
	for i := range counts {
		c := &counts[i]
		batch = binary.BigEndian.AppendUint64(batch, uint64(c.KeepUntil))
		batch = binary.BigEndian.AppendUint64(batch, c.Table)
		batch = append(batch, c.Key[:]...)
		batch = binary.BigEndian.AppendUint32(batch, uint32(8+len(c.Lines)))
		batch = binary.BigEndian.AppendUint64(batch, uint64(c.Until))
		batch = append(batch, c.Lines...)
	}
	return batch
}

// putBatch writes a batch of so many counts in the cheaper way.
func putBatch(tx *bbolt.Tx, batch []byte, counts int) error {
	if counts <= fewCounts || counts >= manyCounts {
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
	if next >= recentLimit(tx.Size()) {
		return fold(tx, batch)
	}
	return b.Put(number(next), batch)
}

// recentLimit returns how many batches a file of that size keeps before it folds them.
func recentLimit(fileSize int64) int64 {
	if fileSize < smallFile {
		return maxRecentWhenSmall
	}
	return maxRecent
}

// fold writes the recent batches and one more into the bucket "counts".
func fold(tx *bbolt.Tx, batch []byte) error {
	b, err := tx.CreateBucketIfNotExists(countsName)
	if err != nil {
		return err
	}
	b.FillPercent = 0.7 // a join writes all keys in order, and would leave each page half empty
	var slicer timeslice.Slicer
	slicer.Yield()
	recent := tx.Bucket(recentName)
	latest := rows{}
	if recent != nil {
		if latest, err = readRecent(recent); err != nil {
			return err
		}
	}
	if err := latest.add(batch); err != nil {
		return err
	}
	for _, key := range latest.sortedKeys() { // bbolt is slow at inserting many keys out of order.
		slicer.Yield()
		if err := b.Put(key[:], latest[key]); err != nil {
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
	var slicer timeslice.Slicer
	err := b.ForEach(func(_, batch []byte) error {
		slicer.Yield()
		return all.add(batch)
	})
	return all, err
}

// add takes in the rows of a batch, which replace those that r has.
func (r rows) add(batch []byte) error {
	for len(batch) > 0 {
		const head = countKeySize + 4
		if len(batch) < head {
			return errRecentCut
		}
		end := head + int64(binary.BigEndian.Uint32(batch[countKeySize:]))
		if end > int64(len(batch)) {
			return errRecentCut
		}
		r[[countKeySize]byte(batch)] = batch[head:end]
		batch = batch[end:]
	}
	return nil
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
