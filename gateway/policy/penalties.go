package policy

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"weir/gateway/policy/busiest"
	"weir/gateway/request"
	"weir/internal/base/mono"
	"weir/internal/config"
	"weir/limiter"
	"weir/limiter/penalty"
	"weir/limiter/strict"
)

// This file applies penalties to requests. Package penalty keeps them.

// maxPenaltyBytes bounds the penalties, so that they fit into one call between gateways.
const maxPenaltyBytes = 64 << 20

// penaltyBytes is how much of node.limiter_memory the penalties may take.
func penaltyBytes(c *config.Config) int64 { return min(int64(c.Budgets().Limiter)/8, maxPenaltyBytes) }

// penaltyRule is a policy's penalty. A nil rule penalizes no key.
type penaltyRule struct {
	penalty.Rule
	table *penalty.Table
	other *penaltyRule // the rule for the policy's second mode, or nil
}

func compilePenalty(p *policy, table *penalty.Table) *penaltyRule {
	c := p.Policy
	if c.Penalty == nil {
		return nil
	}
	pr := &penaltyRule{table: table, Rule: penalty.Rule{
		Names:  c.Names(),
		Shadow: c.Mode == "shadow",
		Scope:  c.Scope,
		For:    c.Penalty.For,
		Max:    c.Penalty.Longest(),
	}}
	if p.modes != nil {
		pr.other = new(*pr)
		pr.other.Shadow = !pr.Shadow
	}
	return pr
}

// penaltyRule returns the rule for u's mode. A penalty counts only in the mode in which it began.
func (u *use) penaltyRule() *penaltyRule {
	pr := u.p.penalty
	if pr != nil && pr.other != nil && pr.Shadow != u.v.shadow {
		return pr.other
	}
	return pr
}

func penaltyTime(now mono.Time) penalty.Time { return penalty.TimeOf(now.Wall()) }

// refusal returns the decision for a key under a penalty. It is false if the key has none.
func (pr *penaltyRule) refusal(k limiter.Key, now mono.Time) (limiter.Decision, bool) {
	if pr == nil {
		return limiter.Decision{}, false
	}
	at := penaltyTime(now)
	record, isActive := pr.table.Active(&pr.Rule, penalty.Key(k), at)
	if !isActive {
		return limiter.Decision{}, false
	}
	wait := record.RetryAfter(at)
	return limiter.Decision{Retry: wait, Reset: wait}, true
}

// holds reports whether a key has a penalty in any of the policy's modes.
func (pr *penaltyRule) holds(k limiter.Key, now mono.Time) bool {
	_, isActive := pr.refusal(k, now)
	return isActive || (pr != nil && pr.other.holds(k, now))
}

// lift ends a key's penalties in all of the policy's modes.
func (pr *penaltyRule) lift(k limiter.Key, now mono.Time) {
	for ; pr != nil; pr = pr.other {
		pr.table.Lift(&pr.Rule, penalty.Key(k), penaltyTime(now))
	}
}

// sharePenalty keeps a penalty in force that r's key got while u's policy was local.
func (u *use) sharePenalty(r *request.Request) {
	pr, now := u.penaltyRule(), penaltyTime(r.Start)
	if pr.Scope == "local" || !pr.table.MayHaveLocal(now) {
		return
	}
	u.p.frame(r)
	pr.table.Share(&pr.Rule, penalty.Key(r.Rules.Hasher.Sum(r.Scratch)), penalty.Key(u.key), now)
}

// governs reports whether a record is one of this rule's.
func (pr *penaltyRule) governs(r *penalty.Record) bool {
	return pr != nil && (r.Shadow == pr.Shadow || pr.other != nil) && slices.Contains(pr.Names, r.Policy)
}

// penalized returns the decision for a use whose key is under a penalty. An exempt caller never is.
func (u *use) penalized(now mono.Time) (limiter.Decision, bool) {
	if u.v.exempt {
		return limiter.Decision{}, false
	}
	return u.penaltyRule().refusal(u.key, now)
}

func (u *use) isPenalized(now mono.Time) bool {
	_, isActive := u.penalized(now)
	return isActive
}

// isOffense reports whether a decision shows that the key itself has exceeded its limit.
func (u *use) isOffense(d *limiter.Decision, now mono.Time) bool {
	// The units may be reserved by requests that get a refund, or the request could never pass anyway.
	if d.OK || u.v.exempt || d.Retry == limiter.Soon || d.Retry == limiter.Never {
		return false
	}

	// When memory is full, a new key shares its bucket with others, and they may have emptied it.
	_, _, hasOwnBucket := u.v.limiter.Counts(u.key)
	if u.v.inStore() || !hasOwnBucket {
		return u.v.inStore()
	}
	// That may have happened at the key's owner, or just before the key got room here. Its own bucket is then untouched.
	return u.v.spec.Algorithm == limiter.Concurrency || u.v.peek(u.key, 0, now).Reset != 0
}

// penalties is the part of a bill that applies penalties.
type penalties struct {
	apply   bool // Some use has a penalty rule.
	refused bool // A penalty has refused the request, or its refusal has begun one.
}

