// Package overlay gives the control store's keys their meaning. It lays a [control.State] over a gateway's configuration file, turns
// API calls into validated edits, and describes the history.
//
// The table in kinds.go lists the kinds of keys, and each kind's file says what its values hold. Other keys are ignored. A value
// that may hold a secret is sealed.
//
// Gateways may have different files, so a value that was valid where it was written can be a [Misfit] elsewhere. A misfit affects
// only its own key, which keeps the last version that fits.
package overlay

import (
	"cmp"
	"maps"
	"slices"

	"weir/internal/config"
	"weir/internal/control"
)

// Layer is a state laid over a file. It is immutable.
type Layer struct {
	Base  *config.Config // the file
	State *control.State
	Conf  *config.Config // the result

	keys    keyring
	misfits map[string]misfit // the keys whose stored value is not in Conf
	planned map[string]string // values that are in Conf but not yet committed
}

// stored returns a key's entry in the store.
func (l *Layer) stored(key string) control.Entry {
	e := l.State.Get(key)
	if value, ok := l.planned[key]; ok {
		e.Key, e.Value, e.Revision = key, value, l.State.Revision+1
	}
	return e
}

// inForce returns the version of a key that Conf has. Its value is empty if there is none.
func (l *Layer) inForce(key string) control.Entry {
	if m, ok := l.misfits[key]; ok {
		return m.kept
	}
	return l.stored(key)
}

// Names returns the sorted names that the store has of a kind.
func (l *Layer) Names(kind Kind) []string {
	return slices.DeleteFunc(l.candidates(kind), func(name string) bool { return l.stored(kind.key(name)).Value == "" })
}

// candidates returns the sorted names of a kind that may be stored or in force.
func (l *Layer) candidates(kind Kind) []string {
	keys := slices.AppendSeq(slices.Collect(maps.Keys(l.misfits)), maps.Keys(l.planned))
	for e := range l.State.Entries(kind.key("")) {
		keys = append(keys, e.Key)
	}
	names := []string{}
	for _, key := range keys {
		if k, name := split(key); k == kind {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// text returns the clear text in force for a key, or nil.
func (l *Layer) text(key string) []byte {
	text, _ := l.keys.open(key, l.inForce(key).Value) // it was opened when it came into force
	return text
}

// texts holds clear texts by key or by name. A nil text removes its entry.
type texts map[string][]byte

// with returns Conf with other texts for some keys.
func (l *Layer) with(changed texts) (conf *config.Config, err error) {
	byKind := map[Kind]texts{}
	for key, text := range changed {
		kind, name := split(key)
		if !kind.configures() {
			return nil, fault(key, "this kind of entry is not part of the configuration")
		}
		if byKind[kind] == nil {
			byKind[kind] = texts{}
		}
		byKind[kind][name] = text
	}
	conf = new(*l.Conf)
	for _, spec := range kinds {
		if own := byKind[spec.prefix]; own != nil {
			if conf, err = spec.apply(l, conf, own); err != nil {
				return nil, err
			}
		}
	}
	return conf, nil
}

// all adds the other texts in force of a kind to changed, and returns them all.
func (l *Layer) all(kind Kind, changed texts) []config.Extra {
	for _, name := range l.candidates(kind) {
		if _, ok := changed[name]; !ok {
			changed[name] = l.text(kind.key(name))
		}
	}
	return l.extras(kind, changed)
}

func (l *Layer) extras(kind Kind, byName texts) (extras []config.Extra) {
	for _, name := range slices.SortedFunc(maps.Keys(byName), func(a, b string) int { return l.compare(kind, a, b) }) {
		if text := byName[name]; text != nil {
			extras = append(extras, config.Extra{Name: name, Text: text})
		}
	}
	return extras
}

// compare orders entries by creation, which is the same at every gateway.
func (l *Layer) compare(kind Kind, a, b string) int {
	created := func(name string) uint64 { return cmp.Or(l.State.Get(kind.key(name)).Created, l.State.Revision+1) }
	return cmp.Or(cmp.Compare(created(a), created(b)), cmp.Compare(a, b))
}
