package stored

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"weir/internal/control"
)

// Revive says whom an Undo may let in again.
type Revive struct {
	Keys      bool // that are revoked, expired or removed
	Rotations bool // the old key loses the end of its overlap, and the new key is removed
	Customers bool // that are suspended or deleted
	TopUps    bool // Top-ups are canceled, and canceled ones apply again.
}

// Undone is the outcome of Undo.
type Undone struct {
	Values  map[string]string // for a control.Edit
	Ended   []string          // sorted ids of the keys that would work again or for longer, and were left as they are
	ShutOut []string          // sorted names of the customers that stay suspended or deleted
	TopUps  []string          // These top-ups stay as they are.
}

// Undo returns customers and keys to what they were before the commits, which are oldest first. A change of plan is undone by
// a further period, and invoices leave out its fee if that happens on its day.
func Undo(state *control.State, commits []*control.Commit, revive Revive, now time.Time) (Undone, error) {
	before := map[string]string{}
	for _, c := range slices.Backward(commits) {
		for _, ch := range c.Changes {
			if Holds(ch.Key) && c.Action != PruneAction {
				before[ch.Key] = ch.Old
			}
		}
	}
	if len(commits) == 1 && commits[0].Action == ScheduleAction {
		unschedule(before)
	}
	u := Undone{Values: map[string]string{}}
	if !revive.Rotations {
		u.keepRotations(state, before, now)
	}
	deleted := map[string]bool{}
	for _, key := range slices.Sorted(maps.Keys(before)) {
		value := state.Get(key).Value
		switch name, isCustomer := strings.CutPrefix(key, CustomerPrefix); {
		case View(key, value) == View(key, before[key]):
		case IsTopUp(key):
			u.undoTopUp(state, key, before[key], revive.TopUps)
		case isCustomer:
			wanted, _ := DecodeCustomer(before[key]) // a damaged entry was no customer
			u.undoCustomer(name, CustomerIn(state, name), wanted, revive.Customers, now)
			if !wanted.Exists() {
				deleted[name] = true
			}
		default:
			u.undoKey(key, value, before[key], revive.Keys, now)
		}
	}
	slices.Sort(u.Ended)
	return u, u.checkNoKeysLeft(state, deleted, now)
}

// keepRotations takes the keys that were rotated out since, and those that replace them, out of the entries to undo.
func (u *Undone) keepRotations(state *control.State, before map[string]string, now time.Time) {
	var kept []string
	for key, earlier := range before {
		current, _ := keyOf(key, state.Get(key).Value)
		wanted, existed := keyOf(key, earlier)
		if !existed || current.ReplacedBy == "" || wanted.ReplacedBy != "" {
			continue
		}
		kept = append(kept, key)
		kept = append(kept, successors(state, current)...)
		if !wanted.EndedBy(now) {
			u.Ended = append(u.Ended, current.ID())
		}
	}
	for _, key := range kept {
		delete(before, key)
	}
}

func (u *Undone) undoCustomer(name string, current, wanted Customer, revive bool, now time.Time) {
	if !revive {
		kept := wanted.shutOutLike(current, now)
		if wanted.Exists() && (kept.Deleted || kept.Suspended != wanted.Suspended) {
			u.ShutOut = append(u.ShutOut, name)
		}
		wanted = kept
	}
	if value := current.markUndone(wanted, now).become(wanted, now).Encode(); value != current.Encode() {
		u.Values[CustomerPrefix+name] = value
	}
}

// become returns a customer with wanted's settings and c's past.
func (c Customer) become(wanted Customer, now time.Time) Customer {
	wanted = wanted.At(now)
	c = c.At(now)
	switch {
	case wanted.Exists():
		c = c.WithPlan(wanted.Plan(), now)
		c.Suspended = wanted.Suspended
		c.Limits = wanted.Limits
		c.Next = wanted.Next
		c.Details = wanted.Details
	case c.Exists():
		suspended := c.Suspended // it applies again if a restore brings the customer back
		c = c.Delete(now)
		c.Suspended = suspended
		c.Dropped = true
	}
	return c
}

func (u *Undone) undoKey(key, value, earlier string, revive bool, now time.Time) {
	current, present := keyOf(key, value)
	wanted, existed := keyOf(key, earlier)
	works := present && !current.EndedBy(now)
	wouldWork := existed && !wanted.EndedBy(now) || !existed && current.Origin == FromFile
	switch {
	case works, revive:
		u.Values[key] = earlier
	case wouldWork:
		u.Ended = append(u.Ended, strings.TrimPrefix(key, KeyPrefix))
	}
}

// checkNoKeysLeft refuses to delete a customer whose keys would come back with the next customer of that name.
func (u *Undone) checkNoKeysLeft(state *control.State, deleted map[string]bool, now time.Time) error {
	if len(deleted) == 0 {
		return nil
	}
	for e := range state.Entries(KeyPrefix) {
		if _, undone := u.Values[e.Key]; undone {
			continue
		}
		if k, ok := keyOf(e.Key, e.Value); ok && deleted[k.Customer] && !k.EndedBy(now) {
			return fmt.Errorf("this would delete the customer %q, which has the key %s: use weir customers delete, which also revokes its keys",
				k.Customer, k.ID())
		}
	}
	return nil
}
