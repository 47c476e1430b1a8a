package overlay

import (
	"encoding/json"
	"slices"
	"strings"

	"weir/internal/config"
	"weir/internal/control"
)

// This file finds the values that were active around a commit of the history. The file's values are those that it has now.

// diffOfCommit is activeDiff for a commit of the history. If its entries no longer fit the file, it compares their stored keys.
func (l *Layer) diffOfCommit(c *control.Commit) (all []Difference) {
	changes := slices.DeleteFunc(slices.Clone(c.Changes), func(ch control.Change) bool { return !known(ch.Key) })
	if len(changes) == 0 {
		return nil
	}
	before, errBefore := l.pastAt(c.Revision - 1).confFor(changes)
	after, errAfter := l.pastAt(c.Revision).confFor(changes)
	if errBefore == nil && errAfter == nil {
		return l.activeDiff(changes, before, after)
	}
	for _, ch := range changes {
		all = append(all, l.diff(ch.Key, ch.Old, ch.New)...)
	}
	return all
}

// past is the store right after an earlier commit.
type past struct {
	layer *Layer
	later []*control.Commit // oldest first
}

func (l *Layer) pastAt(revision uint64) past { return past{layer: l, later: after(l.State, revision)} }

// changesFrom returns the changes of c whose keys are not before key.
func changesFrom(c *control.Commit, key string) []control.Change {
	i, _ := slices.BinarySearchFunc(c.Changes, key, func(ch control.Change, key string) int { return strings.Compare(ch.Key, key) })
	return c.Changes[i:]
}

// text returns a key's clear text, or nil if it was absent or can't be opened.
func (p past) text(key string) []byte {
	value := p.layer.State.Get(key).Value
	for _, c := range p.later {
		if rest := changesFrom(c, key); len(rest) > 0 && rest[0].Key == key {
			value = rest[0].Old
			break
		}
	}
	text, _ := p.layer.keys.open(key, value)
	return text
}

// confFor returns the file with the entries that the active values of the changed ones depend on.
func (p past) confFor(changes []control.Change) (*config.Config, error) {
	l := p.layer
	policies, others := texts{}, texts{}
	for _, ch := range changes {
		switch kind, name := split(ch.Key); {
		case kind == Backpressure:
			p.addSection(others)
		case kind == Switch:
			others[ch.Key] = p.text(ch.Key)
		case kind == Policy && ch.Old != "" && ch.New != "":
			p.addWithAncestors(policies, name)
		}
	}
	file := Layer{Base: l.Base, State: l.State, Conf: l.Base, keys: l.keys, misfits: l.misfits}
	conf, err := file.with(others)
	if err != nil || len(policies) == 0 {
		return conf, err
	}
	return conf.With(l.extras(Policy, policies))
}

// addSection adds every key of the backpressure section that is or was stored.
func (p past) addSection(byKey texts) {
	names := p.layer.candidates(Backpressure)
	for _, c := range p.later {
		for _, ch := range changesFrom(c, Backpressure.key("")) {
			kind, name := split(ch.Key)
			if kind != Backpressure {
				break
			}
			names = append(names, name)
		}
	}
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		byKey[Backpressure.key(name)] = p.text(Backpressure.key(name))
	}
}

func (p past) addWithAncestors(byName texts, name string) {
	for name != "" && byName[name] == nil {
		byName[name] = p.text(Policy.key(name))
		var keys struct{ Parent string }
		_ = json.Unmarshal(byName[name], &keys) // A policy of the file has no text, and no stored parent.
		name = keys.Parent
	}
}
