// Package overlay gives the control store's keys their meaning. It lays a [control.State] over a gateway's configuration file, turns
// API calls into validated edits, and describes the history.
//
//	policy/NAME, switch/NAME   the keys that were written, as canonical JSON without the name
//	backpressure/KEY           one key of that section, as canonical JSON
//	drain/POOL/ADDRESS         true; false exempts one address of a drained host name
//
// Other keys are ignored. A value that may hold a secret is sealed.
//
// Gateways may have different files, so a value that was valid where it was written can be a [Misfit] elsewhere. A misfit affects
// only its own key, which keeps the last version that fits.
package overlay

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"weir/config"
	"weir/control"
)

// Kind is the part of a key before the first slash.
type Kind string

// The kinds of entries.
const (
	Backpressure Kind = "backpressure"
	Drain        Kind = "drain"
	Policy       Kind = "policy"
	Switch       Kind = "switch"
)

// sections names each kind in paths.
var sections = map[Kind]string{Backpressure: "backpressure", Drain: "pools", Policy: "policies", Switch: "switches"}

func (k Kind) key(name string) string { return string(k) + "/" + name }

func split(key string) (Kind, string) {
	kind, name, _ := strings.Cut(key, "/")
	return Kind(kind), name
}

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
	byKind := map[Kind]texts{Backpressure: {}, Drain: {}, Policy: {}, Switch: {}}
	for key, text := range changed {
		kind, name := split(key)
		byKind[kind][name] = text
	}
	conf = new(*l.Conf)
	if own := byKind[Drain]; len(own) > 0 {
		conf.Drains = drains(l.all(Drain, own))
	}
	if own := byKind[Backpressure]; len(own) > 0 {
		conf.Backpressure, conf.Pools = l.Base.Backpressure, l.Base.Pools
		conf, err = withBackpressure(conf, l.all(Backpressure, own))
	}
	if own := byKind[Switch]; len(own) > 0 && err == nil {
		conf.Switches = l.Base.Switches
		conf, err = conf.WithSwitches(l.all(Switch, own))
	}
	if own := byKind[Policy]; len(own) > 0 && err == nil {
		conf, err = l.withPolicies(conf, own)
	}
	return conf, err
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

// withPolicies decodes and checks only the changed policies and their descendants.
func (l *Layer) withPolicies(conf *config.Config, changed texts) (_ *config.Config, err error) {
	has := func(name string) bool {
		_, ok := changed[name]
		return ok
	}
	first := len(l.Base.Policies)
	for before := 0; before < len(changed); {
		before = len(changed)
		for i := first; i < len(conf.Policies); i++ {
			if p := &conf.Policies[i]; p.Parent != "" && has(p.Parent) && !has(p.Name) {
				changed[p.Name] = l.text(Policy.key(p.Name))
			}
		}
	}
	extras := l.extras(Policy, changed)
	if conf, err = conf.With(extras, slices.Collect(maps.Keys(changed))...); err != nil {
		return nil, err
	}
	all := conf.Policies[first:]
	for i := len(all) - len(extras); i < len(all); i++ { // move each appended policy to its place
		p := all[i]
		at, _ := slices.BinarySearchFunc(all[:i], p.Name, func(q config.Policy, name string) int { return l.compare(Policy, q.Name, name) })
		copy(all[at+1:], all[at:i])
		all[at] = p
	}
	return conf, nil
}

func withBackpressure(conf *config.Config, keys []config.Extra) (*config.Config, error) {
	if len(keys) == 0 {
		return conf, nil
	}
	section := map[string]json.RawMessage{}
	for _, x := range keys {
		section[x.Name] = x.Text
	}
	text, err := json.Marshal(section)
	if err != nil {
		return nil, err
	}
	return conf.WithBackpressure(text)
}

func drains(entries []config.Extra) map[string]map[string]bool {
	byPool := map[string]map[string]bool{}
	for _, x := range entries {
		pool, address, _ := strings.Cut(x.Name, "/")
		if byPool[pool] == nil {
			byPool[pool] = map[string]bool{}
		}
		byPool[pool][address] = string(x.Text) == "true"
	}
	return byPool
}
