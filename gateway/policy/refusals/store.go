package refusals

import (
	"bytes"
	"cmp"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"time"

	"weir/internal/files/statefile"
)

// Retention is how long refusals are kept.
const Retention = 14 * 24 * time.Hour

const (
	hourlyRows  = 4096 // subjects that keep their rows in an hour with more than twice as many
	maxUnsaved  = 24   // past hours that stay in memory while they can't be saved
	maxGateways = 1000 // names in a roster

	fileLayout = "2006-01-02T15"
)

// Store has one gateway's refusals. It is safe for concurrent use.
type Store struct {
	buffer
	dir string // empty if nothing is saved

	// These locks are channels, so that a question can give up on them.
	adding  chan struct{}     // held while a question adds up all keys, which takes much memory
	disk    chan struct{}     // held while files change
	unsaved map[Minute][]byte // files that could not be written, by hour; guarded by disk

	mu    sync.Mutex
	since Minute           // minute in which the buffer was last drained
	open  map[Minute]*hour // the current hour, and earlier ones until the next Save
}

// hour is an hour that refusals may still be added to.
type hour struct {
	*table
	gateways  roster
	hasFile   bool // whether the table includes what an earlier process has saved
	isChanged bool // whether it has changed since the last Save
}

// NewStore returns a store that keeps its files in dir, or only in memory if that is empty. It touches no disk.
func NewStore(dir string, now time.Time) *Store {
	return &Store{
		isCrowded: make(chan struct{}, 1),
		dir:       dir,
		adding:    make(chan struct{}, 1),
		disk:      make(chan struct{}, 1),
		unsaved:   map[Minute][]byte{},
		since:     MinuteOf(now),
		open:      map[Minute]*hour{},
	}
}

// Collect books the buffered refusals under the minute of its last call, so call it at least at the start of each minute.
// It does no I/O. self and peers are the gateways that are running.
func (s *Store) Collect(now time.Time, self string, peers []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	at := s.since
	s.since = MinuteOf(now)
	var h *hour

	// A subject can change without its fingerprint, so it is described again in each minute.
	s.drain(at != s.since, func(c *counter) {
		if h == nil {
			h = s.openLocked(at.hour())
			h.isChanged = true
		}
		h.add(identityOf(&c.Subject), Span{First: at, Last: at, Count: c.count, Adapted: c.adapted})
	})

	// The peers are noted even without a refusal here, because they may be the only ones that refuse.
	if h != nil || len(peers) > 0 {
		h = s.openLocked(at.hour())
		known := len(h.gateways.Peers)
		h.gateways.add(roster{Writers: []string{self}, Peers: peers})
		h.isChanged = h.isChanged || len(h.gateways.Peers) > known
	}
}

func (s *Store) openLocked(start Minute) *hour {
	if s.open[start] == nil {
		s.open[start] = &hour{table: newTable(hourlyRows, 0)}
	}
	if len(s.open) > 2 { // The disk hangs.
		others := slices.DeleteFunc(slices.Collect(maps.Keys(s.open)), func(m Minute) bool { return m == start })
		delete(s.open, slices.Min(others))
	}
	return s.open[start]
}

func (r *roster) add(other roster) {
	r.Writers = union(r.Writers, other.Writers)
	r.Peers = union(r.Peers, other.Peers)
}

func union(a, b []string) []string {
	all := slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
	return all[:min(len(all), maxGateways)]
}

// HasChanges reports whether Save has something to write.
func (s *Store) HasChanges() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.ContainsFunc(slices.Collect(maps.Values(s.open)), func(h *hour) bool { return h.isChanged })
}

// Save writes the hours that have changed. After an error they stay in memory, and the next call tries again.
func (s *Store) Save() (err error) {
	s.disk <- struct{}{}
	defer func() { <-s.disk }()
	unread := s.loadOpenHours()

	s.mu.Lock()
	for start, h := range s.open {
		if h.isChanged && h.hasFile {
			s.unsaved[start] = encode(h.table, h.gateways)
			h.isChanged = false
		}
		if !h.isChanged && start != s.since.hour() {
			delete(s.open, start)
		}
	}
	s.mu.Unlock()

	hours := slices.Sorted(maps.Keys(s.unsaved))
	for i, start := range hours {
		isSaved := false
		if s.dir != "" && err == nil {
			err = statefile.Replace(s.pathOf(start), s.unsaved[start])
			isSaved = err == nil
		}
		if isSaved || i < len(hours)-maxUnsaved {
			delete(s.unsaved, start)
		}
	}
	return cmp.Or(err, unread)
}

// loadOpenHours adds to each open hour what was saved of it before. A damaged file is replaced. The caller holds disk.
func (s *Store) loadOpenHours() (failure error) {
	s.mu.Lock()
	open := maps.Clone(s.open)
	s.mu.Unlock()
	for start, h := range open {
		if h.hasFile {
			continue
		}
		content, err := s.read(start, s.unsaved, new(bytes.Buffer))
		if err != nil {
			failure = err
			continue
		}
		s.mu.Lock()
		var spans []Span
		gateways, damage := decode(content, func(r *storedRow) {
			spans = r.appendSpans(spans[:0], start, start, start+59)
			if len(spans) > 0 {
				h.addStored(r, spans)
			}
		})
		h.gateways.add(gateways)
		h.gateways.HasLoss = gateways.HasLoss || (damage != nil && content != nil)
		h.hasFile = true
		s.mu.Unlock()
	}
	return failure
}

// read returns the file of an hour, or nil if it has none. inMemory has the files that are newer than the disk's.
// The result is valid until buffer is used again.
func (s *Store) read(start Minute, inMemory map[Minute][]byte, buffer *bytes.Buffer) ([]byte, error) {
	if content := inMemory[start]; content != nil || s.dir == "" {
		return content, nil
	}
	file, err := os.Open(s.pathOf(start))
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer file.Close()
	buffer.Reset()
	_, err = buffer.ReadFrom(file)
	return buffer.Bytes(), err
}

func (s *Store) pathOf(start Minute) string {
	return filepath.Join(s.dir, start.Time().Format(fileLayout))
}

// savedHours returns the hours that have a file.
func (s *Store) savedHours() (hours []Minute) {
	files, _ := os.ReadDir(s.dir) // The directory is made for the first refusal.
	for _, f := range files {
		if start, err := time.Parse(fileLayout, f.Name()); err == nil {
			hours = append(hours, MinuteOf(start))
		}
	}
	return hours
}

// Expire deletes the hours that ended more than Retention ago.
func (s *Store) Expire(now time.Time) (err error) {
	s.disk <- struct{}{}
	defer func() { <-s.disk }()
	oldest := MinuteOf(now.Add(-Retention)).hour()
	maps.DeleteFunc(s.unsaved, func(start Minute, _ []byte) bool { return start < oldest })
	for _, start := range s.savedHours() {
		if start < oldest {
			err = errors.Join(err, os.Remove(s.pathOf(start)))
		}
	}
	return err
}
