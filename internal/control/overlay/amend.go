package overlay

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"weir/internal/config"
	"weir/internal/control/seal"
)

// PolicyChange sets some keys of a stored policy. Those that it leaves out stay as they were written.
type PolicyChange struct {
	Limit  *config.Units `json:"limit,omitempty" doc:"The new limit, in units or as a size such as 10GiB. Omit it to keep the current limit."`
	Burst  *config.Units `json:"burst,omitempty" doc:"The new burst size, in units or as a size. Omit it to keep the current size."`
	Exempt string        `json:"exempt,omitempty" doc:"A CEL condition for requests to exempt. It is added as the policy's first override, with no limit."`

	Set map[string]any `json:"set,omitempty" doc:"New values for any of the policy's keys, as in the configuration file. Null removes a key, so that its default or the parent's value applies."`
}

// SwitchChange sets some keys of a switch. Those that it leaves out stay as they are.
type SwitchChange struct {
	State string `json:"state,omitempty" doc:"The new state: on or off. Omit it to keep the current state."`
	Share string `json:"share,omitempty" doc:"The percentage of clients to enable the flag for, such as 25%. Omit it to keep the current percentage."`
}

// AmendPolicy drafts a change of a stored policy.
func (d *Draft) AmendPolicy(name string, change PolicyChange) error {
	return d.amend(Policy, name, func(keys map[string]any) {
		for key, value := range change.Set {
			keys[key] = value
			if value == nil {
				delete(keys, key)
			}
		}
		if change.Limit != nil {
			keys["limit"] = *change.Limit
		}
		if change.Burst != nil {
			keys["burst"] = *change.Burst
		}
		if change.Exempt != "" {
			keys["overrides"] = withExemption(keys["overrides"], change.Exempt)
		}
	})
}

// withExemption puts an exemption before a policy's overrides, because the first match wins. It replaces a limit of the same condition.
func withExemption(overrides any, when string) []any {
	others, _ := overrides.([]any)
	others = slices.DeleteFunc(others, func(o any) bool {
		keys, _ := o.(map[string]any)
		return keys["when"] == when && keys["limit"] != nil
	})
	return slices.Insert(others, 0, any(map[string]any{"when": when, "limit": "unlimited"}))
}

// AmendSwitch drafts a change of a switch. One of the file is copied to the store.
func (d *Draft) AmendSwitch(name string, change SwitchChange) error {
	return d.amend(Switch, name, func(keys map[string]any) {
		if change.State != "" {
			keys["state"] = change.State
		}
		if change.Share != "" {
			keys["share"] = change.Share
		}
	})
}

// amend drafts an item with the keys that it has, after edit has changed them.
func (d *Draft) amend(kind Kind, name string, edit func(keys map[string]any)) error {
	item, err := d.l.Get(kind, name)
	if err != nil {
		return err
	}
	if item.Misfit != nil {
		return fmt.Errorf("%w: this gateway rejects the stored %s %s: replace it with PUT %s/%s", ErrConflict, kind, name, kind.url(), name)
	}
	key := kind.key(name)
	keys := d.l.written(key)
	if item.stored == "" {
		if err := copyKeys(keys, item.View); err != nil {
			return err
		}
	}
	edit(keys)
	text, err := json.Marshal(keys)
	if err != nil {
		return err
	}
	d.secret[key] = seal.Sealed(item.stored)
	return d.Put(kind, name, text)
}

// copyKeys adds the keys of an item of the file to keys, except the empty ones.
func copyKeys(keys map[string]any, view any) error {
	text, err := json.Marshal(view)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(text, &keys); err != nil {
		return err
	}
	maps.DeleteFunc(keys, func(name string, value any) bool { return name == "name" || value == "" })
	return nil
}
