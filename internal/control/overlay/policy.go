package overlay

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"

	"weir/internal/config"
)

// Policy is the kind of policy/NAME: the keys that were written, as canonical JSON without the name.
const Policy Kind = "policy"

const (
	maxPolicies   = 10_000
	maxFileFaults = 1000 // of one batch
)

var policyKind = kindSpec{
	prefix:     Policy,
	section:    "policies",
	apply:      applyPolicies,
	asWritten:  policyAsWritten,
	complete:   completePolicy,
	encode:     config.Canonical,
	list:       listPolicies,
	nameAt:     func(conf *config.Config, rest string) string { return itemAt(conf.Policies, rest).Name },
	reserved:   func(file *config.Config, name string) bool { return policyNamed(file, name) != nil },
	checkDraft: checkOrphans,
	checkPlan:  checkPolicies,
	equivalent: samePolicy,
}

// applyPolicies decodes and checks only the changed policies and their descendants.
func applyPolicies(l *Layer, conf *config.Config, changed texts) (_ *config.Config, err error) {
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

// completePolicy drops the field adaptive, which older clients read and send back.
func completePolicy(_ *Layer, _ string, text []byte) []byte {
	var keys map[string]json.RawMessage
	if canonical, err := config.Canonical(text); err != nil || json.Unmarshal(canonical, &keys) != nil {
		return nil // Applying the text reports its errors.
	}
	if !bytes.Contains(keys["adaptive"], []byte(`"factor"`)) {
		return nil
	}
	delete(keys, "adaptive")
	return compact(keys)
}

func isSet(value json.RawMessage) bool {
	return !slices.Contains([]string{"", "null", `""`}, string(value))
}

// compact encodes keys that were decoded from JSON, in the form of [config.Canonical].
func compact(keys map[string]json.RawMessage) []byte {
	var out bytes.Buffer
	e := json.NewEncoder(&out)
	e.SetEscapeHTML(false)
	_ = e.Encode(keys) // The values are valid.
	return bytes.TrimSpace(out.Bytes())
}

func listPolicies(conf *config.Config, wanted func(name string) bool) (all []Resource) {
	for i := range conf.Policies {
		if p := &conf.Policies[i]; wanted(p.Name) {
			all = append(all, Resource{
				Name: p.Name, View: p.View(), FromAPI: p.FromAPI(),
				inherits: p.Parent != "", omitsBurst: p.OmitsBurst(),
			})
		}
	}
	return all
}

func policyNamed(conf *config.Config, name string) *config.Policy {
	for i := range conf.Policies {
		if conf.Policies[i].Name == name {
			return &conf.Policies[i]
		}
	}
	return nil
}

// checkOrphans refuses to delete the parent of a stored policy, even if that policy is a misfit here.
func checkOrphans(d *Draft) error {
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
			return fmt.Errorf("%w: the policy %s is the parent of %s: delete the child policy first", ErrConflict, c[1], c[0])
		}
	}
	return nil
}

// checkPolicies enforces maxPolicies, and adds the warnings about the drafted policies to p.
func checkPolicies(d *Draft, p *Plan) error {
	planned := p.Next.Conf.Policies
	if n := len(planned); n > len(d.l.Conf.Policies) && n-len(d.l.Base.Policies) > maxPolicies {
		return fmt.Errorf("%w: the API allows at most %d policies: define additional policies in the configuration file", ErrConflict, maxPolicies)
	}
	for i := range planned {
		policy := &planned[i]
		if warning, ok := policy.Warning(); ok && d.texts[Policy.key(policy.Name)] != nil {
			p.Warnings = append(p.Warnings, warning)
		}
	}
	return nil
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

// putFiles goes on after a fault, so that one answer has the faults of all files.
func (d *Draft) putFiles(files []File) {
	for i, f := range files {
		if len(d.faults) >= maxFileFaults {
			return
		}
		file, text := cmp.Or(f.File, fmt.Sprintf("policies[%d]", i)), []byte(f.Text)
		name := config.ExtraName(text)
		key := Policy.key(name)
		if _, twice := d.texts[key]; twice {
			d.faults = append(d.faults, config.Fault{File: file,
				Message: fmt.Sprintf("the policy %s is also in %s: remove one of the two", name, cmp.Or(d.files[label(key)], "delete_policies"))})
		} else if name == "" {
			_, err := d.l.Conf.With([]config.Extra{{Text: text}})
			faults, _ := errors.AsType[config.Faults](err)
			for _, f := range faults {
				f.File = file
				d.faults = append(d.faults, f)
			}
		} else if err := d.Put(Policy, name, text); err != nil {
			d.faults = append(d.faults, config.Fault{File: file, Message: err.Error()})
		} else {
			d.files[label(key)] = file
		}
	}
}
