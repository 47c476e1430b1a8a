package policy

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"weir/internal/base/mono"
	"weir/shaping/predict"
)

// ErrUnknown says that a key has no bucket.
var ErrUnknown = errors.New("unknown key: the key has no usage, or its buckets have already refilled")

// Usage is what a key has spent.
type Usage struct {
	Key      string        `json:"key" doc:"The key, with secret values hashed."`
	Policies []PolicyUsage `json:"policies" doc:"The key's usage under each policy. The figures cover the whole fleet unless the policy's scope is local."`

	Hint        string   `json:"hint,omitempty" doc:"How to ask for buckets that a search by one dimension can miss."`
	Unreachable []string `json:"unreachable,omitempty" doc:"The gateways that did not respond and are not included in the results."`
}

// PolicyUsage is what a key has spent of one policy. Allowed and Refused are decisions since the key's bucket was made; rates are
// null until the key has been watched for a second. Unless the scope is local, all figures are the fleet's.
type PolicyUsage struct {
	Policy       string      `json:"policy" doc:"The policy's name."`
	Key          string      `json:"key,omitempty" doc:"The bucket's key, with secret values hashed. Present only if it was found by one dimension. The figures then cover all gateways in nodes, and remaining is the lowest among them."`
	Level        int         `json:"level" doc:"The policy's depth in its hierarchy. 0 means it has no parent."`
	Mode         string      `json:"mode" doc:"The policy's mode: enforce, shadow or off."`
	Algorithm    string      `json:"algorithm" doc:"The policy's algorithm, such as token_bucket or quota."`
	Scope        string      `json:"scope" doc:"The policy's scope: local, cluster or strict."`
	Limit        int64       `json:"limit" doc:"The limit that applies, in units. -1 means unlimited."`
	Window       string      `json:"window,omitempty" doc:"The period that the limit applies to, if the policy has one."`
	Burst        int64       `json:"burst" doc:"The burst size, in units. -1 means unlimited."`
	Remaining    int64       `json:"remaining" doc:"The units remaining. -1 means unlimited."`
	ResetAfterMS int64       `json:"reset_after_ms" doc:"Milliseconds until the limit fully resets. -1 means it resets when in-flight requests finish, and -2 means it never resets."`
	Allowed      uint32      `json:"allowed" doc:"The number of requests allowed since the key's bucket was created."`
	Refused      uint32      `json:"refused" doc:"The number of requests over the limit since the key's bucket was created."`
	Rate1s       *Rates      `json:"rate_1s" doc:"The request rates over the last second. Null until the key has been tracked for a second."`
	Rate1m       *Rates      `json:"rate_1m" doc:"The request rates over the last minute. Null until the key has been tracked for a second."`
	Nodes        []NodeUsage `json:"nodes" doc:"The request counts for each gateway."`
}

// Rates are decisions per second.
type Rates struct {
	Allowed float64 `json:"allowed" doc:"The number of allowed requests per second."`
	Refused float64 `json:"refused" doc:"The number of over-limit requests per second."`
}

// NodeUsage is one gateway's part.
type NodeUsage struct {
	Node    string `json:"node" doc:"The gateway's name."`
	Allowed uint32 `json:"allowed" doc:"The number of requests that this gateway allowed."`
	Refused uint32 `json:"refused" doc:"The number of requests that were over the limit on this gateway."`
}

// NodeSummary is what policies have decided at this gateway, and who was busiest.
type NodeSummary struct {
	Node     string          `json:"node" doc:"The gateway's name."`
	Memory   int64           `json:"memory_bytes" doc:"The memory used to track keys, in bytes."`
	MaxBytes int64           `json:"memory_max_bytes" doc:"The maximum memory available to track keys, in bytes."`
	Policies []PolicySummary `json:"policies" doc:"The totals for each policy."`
	Busiest  []BusyKey       `json:"busiest" doc:"Up to 20 of the busiest keys on this gateway."`

	Unreachable []string `json:"unreachable,omitempty" doc:"The gateways that did not respond and are not included in the rates."` // set by the caller
}

