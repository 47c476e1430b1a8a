package journal

import (
	"errors"
	"io/fs"
	"os"
	"slices"
	"time"
)

// Reader reads a journal at its own pace. One goroutine at a time may call Read and Ack.
type Reader struct {
	journal *Journal
	name    string
	ready   chan struct{}
	dropped uint64 // guarded by the journal's mutex
}

// Reader returns a reader that continues after the last entry acknowledged under that name, also by an earlier process.
func (j *Journal) Reader(name string) *Reader {
	j.mu.Lock()
	defer j.mu.Unlock()
	r := &Reader{journal: j, name: name, ready: make(chan struct{}, 1)}
	j.readers = append(j.readers, r)
	for _, s := range j.all {
		j.skipRetainedLocked(s, r)
	}
	return r
}

// Remove stops keeping entries for r. A process that only stops must not call it.
func (r *Reader) Remove() {
	j := r.journal
	j.mu.Lock()
	defer j.mu.Unlock()
	j.readers = slices.DeleteFunc(j.readers, func(o *Reader) bool { return o == r })
	j.reclaimLocked()
}

// Ready gets a value when there may be new entries.
func (r *Reader) Ready() <-chan struct{} { return r.ready }

// Read returns the oldest unacknowledged entries: about a megabyte at most, all of one series. It may wait for the disk.
func (r *Reader) Read() ([]Entry, error) {
	return r.read(func(s *series) uint64 { return s.cursors[r.name] })
}

// After is like Read, but returns the entries that follow e in its series.
func (r *Reader) After(e Entry) ([]Entry, error) {
	return r.read(func(s *series) uint64 {
		if s.name != e.Series {
			return ^uint64(0)
		}
		return e.Number
	})
}

// ReadBeyond is like Read, but skips the entries up to a number in each series, as if they were acknowledged.
func (r *Reader) ReadBeyond(position map[string]uint64) ([]Entry, error) {
	return r.read(func(s *series) uint64 { return max(s.cursors[r.name], position[s.name]) })
}

// CountBeyond returns the number of entries that are left for ReadBeyond. It never waits for the disk.
func (r *Reader) CountBeyond(position map[string]uint64) (n int64) {
	j := r.journal
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, s := range j.segments {
		n += int64(min(s.unread(r.name), s.last-min(s.last, position[s.series.name])))
	}
	return n
}

// read returns the entries above cursor from the first segment that has any.
func (r *Reader) read(cursor func(*series) uint64) (entries []Entry, err error) {
	for j := r.journal; ; {
		j.mu.Lock()
		i := slices.IndexFunc(j.segments, func(s *segment) bool { return s.last > cursor(s.series) })
		if i < 0 {
			j.mu.Unlock()
			return nil, nil
		}
		s := j.segments[i]
		data, after := s.data, cursor(s.series)
		j.mu.Unlock()

		if data == nil {
			if data, err = os.ReadFile(j.path(s)); err != nil && !errors.Is(err, fs.ErrNotExist) {
				return nil, err
			}
		}
		if entries = parse(s.series.name, data, after); len(entries) > 0 {
			return entries, nil
		}
		j.mu.Lock()
		j.dropLocked(s) // its file was deleted or damaged
		j.mu.Unlock()
	}
}

// Ack acknowledges e and the entries before it in its series.
func (r *Reader) Ack(e Entry) {
	j := r.journal
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, s := range j.all {
		if s.name == e.Series && e.Number > s.cursors[r.name] {
			s.cursors[r.name] = e.Number
			s.moved = true
			j.noteAcknowledgedLocked(s)
		}
	}
	j.reclaimLocked()
}

// Backlog is what a reader has not acknowledged.
type Backlog struct {
	Pending int64
	Oldest  time.Time // no pending entry is older; zero if there is none
	Dropped uint64    // entries lost to a full journal or a damaged file since the reader was created
}

// Backlog never waits for the disk, and is safe for concurrent use.
func (r *Reader) Backlog() Backlog { return r.BacklogTo(^uint64(0)) }

// BacklogTo is like Backlog, but leaves out what this process appended after the entry with that number.
func (r *Reader) BacklogTo(number uint64) Backlog {
	j := r.journal
	j.mu.Lock()
	defer j.mu.Unlock()
	b := Backlog{Dropped: r.dropped}
	for _, s := range j.segments {
		n, later := s.unread(r.name), uint64(0)
		if s.series == j.own {
			later = s.last - min(s.last, number)
		}
		if n <= later {
			continue
		}
		since := s.since
		if n <= s.last-s.first && s.data != nil {
			since = parse("", s.data, s.last-n)[0].Time
		}
		if b.Pending += int64(n - later); b.Oldest.IsZero() || since.Before(b.Oldest) {
			b.Oldest = since
		}
	}
	return b
}