// longestPenalty returns the enforced use whose key must wait longest for a penalty, or -1.
func longestPenalty(uses []use, now mono.Time) (at int, longest limiter.Decision) {
	at = -1
	for i := range uses {
		if d, isActive := uses[i].penalized(now); isActive && !uses[i].v.soft && d.Retry > longest.Retry {
			at, longest = i, d
		}
	}
	return at, longest
}

// imposePenalties penalizes the keys that have exceeded their limits, and gives their decisions the time to wait.
// refused is the bill's final result. A policy that never refuses is over its limit for as long as its penalty lasts.
func (b *Bill) imposePenalties(r *request.Request, ds []limiter.Decision, refused int) {
	if !b.penalties.apply || b.penalties.refused || b.failedClosed() {
		return
	}
	// Requests that have waited for a pool's pause reach the limits together, which is not their client's doing.
	mayOffend := r.Resumed == 0
	now := mono.Now()
	for i := range b.uses {
		u := &b.uses[i]
		isJudged := i == refused || u.v.soft && (refused < 0 || u.v.shadow)
		if u.p.penalty == nil || !isJudged {
			continue
		}
		pr := u.penaltyRule()
		if mayOffend && u.isOffense(&ds[i], now) && !u.isPenalized(now) {
			offense := penalty.Offense{Key: penalty.Key(u.key), Name: offenderName(cmp.Or(u.call, r), u.p), Retry: max(0, ds[i].Retry)}
			pr.table.Impose(&pr.Rule, offense, penaltyTime(now))
		}
		if d, isActive := u.penalized(now); isActive {
			ds[i] = d
			b.penalties.refused = b.penalties.refused || i == refused
		}
	}
}

// offenderName names r's key at p. The one key of a policy without dimensions is *.
func offenderName(r *request.Request, p *policy) string {
	return storedName(appendValues(nil, r, p.dims))
}

// storedName returns the name of a key as bounded, valid text.
func storedName(name []byte) string {
	return cmp.Or(strings.ToValidUTF8(string(name[:min(len(name), busiest.MaxNameBytes)]), "?"), "*")
}

// Penalty is a key that a policy refuses for a time, because the key has exceeded its limit.
type Penalty struct {
	Key     string    `json:"key" doc:"The key, with secret values hashed."`
	Policy  string    `json:"policy" doc:"The policy's name."`
	Mode    string    `json:"mode" doc:"The policy's mode for the key when the penalty began. In shadow mode, the key is not refused."`
	Gateway string    `json:"gateway,omitempty" doc:"The only gateway that refuses the key, if the policy's scope is local."`
	Strikes int       `json:"strikes" doc:"The number of penalties that the key has had in a row, including this one."`
	Since   time.Time `json:"since" doc:"When the penalty began."`
	Until   time.Time `json:"until" doc:"When the penalty ends."`
}

// PenaltyOf describes a record. It is false if no active policy has such penalties.
func (g *Registry) PenaltyOf(r *penalty.Record) (Penalty, bool) {
	s := g.current.Load()
	i := slices.IndexFunc(s.penalizing, func(p *policy) bool { return p.penalty.governs(r) })
	if i < 0 {
		return Penalty{}, false
	}
	p := s.penalizing[i]
	view := Penalty{
		Key:     s.shownName(p, r),
		Policy:  p.Name,
		Mode:    modeName(r.Shadow),
		Strikes: r.Strikes,
		Since:   r.Since.Wall().UTC().Truncate(time.Millisecond),
		Until:   r.Until.Wall().UTC().Truncate(time.Millisecond),
	}
	if r.Scope == "local" {
		view.Gateway = s.conf.Node.Name
	}
	return view, true
}

// shownName returns a record's name, or its hash if one of p's dimensions has become secret since.
func (s *Set) shownName(p *policy, r *penalty.Record) string {
	if s.showsSecret(p, r.Name) {
		return fmt.Sprintf("#%016x", r.Key.Lo)
	}
	return r.Name
}

// appendPenalized appends the buckets of the keys that are penalized under that name.
func (s *Set) appendPenalized(refs []KeyRef, name string, now mono.Time) []KeyRef {
	at := penaltyTime(now)
	for _, p := range s.penalizing {
		isNamed := func(r *penalty.Record) bool {
			return r.IsActive(at) && p.penalty.governs(r) && s.shownName(p, r) == name
		}
		for _, r := range p.penalty.table.Select(isNamed) {
			k := limiter.Key(r.Key)
			for _, v := range p.variants {
				refs = s.appendRef(refs, v, p.valuesOf(name, k), KeyRef{Hash: k, Name: name})
			}
		}
	}
	return refs
}

// PenaltyStore is where gateways share the penalties of strict policies. See [strict.Store.Exchange].
type PenaltyStore interface {
	Exchange(ctx context.Context, name string, write []strict.Record, cursor int64) ([]strict.Record, int64, error)
}

// PenaltyStore returns the store of strict policies, or nil if none of them has a penalty.
func (g *Registry) PenaltyStore() PenaltyStore {
	s := g.current.Load()
	if s.store == nil || !slices.ContainsFunc(s.penalizing, func(p *policy) bool { return p.Scope == "strict" }) {
		return nil
	}
	return s.store
}
