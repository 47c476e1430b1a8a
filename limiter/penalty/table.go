package penalty

import (
	"sync"
	"sync/atomic"
	"time"
)

const (
	// sweepEvery is the least time between two scans of a full table, so that a flood can't keep it locked.
	sweepEvery = time.Second
	// AnnounceAfter is how long a change waits for the same change by another gateway, so that only one of them announces it.
	AnnounceAfter = time.Second
	// maxUnannounced bounds the changes that wait for that.
	maxUnannounced = 10_000
)

// Table holds the records of all policies. It is safe for concurrent use. The zero value has no room until SetMaxBytes.
type Table struct {
	mu          sync.RWMutex
	records     map[ID]*Record
	bytes       int64
	maxBytes    int64
	sweptAt     Time
	changes     uint64
	dropped     uint64
	feeds       []*Feed
	unannounced []Record // These are this gateway's own changes, the oldest first.

	localUntil atomic.Int64 // when the last record with the scope local is forgotten; a Time
}

// SetMaxBytes changes the memory limit. Lowering it lifts no penalty.
func (t *Table) SetMaxBytes(n int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.maxBytes = n
}

// Active returns a key's penalty, if it has one now. It does not allocate.
func (t *Table) Active(rule *Rule, k Key, now Time) (Record, bool) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	r := t.latestLocked(rule, k, now)
	return r, r.IsActive(now)
}

// latestLocked returns a key's newest record under any of the policy's names, or the zero record.
func (t *Table) latestLocked(rule *Rule, k Key, now Time) (latest Record) {
	for _, name := range rule.Names {
		r := t.records[ID{Policy: name, Shadow: rule.Shadow, Key: k}]
		if r != nil && now < r.Forget && r.Version > latest.Version {
			latest = *r
		}
	}
	return latest
}

// Impose gives a key its next penalty, and reports whether it has done so. That needs room, and the last penalty must have ended.
func (t *Table) Impose(rule *Rule, o Offense, now Time) (imposed bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	last := t.latestLocked(rule, o.Key, now)

	// Until the limit has admitted the key again, a refusal is for the same excess, and no repeat.
	if last.Strikes > 0 && last.RetryAfter(now) > 0 {
		return false
	}
	r := Record{
		ID:      ID{Policy: rule.Names[0], Shadow: rule.Shadow, Key: o.Key},
		Name:    o.Name,
		Scope:   rule.Scope,
		Strikes: last.Strikes + 1,
		Since:   now,
		RetryAt: now.Add(o.Retry),
		Version: max(now, last.Version+1),
	}
	r.Until = now.Add(rule.length(r.Strikes))
	r.Forget = r.Until.Add(rule.Max)
	return t.changeLocked(r, now)
}

// Lift ends a key's penalty and forgets its repeats. It reports whether the penalty was active.
func (t *Table) Lift(rule *Rule, k Key, now Time) (wasActive bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	r := t.latestLocked(rule, k, now)
	if r.Strikes == 0 {
		return false
	}
	wasActive = r.IsActive(now)
	r.Strikes = 0
	r.Since, r.Until = now, now
	r.Version = max(now, r.Version+1)
	if wasActive {
		t.changeLocked(r, now)
	} else {
		t.storeLocked(r, now)
		t.feedLocked(&r)
	}
	return wasActive
}

// MayHaveLocal reports whether some record may have the scope local. It takes no lock.
func (t *Table) MayHaveLocal(now Time) bool { return int64(now) < t.localUntil.Load() }

