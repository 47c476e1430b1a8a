package api

import (
	"encoding/json"
	"errors"
	"fmt"

	"weir/config"
	"weir/gateway/load"
	"weir/gateway/pace"
	"weir/gateway/pool"
	"weir/gateway/switches"
	"weir/overlay"
)

// Origin says where a policy or a switch comes from.
type Origin struct {
	Source   string          `json:"source"` // file or api
	Durable  bool            `json:"durable"`
	Misfit   *overlay.Misfit `json:"misfit,omitempty"`
	Warnings config.Faults   `json:"warnings,omitempty"`
}

// Policy is a policy's effective keys, with its origin and its state. The server sends Keys, and a client gets the common
// ones in PolicyKeys.
type Policy struct {
	Keys any `json:"-"`
	PolicyKeys
	Origin
	Excess *Excess `json:"excess,omitempty"` // only for a shared policy
}

// PolicyKeys are the common keys of a policy. A rejected entry has the keys that were stored, which may be few.
type PolicyKeys struct {
	Name       string   `json:"name,omitempty"`
	Algorithm  string   `json:"algorithm,omitempty"`
	Limit      any      `json:"limit,omitempty"`
	Burst      any      `json:"burst,omitempty"`
	Window     string   `json:"window,omitempty"`
	Scope      string   `json:"scope,omitempty"`
	Mode       string   `json:"mode,omitempty"`
	Settle     string   `json:"settle,omitempty"`
	Dimensions []string `json:"dimensions,omitempty"`
}

// Excess is how far a shared policy admits more than its limit, in units.
type Excess struct {
	Bound float64 `json:"bound"` // the worst case while all gateways are connected
	Seen  float64 `json:"seen"`  // the highest that this gateway knows of
}

func (p Policy) configKeys() any { return p.Keys }

// MarshalJSON sends Keys and the other fields as one object.
func (p Policy) MarshalJSON() ([]byte, error) {
	type plain Policy
	return joinJSON(p, plain(p))
}

// UnmarshalJSON skips a key of the wrong type, which a rejected entry may have.
func (p *Policy) UnmarshalJSON(b []byte) error {
	type plain Policy
	err := json.Unmarshal(b, (*plain)(p))
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok && wrong.Field != "" {
		return nil
	}
	return err
}

// Switch is a feature flag's keys, with its origin and its state for a caller. The server sends Keys, and a client gets
// them in SwitchKeys.
type Switch struct {
	Keys any `json:"-"`
	SwitchKeys
	Origin
	switches.State
}

// SwitchKeys are the keys of a feature flag.
type SwitchKeys struct {
	Name     string   `json:"name,omitempty"`
	Setting  string   `json:"state,omitempty"` // on or off
	Share    any      `json:"share,omitempty"`
	By       string   `json:"by,omitempty"`
	Routes   []string `json:"routes,omitempty"`
	OffAbove any      `json:"off_above,omitempty"`
}

func (s Switch) configKeys() any { return s.Keys }

// MarshalJSON sends Keys and the other fields as one object.
func (s Switch) MarshalJSON() ([]byte, error) {
	type plain Switch
	return joinJSON(s, plain(s))
}

// Backpressure is the effective backpressure section, with the current load.
type Backpressure struct {
	Keys    any              `json:"-"`
	Enabled bool             `json:"enabled"`
	ByAPI   []string         `json:"by_api"` // the keys that the API has set
	Durable bool             `json:"durable"`
	Misfit  *overlay.Misfit  `json:"misfit,omitempty"`
	Load    load.View        `json:"load"`
	Queues  []pool.QueueView `json:"queues"`
	Shaping []pace.View      `json:"shaping,omitempty"`
}

func (b Backpressure) configKeys() any { return b.Keys }

// MarshalJSON sends Keys and the other fields as one object.
func (b Backpressure) MarshalJSON() ([]byte, error) {
	type plain Backpressure
	return joinJSON(b, plain(b))
}

// joinJSON returns one JSON object with the configuration keys of v, followed by the members of fields.
func joinJSON(v hasConfigKeys, fields any) ([]byte, error) {
	var members []byte
	for _, part := range []any{v.configKeys(), fields} {
		text, err := json.Marshal(part)
		if err != nil {
			return nil, err
		}
		if part == nil || string(text) == "{}" {
			continue
		}
		if members != nil {
			members = append(members, ',')
		}
		members = append(members, text[1:len(text)-1]...)
	}
	return fmt.Appendf(nil, "{%s}", members), nil
}
