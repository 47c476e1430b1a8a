package counts

import (
	"bytes"
	"encoding/binary"
	"encoding/gob"
	"errors"
	"hash/crc32"
	"time"

	"weir/internal/penalty"
	"weir/limiter"
)

const bucketsFile = "buckets.state"

// debts are listed by the identity of their policy and override.
type debts map[uint64][]limiter.Debt

// savedBuckets is the file's content. It is stored as gob, followed by a CRC-32.
type savedBuckets struct {
	At        time.Time
	Debts     debts
	Penalties []penalty.Record
}

func (s *savedBuckets) encode() []byte {
	var b bytes.Buffer
	_ = gob.NewEncoder(&b).Encode(s) // numbers always encode
	return binary.BigEndian.AppendUint32(b.Bytes(), crc32.ChecksumIEEE(b.Bytes()))
}

func (s *savedBuckets) decode(content []byte) error {
	end := len(content) - crc32.Size
	if end < 0 || crc32.ChecksumIEEE(content[:end]) != binary.BigEndian.Uint32(content[end:]) {
		return errors.New("the file is damaged")
	}
	return gob.NewDecoder(bytes.NewReader(content[:end])).Decode(s)
}
