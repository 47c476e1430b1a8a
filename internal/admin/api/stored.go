package api

import (
	"encoding/json"
	"errors"
	"fmt"

	"weir/gateway/pace"
	"weir/gateway/policy"
	"weir/gateway/pool"
	"weir/gateway/pool/load"
	"weir/gateway/request/switches"
	"weir/internal/config"
	"weir/internal/control/overlay"
)

// Origin says where a policy or a switch comes from.
type Origin struct {
	Source   string          `json:"source" doc:"Where the definition comes from: file or api."`
	Durable  bool            `json:"durable" doc:"Whether the definition survives a restart."`
	Misfit   *overlay.Misfit `json:"misfit,omitempty" doc:"Details of the stored entry, if this gateway rejected it."`
	Warnings config.Faults   `json:"warnings,omitempty" doc:"Validation warnings for the definition."`
}

// Policy is a policy's effective keys, with its origin and its state. The server sends Keys, and a client gets the common
// ones in PolicyKeys.
type Policy struct {
	Keys any `json:"-"`
	PolicyKeys
	Origin
	Excess *Excess `json:"excess,omitempty" doc:"How far the fleet can exceed the limit. Present only for shared policies."`

	DerivedBursts map[string]any `json:"derived_bursts,omitempty" doc:"The bursts that follow their limits, by the override's condition, or by an empty key for the policy's own. Send it back with the policy. A policy of the file lists only its own burst."`

	Adaptive *policy.Adaptation `json:"adaptive,omitempty" doc:"The current limit at this gateway. Present only for adaptive policies."`
}

// PolicyKeys are the common keys of a policy. A rejected entry has the keys that were stored, which may be few.
type PolicyKeys struct {
	Name       string   `json:"name,omitempty" doc:"The policy's name."`
	Algorithm  string   `json:"algorithm,omitempty" doc:"The policy's algorithm, such as token_bucket or quota."`
	Limit      any      `json:"limit,omitempty" doc:"The limit, in units or as a percentage of the parent's limit."`
	Burst      any      `json:"burst,omitempty" doc:"The burst size, in units or as a percentage of the parent's burst size."`
	Window     string   `json:"window,omitempty" doc:"The period that the limit applies to, if the policy has one."`
	Scope      string   `json:"scope,omitempty" doc:"The policy's scope: local, cluster or strict."`
	Mode       string   `json:"mode,omitempty" doc:"The policy's mode: enforce, shadow or off."`
	Settle     string   `json:"settle,omitempty" doc:"The CEL expression that calculates a request's actual cost from its response."`
	Dimensions []string `json:"dimensions,omitempty" doc:"The dimensions whose values make up the policy's keys."`
	Distinct   string   `json:"distinct,omitempty" doc:"The dimension whose different values the policy counts, if any."`
	ResetWhen  string   `json:"reset_when,omitempty" doc:"The CEL condition under which a response resets the key's usage."`
	Penalty    any      `json:"penalty,omitempty" doc:"How long a key is refused after it has exceeded the limit."`
}

// Excess is how far a shared policy admits more than its limit, in units.
type Excess struct {
	Bound float64 `json:"bound" doc:"The maximum number of units by which the fleet can exceed the limit while all gateways are connected."`
	Seen  float64 `json:"seen" doc:"The largest number of units over the limit that this gateway has observed."`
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
	Name     string   `json:"name,omitempty" doc:"The feature flag's name."`
	Setting  string   `json:"state,omitempty" doc:"The configured state: on or off."`
	Share    any      `json:"share,omitempty" doc:"The share of clients that the flag is enabled for."`
	By       string   `json:"by,omitempty" doc:"The dimension that identifies a client for a partial rollout."`
	Routes   []string `json:"routes,omitempty" doc:"The routes that the flag applies to. If empty, it applies to all routes."`
	OffAbove any      `json:"off_above,omitempty" doc:"The load at which the flag turns off automatically, from 0.01 to 1, or 'never'."`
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
	Enabled bool             `json:"enabled" doc:"Whether backpressure is enabled."`
	ByAPI   []string         `json:"by_api" doc:"The configuration keys that were set through the API."`
	Durable bool             `json:"durable" doc:"Whether these settings survive a restart."`
	Misfit  *overlay.Misfit  `json:"misfit,omitempty" doc:"Details of the stored entry, if this gateway rejected it."`
	Load    load.View        `json:"load" doc:"The gateway's current load."`
	Queues  []pool.QueueView `json:"queues" doc:"The concurrency limit and queue of each pool."`
	Shaping []pace.View      `json:"shaping,omitempty" doc:"The state of each bandwidth rule, with one item per direction."`

	Auto     map[string]string `json:"x-auto,omitempty" doc:"The paths of the keys that are auto, each with a description of what applies. Those keys show nominal values. Send this field back with them to keep them auto."`
	Warnings []string          `json:"warnings,omitempty" doc:"Warnings about the request or its result."`
}

func (b *Backpressure) warnings() *[]string { return &b.Warnings }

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
