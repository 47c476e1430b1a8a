package overlay

import (
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"

	"weir/config"
	"weir/control/seal"
)

// An edit's error wraps one of these, or is [config.Faults].
var (
	ErrNotFound     = errors.New("not found")
	ErrConflict     = errors.New("conflict")
	ErrPrecondition = errors.New("If-Match does not match")
)

const maxPolicies = 10_000

// Draft collects the edits of one commit.
type Draft struct {
	l      *Layer
	texts  texts
	files  map[string]string // what faults call a text, by its label
	secret map[string]bool   // keys that must be sealed whatever the file says
	faults config.Faults     // of the files that were left out
}

// Plan is a validated commit.
type Plan struct {
	Values map[string]string // for a [control.Edit]; empty if nothing changes
	Next   *Layer            // only for showing and trying the outcome
	Result
}

// Result is the API's answer to a commit of several changes.
type Result struct {
	ID      uint64       `json:"id"` // 0: nothing was committed
	Durable bool         `json:"durable"`
	Log     string       `json:"log"`
	Store   string       `json:"store"`
	Items   []Item       `json:"items"`
	Diff    []Difference `json:"diff"`

	Warnings config.Faults `json:"warnings,omitempty"` // about the items
}

// Item says what a commit does to one entry.
type Item struct {
	Kind   Kind   `json:"kind"`
	Name   string `json:"name"`
	Result string `json:"result"` // created, changed, unchanged or deleted
}

// Plan validates what edit drafts against l. It changes nothing.
func (l *Layer) Plan(edit func(*Draft) error) (*Plan, error) {
	d := &Draft{l, texts{}, map[string]string{}, map[string]bool{}, nil}
	if err := edit(d); err != nil {
		return nil, err
	}
	p, err := d.plan()
	faults, _ := errors.AsType[config.Faults](err)
	for i, f := range faults {
		if file := d.files[f.File]; file != "" {
			faults[i].File = file
		}
	}
	if d.faults != nil {
		return nil, append(d.faults, faults...)
	}
	return p, err
}

func (d *Draft) plan() (p *Plan, err error) {
	l := d.l
	if err := d.checkOrphans(); err != nil {
		return nil, err
	}
	p = &Plan{map[string]string{}, l.clone(), Result{Log: l.State.Log, Store: l.Base.Control.Backend(), Items: []Item{}, Diff: []Difference{}}}
	if p.Next.Conf, err = l.with(d.texts); err != nil {
		return nil, err
	}
	if n := len(p.Next.Conf.Policies); n > len(l.Conf.Policies) && n-len(l.Base.Policies) > maxPolicies {
		return nil, fmt.Errorf("%w: the API allows at most %d policies: put more in the file", ErrConflict, maxPolicies)
	}
	p.Next.planned = p.Values
	for _, key := range slices.Sorted(maps.Keys(d.texts)) {
		value, err := d.value(key)
		if err != nil {
			return nil, fault(key, err.Error())
		}
		kind, name := split(key)
		old, item := l.stored(key).Value, Item{kind, name, "changed"}
		switch {
		case old == value:
			item.Result = "unchanged"
		case old == "":
			item.Result = "created"
		case value == "":
			item.Result = "deleted"
		case kind == Policy && l.misfit(key) == nil && seal.Sealed(old) == seal.Sealed(value) && samePolicy(l.Conf, p.Next.Conf, name):
			item.Result, value = "unchanged", old
		}
		delete(p.Next.misfits, key)
		if p.Items = append(p.Items, item); value != old {
			p.Values[key], p.Diff = value, append(p.Diff, l.diff(key, old, value)...)
		}
	}
	for i := range p.Next.Conf.Policies {
		policy := &p.Next.Conf.Policies[i]
		if warning, ok := policy.Warning(); ok && d.texts[Policy.key(policy.Name)] != nil {
			p.Warnings = append(p.Warnings, warning)
		}
	}
	return p, nil
}

// Touched returns the planned configuration with only the changed policies, their descendants, and the ancestors of both.
func (p *Plan) Touched() *config.Config {
	all, names := p.Next.Conf.Policies, map[string]bool{}
	for key := range p.Values {
		if kind, name := split(key); kind == Policy {
			names[name] = true
		}
	}
	for _, down := range []bool{true, false} {
		for before := 0; before < len(names); {
			before = len(names)
			for i := range all {
				switch q := &all[i]; {
				case q.Parent == "":
				case down && names[q.Parent]:
					names[q.Name] = true
				case !down && names[q.Name]:
					names[q.Parent] = true
				}
			}
		}
	}
	conf := *p.Next.Conf
	conf.Policies = nil
	for i := range all {
		if names[all[i].Name] {
			conf.Policies = append(conf.Policies, all[i])
		}
	}
	return &conf
}

// value returns a valid text as the store keeps it.
func (d *Draft) value(key string) (string, error) {
	text := d.texts[key]
	if kind, _ := split(key); text == nil || kind == Drain {
		return string(text), nil
	} else if kind != Backpressure {
		var err error
		if text, err = config.Canonical(text); err != nil {
			return "", err
		}
	}
	if d.secret[key] || d.l.Base.HoldsSecret(text) {
		return d.l.keys.sealing.Seal(key, string(text))
	}
	return string(text), nil
}

// samePolicy reports whether a policy is only spelled differently. A child's spelling matters: it inherits the keys that it omits.
func samePolicy(a, b *config.Config, name string) bool {
	p, q := policyNamed(a, name), policyNamed(b, name)
	if p == nil || q == nil || p.Parent != "" {
		return false
	}
	was, _ := p.Warning()
	is, _ := q.Warning() // spelling out scope: local ends a warning
	return was == is && reflect.DeepEqual(p.View(), q.View())
}

// checkOrphans refuses to delete the parent of a stored policy, even if that policy is a misfit here.
func (d *Draft) checkOrphans() error {
	deleted := map[string]bool{}
	for key, text := range d.texts {
		if kind, name := split(key); kind == Policy && text == nil && policyNamed(d.l.Base, name) == nil {
			deleted[name] = true
		}
	}
	var children [][2]string
	for i := range d.l.Conf.Policies {
		if p := &d.l.Conf.Policies[i]; deleted[p.Parent] {
			children = append(children, [2]string{p.Name, p.Parent})
		}
	}
	for key := range d.l.misfits {
		if kind, name := split(key); kind == Policy && len(deleted) > 0 {
			if parent, _ := d.l.written(key)["parent"].(string); deleted[parent] {
				children = append(children, [2]string{name, parent})
			}
		}
	}
	for _, c := range children {
		if _, edited := d.texts[Policy.key(c[0])]; !edited {
			return fmt.Errorf("%w: the policy %s is the parent of %s: delete that first", ErrConflict, c[1], c[0])
		}
	}
	return nil
}
