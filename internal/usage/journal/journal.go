// Package journal is a bounded log of numbered entries on disk, with a cursor for each reader.
//
// Each process writes its own series of entries, in a directory that it locks. It also takes over the series of processes that
// have ended. So several processes can share a journal, and a copied or restored directory never reuses a number.
//
// Append never waits for the disk. While the disk fails or hangs, entries stay in memory and readers still get them.
// A full journal drops its oldest entries. After a crash, a reader may get entries that it has already acknowledged.
package journal

import (
	"context"
	"crypto/rand"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	maxSegment = 1 << 20  // bytes at which a file takes no more entries
	maxMemory  = 32 << 20 // bytes of the files that are not completely written

	seriesTime = "20060102T150405" // begins the name of a series
)

// Options configures a Journal.
type Options struct {
	Dir      string // created with the first entry; "" keeps entries only in memory
	MaxBytes int64
	Retain   time.Duration // how long acknowledged entries are kept for RewindTo, in up to a quarter of MaxBytes
	Log      *slog.Logger
}

// Entry is one piece of data in a journal.
type Entry struct {
	Series string // unique to the process that appended it
	Number uint64 // rises from 1 within Series
	Time   time.Time
	Data   []byte // must not be changed
}

// Journal is safe for concurrent use.
type Journal struct {
	options Options
	wake    chan struct{} // there is work for the disk
	loaded  chan struct{}
	stop    chan struct{}
	stopped chan struct{}

	mu        sync.Mutex // never held during I/O
	own       *series
	last      uint64     // the last number in own
	all       []*series  // with own
	segments  []*segment // oldest first
	obsolete  []*segment // their files are still to be removed
	readers   []*Reader
	started   bool
	err       error     // of the last round of disk work
	busySince time.Time // of the round in progress
}

// series is the entries of one process.
type series struct {
	name    string
	cursors map[string]uint64 // the last number that each reader has acknowledged
	moved   bool              // cursors differ from their file
	lock    *os.File          // nil until the directory exists; belongs to the disk's goroutine
}

// segment is one file of consecutive entries.
type segment struct {
	series      *series
	first, last uint64
	since       time.Time // of the first entry
	until       time.Time // of the last
	size        int
	data        []byte // nil once the file is complete
	synced      int    // bytes
}

// New returns a journal, which does not touch the disk before Start.
func New(o Options) *Journal {
	own := &series{name: time.Now().UTC().Format(seriesTime) + "-" + rand.Text()[:16], cursors: map[string]uint64{}}
	return &Journal{options: o, own: own, all: []*series{own},
		wake: make(chan struct{}, 1), loaded: make(chan struct{}), stop: make(chan struct{}), stopped: make(chan struct{})}
}

// Start begins to load and write files in the background. Create the readers first: entries are kept only for readers that exist.
func (j *Journal) Start() {
	j.mu.Lock()
	defer j.mu.Unlock()
	if !j.started {
		j.started = true
		go j.run()
	}
}

// Loaded is closed once readers can see the entries that were on disk at Start.
func (j *Journal) Loaded() <-chan struct{} { return j.loaded }

// Series returns the name of the series that Append adds to.
func (j *Journal) Series() string { return j.own.name }

// Began returns when a series began.
func Began(series string) time.Time {
	text, _, _ := strings.Cut(series, "-")
	t, _ := time.Parse(seriesTime, text)
	return t
}

// Has reports whether an entry is still kept.
func (j *Journal) Has(series string, number uint64) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return slices.ContainsFunc(j.segments, func(s *segment) bool { return s.series.name == series && s.first <= number && number <= s.last })
}

// Append copies data into a new entry and returns its number. The entry is written and synced at once, in the background.
func (j *Journal) Append(now time.Time, data []byte) uint64 {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.last++
	if n := len(j.segments); n == 0 || !j.growing(j.segments[n-1]) {
		j.segments = append(j.segments, &segment{series: j.own, first: j.last, since: now, data: []byte(magic)})
	}
	s := j.segments[len(j.segments)-1]
	if need := len(s.data) + headerSize + len(data); need > cap(s.data) { // append would grow it in many small steps
		s.data = append(make([]byte, 0, min(8*need, maxSegment+headerSize+len(data))), s.data...)
	}
	s.data = appendEntry(s.data, j.last, now, data)
	s.last, s.until, s.size = j.last, now, len(s.data)
	for len(j.segments) > 1 {
		size, memory := j.sizeLocked(true)
		if size > j.options.MaxBytes {
			j.dropLocked(j.segments[0])
		} else if memory > maxMemory {
			j.dropLocked(j.segments[slices.IndexFunc(j.segments, func(s *segment) bool { return s.data != nil })])
		} else {
			break
		}
	}
	j.announceLocked()
	return j.last
}

// growing reports whether s takes more entries.
func (j *Journal) growing(s *segment) bool {
	return s.data != nil && int64(s.size) < min(maxSegment, j.options.MaxBytes/16)
}

func (j *Journal) sizeLocked(withRetained bool) (size, memory int64) {
	for _, s := range j.segments {
		if withRetained || j.wantedLocked(s) {
			size += int64(s.size)
			memory += int64(len(s.data))
		}
	}
	return size, memory
}

// dropLocked removes a segment, and counts the entries that each reader loses.
func (j *Journal) dropLocked(s *segment) {
	i := slices.Index(j.segments, s)
	if i < 0 {
		return
	}
	for _, r := range j.readers {
		r.dropped += s.unread(r.name)
	}
	s.data = nil
	j.segments, j.obsolete = slices.Delete(j.segments, i, i+1), append(j.obsolete, s)
}

// wantedLocked reports whether a reader has yet to acknowledge some of s.
func (j *Journal) wantedLocked(s *segment) bool {
	return len(j.readers) == 0 || slices.ContainsFunc(j.readers, func(r *Reader) bool { return s.unread(r.name) > 0 })
}

func (s *segment) unread(reader string) uint64 {
	return s.last - min(s.last, max(s.first-1, s.series.cursors[reader]))
}

func (j *Journal) announceLocked() {
	signal(j.wake)
	for _, r := range j.readers {
		signal(r.ready)
	}
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Stats is the state of a journal.
type Stats struct {
	Bytes, MaxBytes int64
	Full            float64 // from 0 to 1, at which entries are dropped; it rises faster while the disk fails
	Err             error   // why the disk is not up to date
}

// Stats returns the journal's state.
func (j *Journal) Stats() Stats {
	j.mu.Lock()
	defer j.mu.Unlock()
	size, memory := j.sizeLocked(false)
	s := Stats{size, j.options.MaxBytes, max(float64(size)/float64(j.options.MaxBytes), float64(memory)/maxMemory), j.err}
	if !j.busySince.IsZero() && time.Since(j.busySince) > hangsAfter {
		s.Err = fmt.Errorf("%s is not responding", j.options.Dir)
	}
	return s
}

// Close writes what is left and releases the directories, unless ctx ends first. Call it once.
// It returns an error only if unacknowledged entries are not on disk.
func (j *Journal) Close(ctx context.Context) error {
	j.mu.Lock()
	started := j.started
	j.started = true
	j.mu.Unlock()
	close(j.stop)
	if started {
		select {
		case <-j.stopped:
		case <-ctx.Done():
		}
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	switch {
	case !slices.ContainsFunc(j.segments, func(s *segment) bool { return s.synced < s.size && j.wantedLocked(s) }):
		return nil
	case j.err != nil:
		return j.err
	case j.options.Dir == "":
		return errNoDirectory
	}
	return fmt.Errorf("writing to %s timed out", j.options.Dir)
}
