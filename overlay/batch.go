package overlay

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
)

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
	if err := b.checkSize(); err != nil {
		return err
	}
	for _, name := range b.DeletePolicies {
		if err := d.Delete(Policy, name); err != nil {
			return err
		}
	}
	d.putFiles(b.Policies)
	if b.Prune {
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
