package journal

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"

	"weir/internal/files/filelock"
)

var seriesName = regexp.MustCompile(`^\d{8}T\d{6}-[A-Z2-7]{16}$`)

// adopt takes over each series whose process has ended. unreadable remembers the failures that it has logged.
func (j *Journal) adopt(unreadable map[string]bool) {
	found, _ := os.ReadDir(j.options.Dir) // the first write reports a bad directory
	for _, f := range found {
		name := f.Name()
		if !seriesName.MatchString(name) || slices.ContainsFunc(j.all, func(s *series) bool { return s.name == name }) {
			continue
		}
		s := &series{name: name, cursors: map[string]uint64{}}
		segments, err := j.load(s)
		if err != nil {
			_ = s.lock.Close()
			if !errors.Is(err, filelock.ErrBusy) && !errors.Is(err, fs.ErrNotExist) && !unreadable[name] {
				unreadable[name] = true
				j.options.Log.Error("cannot read part of a journal; leaving it in place", "error", err)
			}
			continue
		}
		j.mu.Lock()
		own := slices.IndexFunc(j.segments, func(s *segment) bool { return s.series == j.own })
		if own < 0 {
			own = len(j.segments)
		}
		j.all, j.segments = append(j.all, s), slices.Insert(j.segments, own, segments...)
		j.reclaimLocked()
		j.announceLocked()
		j.mu.Unlock()
	}
}

// load locks a series, and reads its cursors and the extent of its files.
func (j *Journal) load(s *series) (segments []*segment, err error) {
	if s.lock, err = lock(j.dir(s)); err != nil {
		return nil, err
	}
	var cursors map[string]uint64
	if text, err := os.ReadFile(filepath.Join(j.dir(s), cursorsFile)); err == nil && json.Unmarshal(text, &cursors) == nil && cursors != nil {
		s.cursors = cursors
	}
	j.mu.Lock()
	j.skipRetainedLocked(s, j.readers...)
	j.mu.Unlock()
	files, err := os.ReadDir(j.dir(s))
	for _, f := range files {
		g := &segment{series: s}
		if _, err := fmt.Sscanf(f.Name(), segmentFile, &g.first); err != nil || filepath.Base(j.path(g)) != f.Name() {
			continue
		}
		data, err := os.ReadFile(j.path(g))
		if err != nil {
			return nil, err
		}
		if otherVersion(data) {
			return nil, fmt.Errorf("%s was written by a newer version of weir", j.path(g))
		}
		entries, intact := parse(s.name, data, 0), len(magic)
		for _, e := range entries {
			intact += headerSize + len(e.Data)
		}
		if intact < len(data) {
			j.options.Log.Warn("skipping an incomplete or damaged part of a journal", "file", j.path(g), "bytes", len(data)-intact)
		}
		if len(entries) > 0 {
			last := entries[len(entries)-1]
			g.last, g.since, g.until, g.size, g.synced = last.Number, entries[0].Time, last.Time, len(data), len(data)
			segments = append(segments, g)
			j.countDamage(g, entries)
		}
		j.save(false) // a long backlog must not keep new entries off the disk
	}
	return segments, err
}

// countDamage counts the entries that are missing from a file as dropped.
func (j *Journal) countDamage(s *segment, entries []Entry) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, r := range j.readers {
		if i := slices.IndexFunc(entries, func(e Entry) bool { return e.Number > max(s.first-1, s.series.cursors[r.name]) }); i >= 0 {
			r.dropped += s.unread(r.name) - uint64(len(entries)-i)
		}
	}
}

// lock locks a directory until the returned file is closed or the process ends.
func lock(dir string) (*os.File, error) {
	f, err := filelock.Open(filepath.Join(dir, lockFile), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}
	if err := filelock.TryLock(f); err != nil {
		_ = f.Close()
		return nil, fmt.Errorf("locking %s: %w", f.Name(), err)
	}
	return f, nil
}