// Share moves a key's record from the time when its policy was local to the policy's present scope. A local policy hashes its
// keys differently, so the record also moves from one hash to the other.
func (t *Table) Share(rule *Rule, local, shared Key, now Time) {
	if r, _ := t.Active(rule, local, now); r.Scope != "local" {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	r := t.latestLocked(rule, local, now)
	if r.Scope != "local" { // Another request has moved it.
		return
	}
	t.bytes -= r.bytes()
	t.changes++
	delete(t.records, r.ID)
	r.Key = shared
	r.Scope = rule.Scope
	if t.mergeLocked(r, now) {
		t.feedLocked(&r)
	}
}

// changeLocked stores a change that this gateway has made, and has it shared and announced.
func (t *Table) changeLocked(r Record, now Time) (stored bool) {
	if !t.storeLocked(r, now) {
		return false
	}
	t.feedLocked(&r)
	if len(t.unannounced) < maxUnannounced {
		t.unannounced = append(t.unannounced, r)
	}
	return true
}

// storeLocked replaces a key's record, or adds it if there is room.
func (t *Table) storeLocked(r Record, now Time) (stored bool) {
	if old := t.records[r.ID]; old != nil {
		t.bytes -= old.bytes()
	} else if !t.makeRoomLocked(r.bytes(), now) {
		t.dropped++
		return false
	}
	if t.records == nil {
		t.records = map[ID]*Record{}
	}
	if r.Scope == "local" {
		t.localUntil.Store(max(t.localUntil.Load(), int64(r.Forget)))
	}
	t.records[r.ID] = &r
	t.bytes += r.bytes()
	t.changes++
	return true
}

// makeRoomLocked reports whether so many bytes fit, after it has forgotten ended penalties if it must.
func (t *Table) makeRoomLocked(bytes int64, now Time) bool {
	if t.bytes+bytes > t.maxBytes && now.Sub(t.sweptAt) >= sweepEvery {
		t.sweptAt = now
		enough := t.maxBytes - t.maxBytes/8
		t.removeLocked(func(r *Record) bool { return now >= r.Forget })
		t.removeLocked(func(r *Record) bool { return t.bytes > enough && !r.IsActive(now) })
	}
	return t.bytes+bytes <= t.maxBytes
}

func (t *Table) removeLocked(remove func(*Record) bool) {
	for id, r := range t.records {
		if remove(r) {
			delete(t.records, id)
			t.bytes -= r.bytes()
			t.changes++
		}
	}
}

// Expire frees the records that are forgotten. It scans the table, so call it about once a minute.
func (t *Table) Expire(now Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.removeLocked(func(r *Record) bool { return now >= r.Forget })
}

// Select returns the records that match, in no order. match runs under the table's lock.
func (t *Table) Select(match func(*Record) bool) (records []Record) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	for _, r := range t.records {
		if match(r) {
			records = append(records, *r)
		}
	}
	return records
}

// Announce returns the penalties that this gateway had imposed or lifted by AnnounceAfter ago, each once. If several gateways made
// the same change, only the one whose record has won returns it.
func (t *Table) Announce(now Time) (changes []Record) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for len(t.unannounced) > 0 && now.Sub(t.unannounced[0].Since) >= AnnounceAfter {
		own := t.unannounced[0]
		t.unannounced = t.unannounced[1:]
		if winner := t.records[own.ID]; winner == nil || !winner.isTwinOf(&own) {
			changes = append(changes, own)
		}
	}
	return changes
}

// isTwinOf reports whether another gateway wrote r for the same event as other.
func (r *Record) isTwinOf(other *Record) bool {
	return r.Version != other.Version && r.Strikes == other.Strikes && r.Since.Sub(other.Since).Abs() < AnnounceAfter
}

// Stats describes a table.
type Stats struct {
	Bytes   int64
	Changes uint64 // It grows whenever the records change.
	Dropped uint64 // It counts the penalties for which there was no room.
}

// Stats returns the table's size and counters.
func (t *Table) Stats() Stats {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return Stats{Bytes: t.bytes, Changes: t.changes, Dropped: t.dropped}
}

// CountActive returns the number of active penalties by their ID without its Key.
func (t *Table) CountActive(now Time) map[ID]int {
	t.mu.RLock()
	defer t.mu.RUnlock()
	counts := map[ID]int{}
	for _, r := range t.records {
		if r.IsActive(now) {
			counts[ID{Policy: r.Policy, Shadow: r.Shadow}]++
		}
	}
	return counts
}
