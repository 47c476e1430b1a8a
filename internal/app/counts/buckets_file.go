package counts

import (
	"bytes"
	"encoding/binary"
	"encoding/gob"
	"errors"
	"hash/crc32"
	"hash/maphash"
	"io"
	"iter"
	"time"

	"weir/limiter"
	"weir/limiter/penalty"
)

const (
	bucketsFile = "buckets.state"

	// debtsPerValue bounds the memory of a save. Releases up to f0d251f read only the first value.
	debtsPerValue = 20_000
)

// debts are listed by the identity of their policy and override.
type debts map[uint64][]limiter.Debt

// savedBuckets is the file's content. It is stored as one or more gob values that add up, followed by a CRC-32.
type savedBuckets struct {
	At        time.Time
	Debts     debts
	Penalties []penalty.Record
}

// debtLists yields lists of debts with their identity. A list is valid until the next one.
type debtLists = iter.Seq2[uint64, []limiter.Debt]

// writeBuckets writes a file's content.
func writeBuckets(w io.Writer, at time.Time, penalties []penalty.Record, lists debtLists) error {
	sum := crc32.NewIEEE()
	encoder := gob.NewEncoder(io.MultiWriter(w, sum))
	value := savedBuckets{At: at, Debts: debts{}, Penalties: penalties}
	size := 0
	for id, list := range lists {
		value.Debts[id] = append(value.Debts[id], list...)
		size += len(list)
		if size < debtsPerValue {
			continue
		}
		if err := encoder.Encode(&value); err != nil {
			return err
		}
		value = savedBuckets{At: at, Debts: debts{id: value.Debts[id][:0]}}
		size = 0
	}
	if err := encoder.Encode(&value); err != nil {
		return err
	}
	_, err := w.Write(sum.Sum(nil))
	return err
}

// readBuckets returns the values of a file's content. There is at least one.
func readBuckets(content []byte) (values []savedBuckets, err error) {
	end := len(content) - crc32.Size
	if end <= 0 || crc32.ChecksumIEEE(content[:end]) != binary.BigEndian.Uint32(content[end:]) {
		return nil, errors.New("the file is damaged")
	}
	rest := bytes.NewReader(content[:end])
	for decoder := gob.NewDecoder(rest); rest.Len() > 0; {
		var value savedBuckets
		if err := decoder.Decode(&value); err != nil {
			return nil, err
		}
		values = append(values, value)
	}
	return values, nil
}

var digestSeed = maphash.MakeSeed()

// digest returns a hash of debts that doesn't depend on their order. It is 0 for none.
func digest(lists debtLists) (sum uint64) {
	for id, list := range lists {
		for _, d := range list {
			sum += (id | 1) * maphash.Comparable(digestSeed, d)
		}
	}
	return sum
}
