package quota

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"hash/crc32"
	"slices"
	"time"

	"weir/store"
)

// The policies under which a recordStore saves.
const (
	countsPolicy = "weir counts 1"
	notesPolicy  = "weir notes 1"
)

const (
	recordBytes = 7          // of a value in one record's Used, which must not be negative
	frameHeader = 4 + 4      // a value's length and CRC
	countHeader = 8 + 16 + 8 // a count's table, key and period
	never       = 1 << 37    // a Window in the year 6325
)

// recordStore keeps counts in a caller's Store, which knows only records.
//
// A count has one line for each gateway and run. Their sum would not do: after a restart, the peers would add the same
// lines again. So each count and note is saved as bytes, spread over about eight records:
//
//	Key     12 bytes of a hash of the value's name, and the number of the piece
//	Window  the second from which the value may be deleted
//	Used    7 bytes of the value, which begins with its length and CRC
type recordStore struct {
	Store
	damaged      int64 // values that were saved only in part
	clockChecked bool  // the hourly cleanup has run
}

// valueID is the part of Key that the records of a value share.
type valueID [12]byte

func idOf(name []byte) valueID {
	sum := sha256.Sum256(name)
	return valueID(sum[:len(valueID{})])
}

// piece returns the key of a value's nth record.
func (id valueID) piece(n int) (key [16]byte) {
	copy(key[:], id[:])
	binary.BigEndian.PutUint32(key[len(id):], uint32(n))
	return key
}

// SaveCounts implements countStore with one call of Save.
func (s *recordStore) SaveCounts(counts []store.Count, notes map[string][]byte) error {
	var batch []store.Change
	for _, c := range counts {
		name := binary.BigEndian.AppendUint64(nil, c.Table)
		name = append(name, c.Key[:]...)
		name = binary.BigEndian.AppendUint64(name, uint64(c.Until))
		batch = appendValue(batch, countsPolicy, idOf(name), seconds(c.KeepUntil), append(name, c.Lines...))
	}
	for name, note := range notes {
		batch = appendValue(batch, notesPolicy, idOf([]byte(name)), never, note)
	}
	return s.Save(batch)
}

func appendValue(batch []store.Change, policy string, id valueID, window int64, value []byte) []store.Change {
	frame := binary.BigEndian.AppendUint32(nil, uint32(len(value)))
	frame = binary.BigEndian.AppendUint32(frame, crc32.ChecksumIEEE(value))
	frame = append(frame, value...)
	for n := 0; n*recordBytes < len(frame); n++ {
		var used [8]byte
		copy(used[1:], frame[n*recordBytes:])
		record := store.Record{Key: id.piece(n), Window: window, Used: int64(binary.BigEndian.Uint64(used[:]))}
		batch = append(batch, store.Change{Policy: policy, Record: record})
	}
	return batch
}

// values returns the intact values of a policy, and counts the others in damaged.
func (s *recordStore) values(policy string) (map[valueID][]byte, error) {
	var records []store.Record
	if err := s.Load(policy, func(r store.Record) { records = append(records, r) }); err != nil {
		return nil, err
	}
	slices.SortFunc(records, func(a, b store.Record) int { return bytes.Compare(a.Key[:], b.Key[:]) })
	values := map[valueID][]byte{}
	for _, r := range records {
		id := valueID(r.Key[:len(valueID{})])
		values[id] = append(values[id], binary.BigEndian.AppendUint64(nil, uint64(r.Used))[1:]...)
	}
	for id, frame := range values {
		if value, ok := unframe(frame); ok {
			values[id] = value
		} else {
			delete(values, id)
			s.damaged++
		}
	}
	return values, nil
}

// unframe returns the value in a frame. Bytes after it are padding, or the rest of a longer value that it replaced.
func unframe(frame []byte) (value []byte, ok bool) {
	if len(frame) < frameHeader {
		return nil, false
	}
	length := int64(binary.BigEndian.Uint32(frame))
	if length > int64(len(frame)-frameHeader) {
		return nil, false
	}
	value = frame[frameHeader:][:length]
	return value, crc32.ChecksumIEEE(value) == binary.BigEndian.Uint32(frame[4:])
}

// LoadCounts implements countStore. It leaves KeepUntil zero.
func (s *recordStore) LoadCounts(after int64, each func(*store.Count) error) error {
	values, err := s.values(countsPolicy)
	if err != nil {
		return err
	}
	for _, value := range values {
		if len(value) < countHeader {
			s.damaged++
			continue
		}
		c := store.Count{
			Table: binary.BigEndian.Uint64(value),
			Key:   [16]byte(value[8:]),
			Until: int64(binary.BigEndian.Uint64(value[24:])),
			Lines: value[countHeader:],
		}
		if c.Until <= after {
			continue
		}
		if err := each(&c); err != nil {
			return err
		}
	}
	return nil
}

// LoadNote implements countStore.
func (s *recordStore) LoadNote(name string, read func([]byte) error) error {
	values, err := s.values(notesPolicy)
	if note, ok := values[idOf([]byte(name))]; ok {
		return read(note)
	}
	return err
}

// ExpireCounts implements countStore. A Store can't spare what lies before from, so nothing is deleted until the hourly
// cleanup, which checks the clock, has asked for that.
func (s *recordStore) ExpireCounts(from, to int64) error {
	s.clockChecked = s.clockChecked || from == 0
	if !s.clockChecked {
		return nil
	}
	_, err := s.Expire(countsPolicy, seconds(to))
	return err
}

// Retain keeps the counts and notes too.
func (s *recordStore) Retain(policies []string) error {
	return s.Store.Retain(slices.Concat(policies, []string{countsPolicy, notesPolicy}))
}

// Skipped includes the damaged values.
func (s *recordStore) Skipped() int64 { return s.Store.Skipped() + s.damaged }

func seconds(nanoseconds int64) int64 { return nanoseconds / int64(time.Second) }
