package policy

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"weir/limiter"
	"weir/limiter/penalty"
)

// ErrStoreDown says that a reset did not reach the store of strict policies.
var ErrStoreDown = errors.New("the store for strict policies is unavailable, so their counters were not reset")

// ErrRenaming says that a reset was refused, because gateways count under different names and only one count would be cleared.
var ErrRenaming = errors.New("nothing was reset, because a policy is being renamed")

// KeyReset is the result of a reset.
type KeyReset struct {
	Key         string   `json:"key" doc:"The key, with secret values hashed."`
	Buckets     int      `json:"buckets" doc:"The number of buckets that were reset. A shared bucket counts once."`
	Done        string   `json:"done" doc:"The action that was performed. Always 'reset'."`
	Lifted      int      `json:"penalties_lifted,omitempty" doc:"The number of penalties that were lifted."`
	Unreachable []string `json:"unreachable,omitempty" doc:"The gateways that did not respond and may still count the key's earlier usage."`
	Warnings    []string `json:"warnings,omitempty" doc:"Warnings about usage that was not reset."`
}

// Reset selects what to clear. Without a Policy it spares the quotas that never renew, because a reset gives their units away again.
type Reset struct {
	Key, Policy string

	// OnlyPenalized selects only the policies that have penalized the key. It leaves the usage of quotas, which may be paid for.
	OnlyPenalized bool

	// Before may be nil. It is called with the buckets that are about to be cleared, and its error cancels the reset.
	Before func([]KeyRef) error
}

func (q Reset) selects(p *policy) bool {
	return p.AnswersTo(q.Policy) || q.Policy == "" && (p.Window.Renews() || q.OnlyPenalized)
}

// checkNames returns ErrRenaming if a peer has another name for a selected policy.
func (q Reset) checkNames(s *Set, replies []KeyReply) error {
	for _, p := range s.policies {
		if !q.selects(p) {
			continue
		}
		for _, reply := range replies {
			for _, name := range p.Names() {
				if theirs, exists := reply.Names[name]; exists && theirs != p.Name {
					return fmt.Errorf("%w: %s calls it %s, and this gateway calls it %s; try again when all gateways have reloaded",
						ErrRenaming, reply.Node, theirs, p.Name)
				}
			}
		}
	}
	return nil
}

// narrow returns the buckets to clear, and a warning for each quota that is spared.
func (q Reset) narrow(s *Set, found []KeyRef) (refs []KeyRef, warnings []string) {
	for _, ref := range found {
		switch {
		case q.OnlyPenalized && !ref.Penalized:
		case q.selects(s.byName[ref.Policy]):
			refs = append(refs, ref)
		case q.Policy == "":
			warnings = append(warnings, fmt.Sprintf("policy %s never renews, so its usage was kept: add ?policy=%[1]s to reset it", ref.Policy))
		}
	}
	return refs, warnings
}

// Apply clears what the key has spent at all gateways, except for its seats, and lifts its penalties. The error is ErrUnknown, ErrStoreDown,
// ErrRenaming or Before's.
func (q Reset) Apply(s *Set, peers Peers) (KeyReset, error) {
	s.syncCounts() // so that nothing unreported survives the reset
	defer s.syncCounts()
	lookup := keyLookup{set: s, peers: peers}
	name, refs := lookup.find(q.Key, true)
	if err := q.checkNames(s, lookup.found); err != nil {
		return KeyReset{}, err
	}
	refs, spared := q.narrow(s, refs)
	if len(refs) == 0 && len(spared) == 0 {
		return KeyReset{}, lookup.unknown()
	}
	if q.Before != nil {
		if err := q.Before(refs); err != nil {
			return KeyReset{}, err
		}
	}
	selected := slices.Clone(refs)
	if q.OnlyPenalized {
		refs = slices.DeleteFunc(refs, func(ref KeyRef) bool { return s.byName[ref.Policy].Algorithm == "quota" })
	}
	call := KeyCall{Reset: refs}
	replies := append([]KeyReply{s.Serve(call)}, lookup.askPeers(call)...)
	r := KeyReset{Key: name, Done: "reset", Warnings: spared}
	var err error
	for i, ref := range refs {
		cleared := 0
		for _, reply := range replies {
			if i < len(reply.Cleared) && reply.Cleared[i] {
				cleared++
			}
		}
		v := s.variantOfRef(ref)
		switch {
		case v.policy.seats:
		case v.strict != nil && (s.store == nil || s.store.Forget(context.Background(), v.strict, ref.Hash, limiter.Key{}) != nil):
			err = ErrStoreDown
		case v.strict != nil:
			r.Buckets++
		case ref.Node == "":
			r.Buckets += min(cleared, 1)
		default:
			r.Buckets += cleared
			if v.counter == nil && len(ref.Values) == 0 && len(replies) > 1 {
				r.Warnings = append(r.Warnings, fmt.Sprintf("policy %s keeps a separate counter on each gateway, and only %s could identify "+
					"and reset the key by this name: specify the key's value to reset it on all gateways", ref.Policy, ref.Node))
			}
		}
	}
	r.Lifted = lookup.lift(selected)
	r.Unreachable = lookup.unreachable
	r.Warnings = slices.Compact(r.Warnings)
	if len(r.Unreachable) > 0 {
		r.Warnings = append(r.Warnings, "some gateways did not respond and may still count the key's usage: repeat the reset when they are available")
	}
	return r, err
}

// lift ends the penalties of the buckets at all gateways, and returns how many were active. The counts must have been cleared
// before, or the key's next request would begin a new penalty.
func (l *keyLookup) lift(refs []KeyRef) (lifted int) {
	s := l.set
	refs = slices.DeleteFunc(refs, func(ref KeyRef) bool { return s.byName[ref.Policy].penalty == nil })
	if len(refs) == 0 {
		return 0
	}
	s.syncCounts()
	s.Serve(KeyCall{Lift: refs})
	l.askPeers(KeyCall{Lift: refs})

	// A key has one penalty at a policy, even if overrides give it several buckets.
	refs = slices.DeleteFunc(refs, func(ref KeyRef) bool { return !ref.Penalized })
	refs = slices.CompactFunc(refs, func(a, b KeyRef) bool { return a.Policy == b.Policy && a.Node == b.Node && a.Hash == b.Hash })

	// Gateways without a cluster learn of the lift from Redis.
	if slices.ContainsFunc(refs, func(ref KeyRef) bool { return s.byName[ref.Policy].Scope == "strict" }) {
		time.Sleep(2 * penalty.PollEvery) //nolint:forbidigo // they poll, and nothing says when they have
	}
	return len(refs)
}
