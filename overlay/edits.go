package overlay

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"weir/config"
)

// Create adds a policy or a switch whose text has the given name.
func (d *Draft) Create(kind Kind, name string, text []byte) error {
	if kind == Policy && policyNamed(d.l.Base, name) != nil {
		return fmt.Errorf("%w: the name %s is taken by a policy of the configuration file: change it there, or choose another name", ErrConflict, name)
	}
	if _, err := d.l.Get(kind, name); err == nil {
		return fmt.Errorf("%w: the name %s is taken: PUT /api/v1/%s/%s changes the %s", ErrConflict, name, sections[kind], name, kind)
	}
	d.files[label(kind.key(name))] = "body"
	return d.Put(kind, name, text)
}

// Put creates or replaces a policy or a switch. The text may omit the name.
func (d *Draft) Put(kind Kind, name string, text []byte) error {
	if own := config.ExtraName(text); own != "" && own != name {
		return config.Faults{{File: "body", Line: 1, Col: 1, Path: "name",
			Message: fmt.Sprintf("the name is %q but the path says %q: leave it out, or make them the same", own, name)}}
	}
	if kind == Policy && policyNamed(d.l.Base, name) != nil {
		return fromFile(kind, name)
	}
	d.texts[kind.key(name)] = append([]byte{}, text...) // an empty text is a fault, and nil would delete
	return nil
}

// Delete removes a policy or a switch from the store.
func (d *Draft) Delete(kind Kind, name string) error {
	if key := kind.key(name); d.l.stored(key).Value != "" || d.l.misfit(key) != nil {
		d.texts[key] = nil
		return nil
	}
	_, err := d.l.Get(kind, name)
	return cmp.Or(err, fromFile(kind, name))
}

func fromFile(kind Kind, name string) error {
	return fmt.Errorf("%w: the %s %s comes from the configuration file: change it there", ErrConflict, kind, name)
}

// Prune deletes the stored entries of a kind that the draft does not have.
func (d *Draft) Prune(kind Kind) {
	for _, name := range d.l.Names(kind) {
		if d.texts[kind.key(name)] == nil {
			d.texts[kind.key(name)] = nil
		}
	}
}

// SetBackpressure replaces the keys that a JSON object has.
func (d *Draft) SetBackpressure(body []byte) error {
	if _, err := config.ParseBackpressure(body); err != nil {
		return err
	}
	if err := json.Unmarshal(body, new(struct{})); err != nil {
		return config.Faults{{File: "body", Line: 1, Col: 1, Message: "the body is not a JSON object: " + err.Error()}}
	}
	var keys map[string]json.RawMessage
	text, err := config.Canonical(body)
	if err = cmp.Or(err, json.Unmarshal(text, &keys)); err != nil {
		return fault("body", err.Error())
	}
	for name, value := range keys {
		d.texts[Backpressure.key(name)] = value
	}
	return nil
}

// Draining drains an endpoint, or ends its drain.
type Draining struct {
	Pool    string `json:"pool"`
	Address string `json:"address"`
	Drained *bool  `json:"drained"` // nil means true
}

// Endpoints returns the configured name of an endpoint of a running pool and, if address is that name, its resolved addresses.
type Endpoints func(pool, address string) (name string, resolved []string, err error)

// Drain sets an endpoint's drain. A stored drain can be ended even if its endpoint is gone.
func (d *Draft) Drain(x Draining, find Endpoints) error {
	key := func(address string) string { return Drain.key(x.Pool + "/" + address) }
	has := func(address string) bool {
		text, drafted := d.texts[key(address)]
		return text != nil || !drafted && d.l.stored(key(address)).Value != ""
	}
	name, resolved, err := find(x.Pool, x.Address)
	if err != nil && !has(x.Address) {
		return fmt.Errorf("%w: %w", ErrNotFound, err)
	}
	for _, address := range resolved { // a call for a host name overrules earlier ones for its addresses
		if has(address) {
			d.texts[key(address)] = nil
		}
	}
	d.texts[key(x.Address)] = nil
	if drained := x.Drained == nil || *x.Drained; drained || has(name) {
		d.texts[key(x.Address)] = strconv.AppendBool(nil, drained)
	}
	return nil
}

// Batch is several changes that take effect together.
type Batch struct {
	Note           string                     `json:"note,omitempty"`
	Policies       []File                     `json:"policies,omitzero"`
	Prune          bool                       `json:"prune,omitempty"` // deletes all other stored policies
	DeletePolicies []string                   `json:"delete_policies,omitempty"`
	Switches       map[string]json.RawMessage `json:"switches,omitempty"` // null deletes
	Backpressure   json.RawMessage            `json:"backpressure,omitempty"`
	Drains         []Draining                 `json:"drains,omitempty"`
}

// File is a policy's text, and what messages call it.
type File struct {
	File string `json:"file"`
	Text string `json:"text"`
}

// Apply drafts all of a batch.
func (d *Draft) Apply(b *Batch, find Endpoints) (err error) {
	for _, name := range b.DeletePolicies {
		err = cmp.Or(err, d.Delete(Policy, name))
	}
	if d.putFiles(b.Policies); b.Prune {
		d.Prune(Policy)
	}
	for _, name := range slices.Sorted(maps.Keys(b.Switches)) {
		if text := b.Switches[name]; string(text) == "null" {
			err = cmp.Or(err, d.Delete(Switch, name))
		} else {
			err = cmp.Or(err, d.Put(Switch, name, text))
		}
	}
	if b.Backpressure != nil && string(b.Backpressure) != "null" {
		err = cmp.Or(err, d.SetBackpressure(b.Backpressure))
	}
	for _, x := range b.Drains {
		err = cmp.Or(err, d.Drain(x, find))
	}
	return err
}

// putFiles goes on after a fault, so that one answer has the faults of all files.
func (d *Draft) putFiles(files []File) {
	for i, f := range files {
		file, text := cmp.Or(f.File, fmt.Sprintf("policies[%d]", i)), []byte(f.Text)
		name := config.ExtraName(text)
		key := Policy.key(name)
		if _, twice := d.texts[key]; twice {
			d.faults = append(d.faults, config.Fault{File: file,
				Message: fmt.Sprintf("the policy %s is also in %s: keep one", name, cmp.Or(d.files[label(key)], "delete_policies"))})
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
