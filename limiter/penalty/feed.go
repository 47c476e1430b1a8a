package penalty

import (
	"slices"
	"time"
)

const (
	// PollEvery is how often a gateway asks Redis for the penalties of strict policies.
	PollEvery = 100 * time.Millisecond

	// minSkew is the least difference between two clocks that Merge corrects. A smaller one may be the message's delay.
	minSkew = 500 * time.Millisecond
)

// Batch is records on their way to another gateway.
type Batch struct {
	Now     Time // This is the sender's clock.
	Records []Record
}

// Merge takes in another gateway's records. It converts their times to this gateway's clock.
func (t *Table) Merge(b Batch, now Time) {
	var skew Time
	if now.Sub(b.Now).Abs() >= minSkew {
		skew = now - b.Now
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, r := range b.Records {
		r.Since += skew
		r.Until += skew
		r.RetryAt += skew
		r.Forget += skew
		t.mergeLocked(r, now)
	}
}

// Restore takes in the records of an earlier run. The feeds get them too, because the other gateways may have lost theirs.
func (t *Table) Restore(records []Record, now Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, r := range records {
		if t.mergeLocked(r, now) {
			t.feedLocked(&r)
		}
	}
}

func (t *Table) mergeLocked(r Record, now Time) (stored bool) {
	known := t.records[r.ID]
	isOutdated := known != nil && now < known.Forget && known.Version >= r.Version
	return now < r.Forget && !isOutdated && t.storeLocked(r, now)
}

// Feed collects the records that one receiver lacks: first all of them, and then those that this gateway changes.
type Feed struct {
	Wake chan struct{} // It has a value when Next has records.

	table   *Table
	scopes  []string
	changed map[ID]struct{} // The table's lock guards it.
}

// Follow returns a feed of the records with one of the scopes. Close it when it is no longer read.
func (t *Table) Follow(scopes ...string) *Feed {
	f := &Feed{Wake: make(chan struct{}, 1), table: t, scopes: scopes, changed: map[ID]struct{}{}}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.feeds = append(t.feeds, f)
	for _, r := range t.records {
		f.addLocked(r)
	}
	return f
}

func (t *Table) feedLocked(r *Record) {
	for _, f := range t.feeds {
		f.addLocked(r)
	}
}

func (f *Feed) addLocked(r *Record) {
	if slices.Contains(f.scopes, r.Scope) {
		f.changed[r.ID] = struct{}{}
		f.signal()
	}
}

func (f *Feed) signal() {
	select {
	case f.Wake <- struct{}{}:
	default:
	}
}

// Next returns up to limit of the records that the receiver lacks. If they don't arrive, start again with a new feed.
func (f *Feed) Next(limit int, now Time) Batch {
	t := f.table
	t.mu.Lock()
	defer t.mu.Unlock()
	b := Batch{Now: now}
	for id := range f.changed {
		if len(b.Records) == limit {
			f.signal()
			return b
		}
		delete(f.changed, id)
		if r := t.records[id]; r != nil {
			b.Records = append(b.Records, *r)
		}
	}
	if len(b.Records) > 0 {
		f.changed = map[ID]struct{}{} // A map keeps the memory of its largest size.
	}
	return b
}

// Close ends the feed.
func (f *Feed) Close() {
	t := f.table
	t.mu.Lock()
	defer t.mu.Unlock()
	t.feeds = slices.DeleteFunc(t.feeds, func(other *Feed) bool { return other == f })
}
