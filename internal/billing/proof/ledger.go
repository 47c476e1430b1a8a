package proof

import (
	"maps"
	"sync"
	"time"

	"weir/internal/usage/report"
)

// keepEntries is how long the ledger remembers a run after it was last seen.
const keepEntries = 2 * 366 * 24 * time.Hour

// The keys of entries that are not runs begin with these. A run's key is the name of its journal.
const (
	endedPrefix    = "ended/"
	crashedPrefix  = "crashed/"  // an ended run whose own file was found, and not a copy
	idlePrefix     = "idle/"     // see idleKey
	importedPrefix = "imported/" // a data directory, up to its EndedBy
	acceptedPrefix = "accepted/"
)

// entry is one item of the ledger. Its JSON is a stored format. An entry never changes: a higher version replaces it.
type entry struct {
	Version  int64       `json:"version"`
	Run      *run        `json:"run,omitempty"`
	EndedBy  time.Time   `json:"ended_by,omitzero"` // when a run without a final count was found dead
	Into     string      `json:"into,omitempty"`    // the run that imported a data directory
	Accepted *acceptance `json:"accepted,omitempty"`
}

// run is what one process of a gateway has served. Only that process writes it.
type run struct {
	Gateway string    `json:"gateway"`
	Dir     string    `json:"dir"`               // a random name for its data directory
	Address string    `json:"address,omitempty"` // in the cluster
	Shared  bool      `json:"shared,omitempty"`  // it delivers to a database
	Began   time.Time `json:"began"`
	Seen    time.Time `json:"seen"`              // the counts are of this moment
	Ended   bool      `json:"ended,omitempty"`   // the counts are final
	Learned bool      `json:"learned,omitempty"` // only a store has told of it

	Records   uint64    `json:"records,omitempty"`
	Delivered uint64    `json:"delivered,omitempty"` // records that its store had taken by then
	Requests  int64     `json:"requests,omitempty"`
	First     time.Time `json:"first,omitzero"` // the minute of its first record
	Last      time.Time `json:"last,omitzero"`  // and of its last

	Incidents []incident `json:"incidents,omitempty"`
}

// incident is a time in which a run's counts may be wrong although the store has all its records.
type incident struct {
	Kind     string    `json:"kind"`              // of the gap
	Subject  string    `json:"subject,omitempty"` // how payers were named, or a stranger's address
	Twin     string    `json:"twin,omitempty"`    // the name that a stranger shares with a member
	From     time.Time `json:"from"`
	To       time.Time `json:"to"`
	Requests int64     `json:"requests,omitempty"`
}

// acceptance closes a gap for as long as it doesn't grow.
type acceptance struct {
	report.Gap
	Extent int64 `json:"extent"`
}

// entries are entries by key.
type entries map[string]entry

func (e entry) expired(now time.Time) bool {
	at := time.Unix(0, e.Version)
	if e.Run != nil {
		at = e.Run.Seen
	}
	return now.Sub(at) > keepEntries
}

// heartbeat reports whether e only brings the counts of a live run up to date.
func (e entry) heartbeat(before entry) bool {
	if e.Run == nil || before.Run == nil {
		return false
	}
	sameState := e.Run.Ended == before.Run.Ended && e.Run.Learned == before.Run.Learned
	return sameState && len(e.Run.Incidents) == len(before.Run.Incidents)
}

// ledger is a set of entries that converges when ledgers are merged in any order. It is safe for concurrent use.
type ledger struct {
	mu      sync.Mutex
	entries entries
	changed map[string]uint64 // the value of changes when each entry was last replaced
	changes uint64
	news    uint64 // changes other than heartbeats
}

func newLedger() *ledger { return &ledger{entries: entries{}, changed: map[string]uint64{}} }

// merge takes the entries that are new or have a higher version.
func (l *ledger) merge(others entries) {
	now := time.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	for key, e := range others {
		before := l.entries[key]
		if e.Version <= before.Version || e.expired(now) {
			continue
		}
		l.changes++
		l.entries[key] = e
		l.changed[key] = l.changes
		if !e.heartbeat(before) {
			l.news++
		}
	}
}

// since returns the entries that have changed after a cursor, and the next cursor. The first cursor is 0.
func (l *ledger) since(cursor uint64) (entries, uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	newer := entries{}
	for key, at := range l.changed {
		if at > cursor {
			newer[key] = l.entries[key]
		}
	}
	return newer, l.changes
}

// all returns a copy of the entries, after it has dropped the expired ones.
func (l *ledger) all() entries {
	now := time.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	for key, e := range l.entries {
		if e.expired(now) {
			delete(l.entries, key)
			delete(l.changed, key)
		}
	}
	return maps.Clone(l.entries)
}

// progress returns the number of changes, and of those that were not heartbeats.
func (l *ledger) progress() (changes, news uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.changes, l.news
}

// pick returns the entries with those keys.
func (l *ledger) pick(keys ...string) entries {
	l.mu.Lock()
	defer l.mu.Unlock()
	picked := entries{}
	for _, key := range keys {
		if e, ok := l.entries[key]; ok {
			picked[key] = e
		}
	}
	return picked
}
