package strict

import (
	"errors"
	"slices"
	"strings"

	"github.com/redis/go-redis/v9"
)

// MaxInherited is how many of a policy's former ids a request reads.
const MaxInherited = 4

// Inherit makes what a key has spent under former ids count for p too, exactly once. Call it before p is first used. The former
// policies had p's algorithm and window, and any limit. Repeated ids and p's own are skipped.
//
// Take, Peek and Correct read the first MaxInherited ids, at one read each, so pass the likeliest first: the id that this override
// had, then those of overrides that were just edited or removed, then the others. Further ids cost a request nothing. Forget clears
// all of them.
//
//   - Quotas and windows: the first call that finds a former count, even a Peek or a rejected Take, adds it to p's. From then on
//     it belongs to p's id, and every policy with that id sees it, whatever that policy inherits. While the former key lives, it is
//     kept equal to p's, so gateways that still use the former id share one exact count with those that use p.
//   - Concurrency: seats held under former ids count until they are released. Gateways that use a former id don't see p's seats.
//   - Token and leaky buckets: p owes the largest of the debts, and writes it to the former keys that are in debt.
//
// Ids may inherit from each other in a chain or a ring, as when an override gets a name and loses it again. Two policies that are
// meant to count separately must not inherit the same id.
func (p *Policy) Inherit(ids ...uint64) {
	seen := map[uint64]bool{p.id: true}
	all := slices.Concat(p.former, ids)
	p.former = slices.DeleteFunc(all, func(id uint64) bool {
		repeated := seen[id]
		seen[id] = true
		return repeated
	})
}

// Mirror is Inherit for a former id of a quota, whose key is also created if it is missing. Gateways that use that id then see every
// count from its first unit. Call it before Inherit.
func (p *Policy) Mirror(id uint64) {
	p.Inherit(id)
	p.mirror = id != p.id
}

// baseSuffix turns a count's key into the key of its base: the value that the count had when it last equalled the others.
const baseSuffix = ":base"

// hasBase reports whether the policy's counts are merged, which takes a base for each.
func (p *Policy) hasBase() bool { return p.kind == 'w' || p.kind == 's' }

// appendKeys appends own and the same key under each former id. If there are former ids, the keys of the bases follow.
func (p *Policy) appendKeys(keys []any, own string, former []uint64) []any {
	first := len(keys)
	keys = append(keys, own)
	for _, id := range former {
		keys = append(keys, withID(own, id))
	}
	if len(former) > 0 && p.hasBase() {
		for _, key := range keys[first:] {
			keys = append(keys, key.(string)+baseSuffix)
		}
	}
	return keys
}

// forgetCommand deletes own, its lengths and its former keys. The base of own stays, so that a later merge with a former key that p
// doesn't inherit sees the reset as a loss, and doesn't bring the count back.
func (p *Policy) forgetCommand(own string) []any {
	args := p.appendKeys([]any{"del"}, own, p.former)
	if p.hasLengths() {
		args = append(args, own+lengthsSuffix)
	}
	return slices.DeleteFunc(args, func(key any) bool { return key == own+baseSuffix })
}

// inherited returns the former ids that the script reads for the step.
func (s *step) inherited() []uint64 {
	if s.alone {
		return nil
	}
	return s.Policy.former[:min(len(s.Policy.former), MaxInherited)]
}

// dropInherited makes c name only its steps' own keys if err calls for that, and reports whether c is worth sending again.
// While a cluster moves a slot, it refuses a command whose keys don't all exist on one node, and former keys seldom exist.
func (c *call) dropInherited(err error) (dropped bool) {
	if !isTryAgain(err) {
		return false
	}
	for i := range c.steps {
		s := &c.steps[i]
		dropped = dropped || len(s.inherited()) > 0 || s.readsEstimates() || s.readsLengths()
		s.alone = true
	}
	return dropped
}

func isTryAgain(err error) bool {
	if err == nil {
		return false
	}
	var answer redis.Error
	return errors.As(err, &answer) && strings.HasPrefix(answer.Error(), "TRYAGAIN")
}
