package overlay

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"weir/internal/config"
	"weir/internal/control"
	"weir/internal/control/seal"
)

// Misfit is a stored value that this gateway cannot use.
type Misfit struct {
	Key      string `json:"key" doc:"The rejected entry's key in the control store."`
	Revision uint64 `json:"revision" doc:"The revision that wrote the rejected value. 0 means that a deletion was rejected."`
	Reason   string `json:"reason" doc:"Why the gateway rejected the entry."`
	InForce  bool   `json:"in_force" doc:"Whether an earlier version of the entry is still active."`
}

type misfit struct {
	kept control.Entry // the version in force
	err  error
}

// A Trial reports whether the gateway can run a valid configuration, which also depends on its memory and disk. It may be nil.
type Trial func(*config.Config) error

// New lays state over base. secret is the node's.
func New(base *config.Config, state *control.State, secret []byte, try Trial) *Layer {
	l := &Layer{Base: base, State: state, Conf: base, keys: newKeyring(base, secret), misfits: map[string]misfit{}}
	for _, key := range keysOf(state) {
		l.misfits[key] = misfit{}
	}
	return l.Retry(try)
}

// Follow returns the layer for another state. It decodes only what has changed.
func (l *Layer) Follow(state *control.State, try Trial) *Layer {
	if state == l.State {
		return l
	}
	next := l.clone()
	next.State = state
	keys := changedKeys(l.State, state)
	for _, key := range keys {
		next.misfits[key] = misfit{kept: l.inForce(key)}
	}
	next.fit(keys, try)
	return next
}

// Retry tries the misfits again, since other changes or a recovered disk may have made room for them.
func (l *Layer) Retry(try Trial) *Layer {
	next := l.clone()
	next.fit(slices.Sorted(maps.Keys(l.misfits)), try)
	return next
}

// Rebase returns the layer for a reloaded file. It fails if that file would put an entry out of force.
func (l *Layer) Rebase(base *config.Config, try Trial) (*Layer, error) {
	next := New(base, l.State, l.keys.secret, try)
	var kept []control.Entry
	for key := range next.misfits {
		if e := l.inForce(key); e.Value != "" && e.Value != next.inForce(key).Value && e.Revision >= next.inForce(key).Revision {
			kept = append(kept, e) // the history may no longer have this version
		}
	}
	slices.SortFunc(kept, func(a, b control.Entry) int { return cmp.Compare(a.Key, b.Key) })
	if len(kept) == 0 {
		return next, nil
	}
	if err := next.admit(kept, try); err != nil {
		kind, name := split(kept[0].Key)
		if kind.isSection() {
			return nil, fmt.Errorf("%w (%s was also set through the API: use DELETE %s to remove it)", err, kind, kind.url())
		}
		return nil, fmt.Errorf("%w (the %s %s was set through the API: use DELETE %s/%s to remove it)", err, kind, name, kind.url(), name)
	}
	return next, nil
}

func (l *Layer) clone() *Layer {
	next := *l
	next.misfits = maps.Clone(l.misfits)
	return &next
}

func keysOf(state *control.State) (keys []string) {
	for e := range state.Entries("") {
		if known(e.Key) {
			keys = append(keys, e.Key)
		}
	}
	return keys
}

// after returns the commits of state that are newer than a revision.
func after(state *control.State, revision uint64) []*control.Commit {
	history := state.History()
	i, found := slices.BinarySearchFunc(history, revision, func(c *control.Commit, n uint64) int { return cmp.Compare(c.Revision, n) })
	if found {
		i++
	}
	return history[i:]
}

