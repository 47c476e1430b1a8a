package refusals

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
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

	// disk is held while files are read or written. It is a channel, so that a question can give up on a disk that hangs.
	disk    chan struct{}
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
			h.gateways.add(roster{Writers: []string{self}, Peers: peers})
		}
		h.add(identityOf(&c.Subject), c.Adapted, Span{at, at, c.count})
	})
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
	s.loadOpenHours()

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
	return err
}

// loadOpenHours adds to each open hour what was saved of it before. A file that can't be read is replaced. The caller holds disk.
func (s *Store) loadOpenHours() {
	s.mu.Lock()
	open := maps.Clone(s.open)
	s.mu.Unlock()
	for start, h := range open {
		if h.hasFile {
			continue
		}
		content, _ := s.read(start)
		s.mu.Lock()
		var spans []Span
		gateways, _ := decode(content, func(r *storedRow) {
			if spans = r.appendSpans(spans[:0], start, start, start+59); len(spans) > 0 {
				h.add(r.identity(), r.adapted, spans...)
			}
		})
		h.gateways.add(gateways)
		h.hasFile = true
		s.mu.Unlock()
	}
}

// read returns the file of an hour, or nil if it has none. The caller holds disk.
func (s *Store) read(start Minute) ([]byte, error) {
	if content := s.unsaved[start]; content != nil || s.dir == "" {
		return content, nil
	}
	content, err := os.ReadFile(s.pathOf(start))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return content, err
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
