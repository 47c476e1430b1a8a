package stored

import (
	"maps"
	"slices"
	"strings"
	"time"

	"weir/internal/control"
	"weir/internal/customer"
)

// Keep returns the values that must survive when a backup, or a store that has lost changes, replaces the known state: the keys
// that have ended, rotations, suspensions, deletions, top-ups, sent events, and the customers' past. It is a control.Options.Keep.
func Keep(known, restored *control.State, now time.Time) map[string]string {
	values := EndedKeys(known, restored, now)
	maps.Copy(values, LostTopUps(known, restored))
	keepSent(values, known, restored)
	sameLog := known.Log == restored.Log
	isNewer := sameLog && restored.Revision > known.Revision || restored.Epoch > known.Epoch
	for e := range known.Entries(CustomerPrefix) {
		other := restored.Get(e.Key).Value
		if other == e.Value {
			continue
		}
		current, err := DecodeCustomer(e.Value)
		if err != nil {
			continue
		}
		wanted, _ := DecodeCustomer(other)
		knowsMore := wanted.latest().From.After(current.latest().From)
		isKnown := func(p customer.Period) bool { return !p.From.Before(current.History[0].From) }
		earlier := slices.DeleteFunc(slices.Clone(wanted.History), isKnown)
		if !isNewer { // otherwise the backup may know that the customer was resumed
			wanted = wanted.shutOutLike(current, now)
		}
		if !knowsMore {
			current.History = append(earlier, current.History...)
			wanted = current.become(wanted, now)
		}
		values[e.Key] = wanted.Encode()
	}
	if !sameLog || known.Revision <= restored.Revision {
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

// EndedKeys returns the entries of the keys that have ended or were rotated out in known, and not in other. It includes the
// keys that replace them, or else their customers would be left without any.
func EndedKeys(known, other *control.State, now time.Time) map[string]string {
	values := map[string]string{}
	for e := range known.Entries(KeyPrefix) {
		if !mayEnd(e.Value) || other.Get(e.Key).Value == e.Value {
			continue
		}
		k, _ := keyOf(e.Key, e.Value)
		there, present := keyOf(e.Key, other.Get(e.Key).Value)
		mayApply := present || k.Origin == Imported // the file may list an imported key
		rotated := mayApply && k.ReplacedBy != "" && there.ReplacedBy == ""
		if !there.EndedBy(now) && (rotated || k.EndedBy(now)) {
			values[e.Key] = e.Value
		}
		if !rotated {
			continue
		}
		for _, entry := range successors(known, k) {
			if other.Get(entry).Value == "" {
				values[entry] = known.Get(entry).Value
			}
		}
	}
	return values
}

// successors returns the entries' keys of the API keys that have replaced k, one after the other.
func successors(state *control.State, k Key) (entries []string) {
	for k.ReplacedBy != "" && !slices.Contains(entries, KeyPrefix+k.ReplacedBy) {
		next, ok := KeyIn(state, k.ReplacedBy)
		if !ok {
			break
		}
		entries = append(entries, KeyPrefix+k.ReplacedBy)
		k = next
	}
	return entries
}

// ShutOutAgain returns the entries that repeat the suspensions and deletions which known has and the restore that led to
// restored has lost. They may be written over entries up to the revision that it returns.
//
// It returns none if known had missed changes before the restore, because one of those may have resumed a customer.
func ShutOutAgain(known, restored *control.State, now time.Time) (values map[string]string, revision uint64) {
	for _, c := range restored.History() {
		if len(c.Changes) == 0 { // only a restore has none
			revision = c.Revision
		}
	}
	if revision == 0 || revision > known.Revision+1 {
		return nil, revision
	}
	values = map[string]string{}
	for e := range known.Entries(CustomerPrefix) {
		other := restored.Get(e.Key)
		if other.Value == e.Value || other.Revision > revision {
			continue
		}
		current, _ := DecodeCustomer(e.Value)
		there, _ := DecodeCustomer(other.Value)
		switch {
		case !current.isShutOut() || there.Deleted:
		case !there.Exists():
			values[e.Key] = current.become(there, now).Encode()
		default:
			if value := there.shutOutLike(current, now).Encode(); value != other.Value {
				values[e.Key] = value
			}
		}
	}
	return values, revision
}

// Readmitted names the customers and keys that the changes let in again, or whose rotation they undo.
func Readmitted(changes []control.Change, now time.Time) (names []string) {
	var keys []string
	for _, ch := range changes {
		if name, ok := strings.CutPrefix(ch.Key, CustomerPrefix); ok {
			was, _ := DecodeCustomer(ch.Old) // a damaged entry is no customer
			next, _ := DecodeCustomer(ch.New)
			if was.isShutOut() && !next.isShutOut() {
				names = append(names, "the customer "+name)
			}
		} else if id, ok := strings.CutPrefix(ch.Key, KeyPrefix); ok {
			if owner, again := worksAgain(ch, now); again {
				keys = append(keys, "the key "+id+" of "+owner)
			}
		}
	}
	return append(names, keys...)
}

// LosingAccess names the active customers that the changes suspend or delete.
func LosingAccess(changes []control.Change) (names []string) {
	for _, ch := range changes {
		if name, ok := strings.CutPrefix(ch.Key, CustomerPrefix); ok {
			was, _ := DecodeCustomer(ch.Old) // A damaged entry is no customer.
			next, _ := DecodeCustomer(ch.New)
			if was.Exists() && !was.isShutOut() && next.isShutOut() {
				names = append(names, name)
			}
		}
	}
	return names
}

// worksAgain reports whether a change brings a key back, lets it work for longer, or gives it a further scope.
func worksAgain(ch control.Change, now time.Time) (owner string, again bool) {
	was, existed := keyOf(ch.Key, ch.Old)
	next, exists := keyOf(ch.Key, ch.New)
	if !exists {
		return was.Customer, was.Origin == FromFile // the file's key applies again
	}
	unrotated := was.ReplacedBy != "" && next.ReplacedBy == ""
	extended := was.Expires != 0 && (next.Expires == 0 || next.Expires > was.Expires)
	widened := slices.ContainsFunc(next.Scopes, func(scope string) bool { return !slices.Contains(was.Scopes, scope) })
	gainsRights := unrotated || extended || widened
	return next.Customer, !next.EndedBy(now) && (!existed || was.EndedBy(now) || gainsRights)
}