// changedKeys returns the sorted keys that may differ between two states.
func changedKeys(was, now *control.State) (keys []string) {
	if commits, whole := now.Since(was.Position); whole {
		for _, c := range commits {
			for _, ch := range c.Changes {
				if known(ch.Key) {
					keys = append(keys, ch.Key)
				}
			}
		}
	} else {
		keys = append(keysOf(was), keysOf(now)...)
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}

// fit brings the stored values of keys into force, or else their newest versions that fit. All keys start as misfits.
func (l *Layer) fit(keys []string, try Trial) {
	keys = l.rejectSurplus(keys)
	left := maxEffort
	try = left.charging(try)
	for len(keys) > 0 && left > 0 {
		before := l.Conf
		entries := make([]control.Entry, len(keys))
		for i, key := range keys {
			entries[i] = l.State.Get(key)
			entries[i].Key = key
		}
		slices.SortStableFunc(entries, func(a, b control.Entry) int { return cmp.Compare(a.Revision, b.Revision) })
		l.admitMost(entries, try, &left)
		keys = slices.DeleteFunc(keys, func(key string) bool { return l.misfits[key].err == nil })
		if l.Conf == before && left > 0 {
			l.fallBack(keys, try)
		}
		if l.Conf == before { // otherwise an admitted entry may be the parent that another lacked
			return
		}
	}
}

// admitMost admits entries together or else in halves, and records why single ones fail.
func (l *Layer) admitMost(entries []control.Entry, try Trial, left *effort) {
	switch err := l.admit(entries, try); {
	case err == nil:
	case len(entries) == 1:
		left.spend(l, entries)
		l.misfits[entries[0].Key] = misfit{l.inForce(entries[0].Key), err}
	case !left.spend(l, entries):
		l.rejectAll(entries, err)
	default:
		l.admitMost(entries[:len(entries)/2], try, left)
		l.admitMost(entries[len(entries)/2:], try, left)
	}
}

// fallBack admits the newest earlier version of each key that fits, unless it is in force already.
func (l *Layer) fallBack(keys []string, try Trial) {
	versions := map[string][]control.Entry{}
	for _, key := range keys {
		versions[key] = nil
	}
	written := map[string]uint64{}
	for _, c := range l.State.History() {
		for _, ch := range c.Changes {
			if older, wanted := versions[ch.Key]; wanted {
				versions[ch.Key] = append(older, control.Entry{Key: ch.Key, Value: ch.Old, Revision: written[ch.Key]})
				written[ch.Key] = c.Revision
			}
		}
	}
	for _, key := range keys {
		for _, e := range slices.Backward(versions[key]) {
			if e.Value == l.inForce(key).Value || l.admit([]control.Entry{e}, try) == nil {
				break
			}
		}
	}
}

// admit brings versions of misfits into force, all or none.
func (l *Layer) admit(entries []control.Entry, try Trial) (err error) {
	changed := texts{}
	for _, e := range entries {
		if changed[e.Key], err = l.keys.open(e.Key, e.Value); err != nil {
			return fault(e.Key, err.Error())
		}
	}
	conf, err := l.with(changed)
	if err == nil && try != nil {
		err = try(conf)
	}
	if err != nil {
		if slices.ContainsFunc(entries, func(e control.Entry) bool { return seal.Sealed(e.Value) }) {
			hideQuotes(err)
		}
		return err
	}
	l.Conf = conf
	for _, e := range entries {
		if l.misfits[e.Key] = (misfit{e, l.misfits[e.Key].err}); e.Value == l.stored(e.Key).Value {
			delete(l.misfits, e.Key)
		}
	}
	return nil
}

var quotedExpression = regexp.MustCompile(`the expression "(\\.|[^"\\])*"`)

// hideQuotes removes expressions from faults, which end up in logs.
func hideQuotes(err error) {
	faults, _ := errors.AsType[config.Faults](err)
	for i := range faults {
		faults[i].Message = quotedExpression.ReplaceAllString(faults[i].Message, "the expression")
	}
}

// label returns what faults call an entry, such as "policy login".
func label(key string) string { return strings.Replace(key, "/", " ", 1) }

func fault(key, message string) error { return config.Faults{{File: label(key), Message: message}} }

// HasMisfits reports whether any stored value is not in force.
func (l *Layer) HasMisfits() bool { return len(l.misfits) > 0 }

// Misfits returns the misfits in the order of their keys.
func (l *Layer) Misfits() (all []Misfit) {
	for _, key := range slices.Sorted(maps.Keys(l.misfits)) {
		all = append(all, *l.misfit(key))
	}
	return all
}

func (l *Layer) misfit(key string) *Misfit {
	m, ok := l.misfits[key]
	if !ok {
		return nil
	}
	reason := m.err.Error()
	if kind, name := split(key); kind.reservedBy(l.Base, name) {
		reason = fmt.Sprintf("the configuration file has a %s with this name, which takes precedence: use DELETE %s/%s to remove the stored one",
			kind, kind.url(), name)
	} else if faults, ok := errors.AsType[config.Faults](m.err); ok {
		reason = faults[0].Message // positions in a canonical text don't help
		if faults[0].File != label(key) && !kind.isSection() {
			reason = faults[0].File + ": " + reason
		}
	}
	return &Misfit{key, l.stored(key).Revision, reason, m.kept.Value != ""}
}