// PolicySummary is what one policy has decided.
type PolicySummary struct {
	Policy   string  `json:"policy" doc:"The policy's name."`
	Mode     string  `json:"mode" doc:"The policy's mode: enforce, shadow or off."`
	Keys     int64   `json:"keys" doc:"The number of buckets in memory, including idle ones."`
	Allowed  uint64  `json:"allowed" doc:"The number of requests that this gateway allowed."`
	Refused  uint64  `json:"refused" doc:"The number of requests that were over the limit on this gateway."`
	Overflow uint64  `json:"overflow" doc:"The number of requests charged to a shared overflow bucket because there was no memory for their key."`
	Factor   float64 `json:"factor,omitempty" doc:"The current multiplier for the limit. Present only for adaptive policies."`
	Rate1m   *Rates  `json:"rate_1m,omitempty" doc:"The request rates over the last minute."` // set by the caller

	Forecast predict.View `json:"forecast,omitzero" doc:"The prediction for an adaptive rate limit. Omitted if prediction is off."`
}

// BusyKey is a key and roughly how many requests it made. Its Usage has exact figures.
type BusyKey struct {
	Key      string  `json:"key" doc:"The key, with secret values hashed."`
	Requests uint64  `json:"requests_estimated" doc:"The estimated number of requests made with this key."`
	Rate     float64 `json:"rate_estimated" doc:"The estimated requests per second, as a moving average. Keys are sorted by this rate."`
}

// KeyPart is what one gateway knows of a bucket.
type KeyPart struct {
	Allowed, Refused uint32
	Rate1s, Rate1m   *Rates
	Spent            int64 // units that the bucket lacks
	Own              bool  // Spent has only this gateway's spending, not the fleet's
	Reset            time.Duration

	// Older releases send neither of these.
	HasLeft bool  // whether the bucket is local
	Left    int64 // its remaining units
}

// UsageAmong returns what a key has spent, or ErrUnknown, and watches the key from now on. A key is the name used in a check, the
// values of a policy's dimensions joined by colons, or a name that any gateway has shown. DIMENSION:VALUE also finds the
// buckets with that value.
func (s *Set) UsageAmong(peers Peers, key string) (*Usage, error) {
	lookup := keyLookup{set: s}
	if slices.ContainsFunc(s.policies, func(p *policy) bool { return p.Scope != "local" }) {
		lookup.peers = peers
	}
	name, refs := lookup.find(key, false)
	u := &Usage{Key: name}
	shared := lookup.readEverywhere(slices.DeleteFunc(slices.Clone(refs), func(ref KeyRef) bool { return ref.Node != "" }))
	for _, ref := range refs {
		if ref.Node != "" {
			u.Policies = append(u.Policies, s.addUp(ref, map[string]KeyPart{s.conf.Node.Name: s.read(ref, mono.Now())}))
			continue
		}
		u.Policies = append(u.Policies, s.addUp(ref, shared[0]))
		shared = shared[1:]
	}
	slices.SortStableFunc(u.Policies, func(a, b PolicyUsage) int { return a.Level - b.Level })

	lookup.peers = peers
	lookup.addMatches(u, key, refs)
	switch {
	case len(u.Policies) == 0 && u.Hint != "":
		return nil, fmt.Errorf("%w; %s", lookup.unknown(), u.Hint)
	case len(u.Policies) == 0:
		return nil, lookup.unknown()
	}
	u.Unreachable = lookup.unreachable
	return u, nil
}

// readEverywhere returns each bucket's parts, by gateway.
func (l *keyLookup) readEverywhere(refs []KeyRef) (all []map[string]KeyPart) {
	if len(refs) == 0 {
		return nil
	}
	replies := l.askPeers(KeyCall{Read: refs})
	for i, ref := range refs {
		parts := map[string]KeyPart{l.set.conf.Node.Name: l.set.read(ref, mono.Now())}
		for _, reply := range replies {
			if i < len(reply.Parts) {
				parts[reply.Node] = reply.Parts[i]
			}
		}
		all = append(all, parts)
	}
	return all
}

// unknown returns ErrUnknown, with the gateways that might know better.
func (l *keyLookup) unknown() error {
	if len(l.unreachable) == 0 {
		return ErrUnknown
	}
	return fmt.Errorf("%w; no response from %s", ErrUnknown, strings.Join(l.unreachable, ", "))
}

