package overlay

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
)

// Batch is several changes that take effect together.
type Batch struct {
	Note           string                     `json:"note,omitempty" doc:"The reason for the change."`
	Policies       []File                     `json:"policies,omitzero" doc:"The policies to create or replace."`
	Prune          bool                       `json:"prune,omitempty" doc:"Whether to delete all stored policies that are not in this request. Requires the 'policies' field."`
	DeletePolicies []string                   `json:"delete_policies,omitempty" doc:"The names of the stored policies to delete."`
	Switches       map[string]json.RawMessage `json:"switches,omitempty" doc:"The feature flags to create or replace, by name. A null value deletes the stored flag."`
	Backpressure   json.RawMessage            `json:"backpressure,omitempty" doc:"The backpressure settings to override, with the same keys as in the configuration file."`
	Drains         []Draining                 `json:"drains,omitempty" doc:"The endpoints to drain or return to service."`
}

// File is a policy's text, and what messages call it.
type File struct {
	File string `json:"file" doc:"The file name to use in error messages."`
	Text string `json:"text" doc:"The policy definition, in YAML or JSON."`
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
