package journal

import (
	"slices"
	"time"
)

// A journal with Options.Retain keeps acknowledged entries, so that a reader can get them again.

const (
	retainedShare = 4 // they take at most this fraction of MaxBytes

	// everyReader names a cursor below which all readers have acknowledged. A new reader begins there.
	everyReader = ""
)

// SetRetain changes Options.Retain.
func (j *Journal) SetRetain(d time.Duration) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.options.Retain = d
}

// reclaimLocked drops the acknowledged segments that are too old, or that newer ones leave no room for.
func (j *Journal) reclaimLocked() {
	room := j.options.MaxBytes / retainedShare
	for _, s := range slices.Backward(slices.Clone(j.segments)) {
		if j.wantedLocked(s) {
			continue
		}
		room -= int64(s.size)
		if room < 0 || max(0, time.Since(s.until)) >= j.options.Retain {
			j.dropLocked(s)
		}
	}
	signal(j.wake)
}

// makeRoomLocked drops the acknowledged segments that take room on a full disk.
func (j *Journal) makeRoomLocked() {
	for _, s := range slices.Clone(j.segments) {
		if s.data == nil && !j.wantedLocked(s) {
			j.dropLocked(s)
		}
	}
}

// noteAcknowledgedLocked moves the cursor everyReader.
func (j *Journal) noteAcknowledgedLocked(s *series) {
	if j.options.Retain == 0 || len(j.readers) == 0 {
		return
	}
	least := ^uint64(0)
	for _, r := range j.readers {
		least = min(least, s.cursors[r.name])
	}
	s.cursors[everyReader] = max(least, s.cursors[everyReader])
}

// skipRetainedLocked keeps retained entries from readers that did not exist when they were written.
func (j *Journal) skipRetainedLocked(s *series, readers ...*Reader) {
	for _, r := range readers {
		if floor := s.cursors[everyReader]; floor > s.cursors[r.name] {
			s.cursors[r.name] = floor
		}
	}
}

// Retained returns the first and last number of the entries that r has acknowledged and can get again, by series.
func (r *Reader) Retained() map[string][2]uint64 {
	j := r.journal
	j.mu.Lock()
	defer j.mu.Unlock()
	retained := map[string][2]uint64{}
	for _, s := range j.segments {
		name := s.series.name
		last := min(s.last, s.series.cursors[r.name])
		if last < s.first {
			continue
		}
		first := s.first
		if before, ok := retained[name]; ok {
			first = before[0]
		}
		retained[name] = [2]uint64{first, last}
	}
	return retained
}

// Waiting returns the series in which r has entries to acknowledge.
func (r *Reader) Waiting() (names []string) {
	j := r.journal
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, s := range j.segments {
		if s.unread(r.name) > 0 {
			names = append(names, s.series.name)
		}
	}
	return slices.Compact(names)
}

// RewindTo makes r read a series again from the entry with that number.
func (r *Reader) RewindTo(series string, number uint64) {
	j := r.journal
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, s := range j.all {
		if s.name == series && number <= s.cursors[r.name] {
			s.cursors[r.name] = max(number, 1) - 1
			s.moved = true
		}
	}
}
