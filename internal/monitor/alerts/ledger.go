package alerts

import (
	"cmp"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"time"
)

const (
	maxResolved  = 500
	keepResolved = 7 * 24 * time.Hour
)

// A stage is how far a receiver has got with an alert. It only grows.
type stage int

const (
	owed stage = iota + 1
	toldBegin
	toldEnd
)

type entry struct {
	Alert
	Updated time.Time        `json:"updated"`
	Told    map[string]stage `json:"told"` // by receiver
}

// pending returns the number of messages that wait for a receiver.
func (e *entry) pending(receiver string) int {
	switch told := e.Told[receiver]; {
	case told == 0, told == owed && e.SilencedBy != "":
		return 0
	case e.State == Firing:
		return int(toldBegin - told)
	default:
		return int(toldEnd - told)
	}
}

// touch makes this version of e win a merge, even if the previous sender's clock was ahead.
func (e *entry) touch(now time.Time) { e.Updated = later(now.UTC(), e.Updated.Add(1)) }

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// ledger is what gateways share and save. Copies can be merged in any order.
type ledger struct {
	Version   int               `json:"version"`
	Entries   map[string]*entry `json:"alerts"`
	Forgotten time.Time         `json:"forgotten,omitzero"` // the latest update of a pruned entry; it keeps stale copies from reviving alerts
}

func (l *ledger) encode() []byte {
	text, _ := json.Marshal(l) // strings, numbers and times
	return text
}

// merge adds what an encoded ledger knows. After an error, l is unchanged.
func (l *ledger) merge(text []byte) error {
	var other ledger
	if err := json.Unmarshal(text, &other); err != nil {
		return err
	}
	if other.Version != l.Version {
		return errors.New("the alert data has an unknown format version")
	}
	maps.DeleteFunc(l.Entries, func(id string, e *entry) bool { return other.Entries[id] == nil && !e.Updated.After(other.Forgotten) })
	for id, theirs := range other.Entries {
		switch ours := l.Entries[id]; {
		case theirs == nil || theirs.Told == nil || theirs.ID != id:
		case ours != nil:
			if ours.State == theirs.State && theirs.Updated.After(ours.Updated) || ours.State == Firing && theirs.State == Resolved {
				ours.Alert, ours.Updated = theirs.Alert, theirs.Updated
			}
			for name, told := range theirs.Told {
				ours.Told[name] = max(ours.Told[name], told)
			}
		case theirs.Updated.After(l.Forgotten):
			l.Entries[id] = theirs
		}
	}
	l.Forgotten = later(l.Forgotten, other.Forgotten)
	return nil
}

// in returns the entries in a state, in the order in which they got there.
func (l *ledger) in(state string) []*entry {
	all := slices.DeleteFunc(slices.Collect(maps.Values(l.Entries)), func(e *entry) bool { return e.State != state })
	slices.SortFunc(all, func(a, b *entry) int {
		return cmp.Or(a.Ended.Compare(b.Ended), a.Began.Compare(b.Began), cmp.Compare(a.Summary, b.Summary), cmp.Compare(a.ID, b.ID))
	})
	return all
}

// prune removes and returns the oldest resolved entries.
func (l *ledger) prune(now time.Time) (removed []*entry) {
	resolved := l.in(Resolved)
	for i, e := range resolved {
		if len(resolved)-i > maxResolved || now.Sub(e.Ended) > keepResolved {
			delete(l.Entries, e.ID)
			removed, l.Forgotten = append(removed, e), later(l.Forgotten, e.Updated)
		}
	}
	return removed
}

// due returns a receiver's next message about each condition. With refresh, it adds the firing alerts that the receiver knows.
func (l *ledger) due(receiver string, refresh bool) (messages []Alert) {
	taken := map[string]bool{}
	for _, e := range append(l.in(Resolved), l.in(Firing)...) {
		if (e.pending(receiver) > 0 || refresh && e.Told[receiver] == toldBegin) && !taken[e.key()] {
			a := e.Alert
			if e.Told[receiver] == owed {
				a.State, a.Ended = Firing, time.Time{}
			}
			messages, taken[e.key()] = append(messages, a), true
		}
	}
	return messages
}

// settle records that a receiver needs these messages no more.
func (l *ledger) settle(receiver string, messages []Alert) {
	for _, a := range messages {
		if e := l.Entries[a.ID]; e != nil && a.State == Resolved {
			e.Told[receiver] = toldEnd
		} else if e != nil {
			e.Told[receiver] = max(e.Told[receiver], toldBegin)
		}
	}
}