// read returns this gateway's part of a bucket, and watches it from now on.
func (s *Set) read(ref KeyRef, now mono.Time) (part KeyPart) {
	v, k := s.resolve(ref)
	if v == nil {
		return part
	}
	var ok bool
	if part.Allowed, part.Refused, ok = v.limiter.Counts(k); !ok {
		return part
	}
	b := s.registry.callers.Follow(ref.Name, v.tracked(), k, now)
	part.Rate1s, part.Rate1m = (*Rates)(b.LastSecond()), (*Rates)(b.LastMinute())
	if v.sharesRate() {
		d := v.peek(k, 0, now)
		part.Spent, part.Reset = v.limiter.BurstUnder(v.tier)-d.Left, d.Reset
		part.Own = v.limiter.Cold(k)
	} else if ref.Node != "" {
		d := v.peek(k, 0, now)
		part.Left, part.Reset = v.shown(d.Left), d.Reset
		part.HasLeft = true
	}
	return part
}

// sharesRate reports whether gateways share v by gossip. No single one of them may know what is left then.
func (v *variant) sharesRate() bool {
	return v.strict == nil && v.limiter.Shared() && !v.limiter.HasOwners() && !v.policy.Counts() && !v.uncounted
}

// addUp describes a bucket from the parts of the gateways, by name.
func (s *Set) addUp(ref KeyRef, parts map[string]KeyPart) PolicyUsage {
	v, k := s.resolve(ref)
	p := v.policy
	if p.modes != nil {
		keys := resolver{set: s}
		v = v.inMode(keys.applying(v.listed, ref.Name, k, ref.Caller).shadow)
	}
	u := PolicyUsage{Policy: p.Name, Level: p.Depth, Mode: v.mode(), Algorithm: p.Algorithm, Scope: p.Scope,
		Limit: v.Limit, Window: p.window, Burst: v.Burst}
	var own, told int64 // spent: the sum of what gateways keep to themselves, and the most that one has heard of
	var reset time.Duration
	for _, node := range slices.Sorted(maps.Keys(parts)) {
		part := parts[node]
		u.Nodes = append(u.Nodes, NodeUsage{Node: node, Allowed: part.Allowed, Refused: part.Refused})
		u.Allowed, u.Refused = addCapped(u.Allowed, part.Allowed), addCapped(u.Refused, part.Refused)
		u.Rate1s, u.Rate1m = addRates(u.Rate1s, part.Rate1s), addRates(u.Rate1m, part.Rate1m)
		reset = max(reset, part.Reset)
		if part.Own {
			own += part.Spent
		} else {
			told = max(told, part.Spent)
		}
	}
	if v.sharesRate() {
		u.Remaining, u.ResetAfterMS = max(0, v.limiter.BurstUnder(v.tier)-own-told), Millis(reset)
	} else {
		d := s.peek(use{v: v, key: k}, 0, mono.Now())
		u.Remaining, u.ResetAfterMS = d.Left, Millis(d.Reset)
	}
	u.Remaining = v.shown(u.Remaining)
	return u
}

func addCapped(a, b uint32) uint32 { return a + min(b, math.MaxUint32-a) }

// addRates returns nil only if both are.
func addRates(a, b *Rates) *Rates {
	if a == nil || b == nil {
		return cmp.Or(a, b)
	}
	return &Rates{Allowed: a.Allowed + b.Allowed, Refused: a.Refused + b.Refused}
}

// Summary returns what the policies have decided at this gateway, and the busiest keys.
func (s *Set) Summary() NodeSummary {
	sum := NodeSummary{Node: s.conf.Node.Name, Policies: []PolicySummary{}, Busiest: []BusyKey{}}
	sum.Memory, sum.MaxBytes = s.Memory()
	for i, st := range s.Stats() {
		sum.Policies = append(sum.Policies, PolicySummary{Policy: st.Name, Mode: s.policies[i].Mode, Keys: st.Keys,
			Allowed: st.Allowed - st.Refunded, Refused: st.Refused, Overflow: st.Overflow, Factor: st.Factor,
			Forecast: s.registry.forecast(s.policies[i])})
	}
	for _, c := range s.registry.callers.Top(20) {
		sum.Busiest = append(sum.Busiest, BusyKey{c.Name, c.Requests, math.Round(c.Rate*100) / 100})
	}
	return sum
}
