package policy

import (
	"context"
	"errors"
	"math"
	"slices"

	"weir/internal/mono"
	"weir/limiter"
	"weir/predict"
)

// ErrUnknown says that a key has no bucket.
var ErrUnknown = errors.New("unknown key: it has spent nothing here, or its buckets have refilled since")

// Usage is what a key has spent.
type Usage struct {
	Key      string        `json:"key"`
	Policies []PolicyUsage `json:"policies"`
}

// PolicyUsage is what a key has spent of one policy. Allowed and Refused are decisions since the key's bucket was made; rates are
// null until the key has been watched for a second.
type PolicyUsage struct {
	Policy       string      `json:"policy"`
	Level        int         `json:"level"`
	Mode         string      `json:"mode"`
	Algorithm    string      `json:"algorithm"`
	Limit        int64       `json:"limit"`
	Window       string      `json:"window,omitempty"`
	Burst        int64       `json:"burst"`
	Remaining    int64       `json:"remaining"`
	ResetAfterMS int64       `json:"reset_after_ms"` // -1: when other requests end
	Allowed      uint32      `json:"allowed"`
	Refused      uint32      `json:"refused"`
	Rate1s       *Rates      `json:"rate_1s"`
	Rate1m       *Rates      `json:"rate_1m"`
	Nodes        []NodeUsage `json:"nodes"`
}

// NodeUsage is one gateway's part.
type NodeUsage struct {
	Node    string `json:"node"`
	Allowed uint32 `json:"allowed"`
	Refused uint32 `json:"refused"`
}

// NodeSummary is what policies have decided at this gateway, and who was busiest.
type NodeSummary struct {
	Node     string          `json:"node"`
	Memory   int64           `json:"memory_bytes"`
	MaxBytes int64           `json:"memory_max_bytes"`
	Policies []PolicySummary `json:"policies"`
	Busiest  []BusyKey       `json:"busiest"`

	Unreachable []string `json:"unreachable,omitempty"` // gateways that the rates lack; set by the caller
}

// PolicySummary is what one policy has decided.
type PolicySummary struct {
	Policy   string  `json:"policy"`
	Mode     string  `json:"mode"`
	Keys     int64   `json:"keys"` // buckets in memory
	Allowed  uint64  `json:"allowed"`
	Refused  uint64  `json:"refused"`
	Overflow uint64  `json:"overflow"`
	Factor   float64 `json:"factor,omitempty"`  // multiplies an adaptive limit
	Rate1m   *Rates  `json:"rate_1m,omitempty"` // set by the caller

	Forecast predict.View `json:"forecast,omitzero"`
}

// BusyKey is a key and roughly how many requests it made. Its Usage has exact figures.
type BusyKey struct {
	Key      string  `json:"key"`
	Requests uint64  `json:"requests_estimated"`
	Rate     float64 `json:"rate_estimated"` // requests a second, a moving average; keys are ranked by it
}

// Usage returns what a key has spent, or ErrUnknown, and watches the key from now on. A key is the name used in a check, or the values
// of a policy's dimensions joined by colons.
func (s *Set) Usage(key string) (*Usage, error) {
	now := mono.Now()
	name, buckets := s.find(key, now)
	if len(buckets) == 0 {
		return nil, ErrUnknown
	}
	u := &Usage{Key: name}
	for _, b := range buckets {
		allowed, refused, _ := b.v.limiter.Counts(b.key)
		p, d := b.v.policy, s.peek(use{v: b.v, key: b.key}, 0, now)
		u.Policies = append(u.Policies, PolicyUsage{Policy: p.Name, Level: p.Depth, Mode: p.Mode, Algorithm: p.Algorithm,
			Limit: b.v.Limit, Window: p.window, Burst: b.v.Burst, Remaining: d.Left, ResetAfterMS: Millis(d.Reset), Allowed: allowed, Refused: refused,
			Rate1s: b.over(1), Rate1m: b.over(rateSamples - 1), Nodes: []NodeUsage{{s.conf.Node.Name, allowed, refused}}})
	}
	slices.SortStableFunc(u.Policies, func(a, b PolicyUsage) int { return a.Level - b.Level })
	return u, nil
}

// Reset clears what a key has spent, except for its seats. It returns the key's display name and how many buckets it cleared.
func (s *Set) Reset(key string) (name string, n int, err error) {
	now := mono.Now()
	name, buckets := s.find(key, now)
	if len(buckets) == 0 {
		return "", 0, ErrUnknown
	}
	for _, b := range buckets {
		if b.v.limiter.Reset(b.key, now) {
			n++
		}
		switch {
		case b.v.strict == nil || err != nil:
		case s.store == nil || s.store.Forget(context.Background(), b.v.strict, b.key, limiter.Key{}) != nil:
			err = errors.New("the store of strict policies does not answer: its counts were not reset")
		default:
			n++
		}
	}
	return name, n, err
}

// find returns copies of a key's buckets: those watched under that name, and those found by reading it as dimension values.
// name is the key for display, with secrets hashed.
func (s *Set) find(key string, now mono.Time) (name string, buckets []bucket) {
	c := s.registry.callers
	c.mu.Lock()
	defer c.mu.Unlock()
	var found []*bucket
	if w := c.all[key]; w != nil {
		w.asked, name, found = now, key, slices.Clone(w.buckets)
	}
	var parts, shown []byte
	for _, p := range s.policies {
		for _, values := range splits(key, len(p.dims)) {
			parts, shown = parts[:0], shown[:0]
			for i, v := range values {
				parts, shown = limiter.AppendPart(parts, v), appendName(shown, i, s.rules, p.dims[i], v)
			}
			k := p.hasher.Sum(parts)
			for _, v := range p.variants {
				if _, _, ok := v.limiter.Counts(k); !ok {
					continue
				}
				if len(found) == 0 {
					name = string(shown)
				}
				w := c.watchLocked(shown, now)
				w.asked = now
				if b := w.watch(v, k, now); b != nil && !slices.Contains(found, b) {
					found = append(found, b)
				}
			}
		}
	}
	for _, b := range found {
		buckets = append(buckets, bucket{v: b.v, key: b.key, samples: slices.Clone(b.samples)})
	}
	return name, buckets
}

// maxSplits bounds how many readings of a key with colons are tried.
const maxSplits = 64

// splits returns the ways to read a key as n values joined by colons.
func splits(key string, n int) (all [][]string) {
	if n == 1 {
		return [][]string{{key}}
	}
	for i := 0; n > 1 && i < len(key) && len(all) < maxSplits; i++ {
		if key[i] == ':' {
			for _, rest := range splits(key[i+1:], n-1) {
				all = append(all, append([]string{key[:i]}, rest...))
			}
		}
	}
	return all[:min(len(all), maxSplits)]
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
	for _, c := range s.registry.callers.busiest(20) {
		rate := c.weight * math.Ln2 / halfLife.Seconds()
		sum.Busiest = append(sum.Busiest, BusyKey{c.name, c.count, math.Round(rate*100) / 100})
	}
	return sum
}
