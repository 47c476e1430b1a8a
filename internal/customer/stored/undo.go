package stored

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"weir/control"
	"weir/internal/customer"
)

// Undone is the outcome of Undo.
type Undone struct {
	Values map[string]string // for a control.Edit
	Ended  []string          // sorted ids of the keys that would work again, and were left as they are
}

// Undo returns customers and keys to what they were before the commits, which are oldest first. A change of plan is undone by
// a further period. A key that does not work stays so, unless revive is set.
func Undo(state *control.State, commits []*control.Commit, revive bool, now time.Time) (Undone, error) {
	before := map[string]string{}
	for _, c := range slices.Backward(commits) {
		for _, ch := range c.Changes {
			if Holds(ch.Key) && c.Action != PruneAction {
				before[ch.Key] = ch.Old
			}
		}
	}
	u := Undone{Values: map[string]string{}}
	deleted := map[string]bool{}
	for _, key := range slices.Sorted(maps.Keys(before)) {
		value := state.Get(key).Value
		switch name, isCustomer := strings.CutPrefix(key, CustomerPrefix); {
		case View(key, value) == View(key, before[key]):
		case isCustomer:
			wanted, _ := DecodeCustomer(before[key]) // a damaged entry was no customer
			u.Values[key] = CustomerIn(state, name).become(wanted, now).Encode()
			if !wanted.Exists() {
				deleted[name] = true
			}
		default:
			u.undoKey(key, value, before[key], revive, now)
		}
	}
	return u, u.checkNoKeysLeft(state, deleted, now)
}

// become returns a customer with wanted's settings and c's past.
func (c Customer) become(wanted Customer, now time.Time) Customer {
	if !wanted.Exists() {
		return c.Delete(now)
	}
	c = c.WithPlan(wanted.Plan(), now)
	c.Suspended = wanted.Suspended
	c.Limits = wanted.Limits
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
			return fmt.Errorf("this would delete the customer %q, which has the key %s: weir customers delete also revokes the keys",
				k.Customer, k.ID())
		}
	}
	return nil
}

// Keep returns the values that must survive when a backup, or a store that has lost changes, replaces the known state: the keys
// that have ended, and the customers' past. It is a control.Options.Keep.
func Keep(known, restored *control.State, now time.Time) map[string]string {
	values := EndedKeys(known, restored, now)
	for e := range known.Entries(CustomerPrefix) {
		other := restored.Get(e.Key).Value
		if other == e.Value {
			continue
		}
		current, err := DecodeCustomer(e.Value)
		wanted, _ := DecodeCustomer(other)
		if err != nil || wanted.latest().From.After(current.latest().From) { // the backup knows more
			continue
		}
		isKnown := func(p customer.Period) bool { return !p.From.Before(current.History[0].From) }
		earlier := slices.DeleteFunc(slices.Clone(wanted.History), isKnown)
		current.History = append(earlier, current.History...)
		values[e.Key] = current.become(wanted, now).Encode()
	}
	if known.Log != restored.Log || known.Revision <= restored.Revision {
		return values
	}
	for e := range restored.Entries(KeyPrefix) { // known descends from restored, so a key that it lacks has ended and was pruned
		if known.Get(e.Key).Value != "" {
			continue
		}
		if k, ok := keyOf(e.Key, e.Value); ok && !k.EndedBy(now) {
			k.Revoked = now.Unix()
			values[e.Key] = k.Encode()
		}
	}
	return values
}

// EndedKeys returns the entries of the keys that have ended in known, and not in other.
func EndedKeys(known, other *control.State, now time.Time) map[string]string {
	values := map[string]string{}
	for e := range known.Entries(KeyPrefix) {
		if !mayEnd(e.Value) || other.Get(e.Key).Value == e.Value {
			continue
		}
		k, _ := keyOf(e.Key, e.Value)
		if there, _ := keyOf(e.Key, other.Get(e.Key).Value); k.EndedBy(now) && !there.EndedBy(now) {
			values[e.Key] = e.Value
		}
	}
	return values
}
