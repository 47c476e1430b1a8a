package policy

import (
	"encoding/binary"
	"slices"
	"strconv"

	"weir/gateway/request"
	"weir/internal/base/identity"
	"weir/internal/match/expr"
	"weir/limiter/escrow"
)

// Counts on disk, in the store and at other gateways are found by the identities of this file, so they must never change.

// naming says which overrides tell a variant's state from another's, and by what.
type naming struct {
	byCondition bool // ignore the overrides' names, as versions without them did
	counts      bool // leave out the overrides through which a key keeps its count
	apart       bool // with counts: ignore shared_count
	zoneless    bool // ignore a quota's time zone
	former      int  // from 1: use that former name of each policy, or its last one
}

func (p *policy) nameUnder(n naming) string {
	if i := min(n.former, len(p.FormerNames)); i > 0 {
		return p.FormerNames[i-1]
	}
	return p.Name
}

// renamings returns n under each former name of p and its ancestors.
func (p *policy) renamings(n naming) (all []naming) {
	for ; p != nil; p = p.parent {
		for n.former < len(p.FormerNames) {
			n.former++
			all = append(all, n)
		}
	}
	return all
}

// overrides names a variant's override, and those of the ancestors that it is a share of. of is the policy that wants to know.
func (v *variant) overrides(of *policy, n naming) (name string) {
	p := v.policy
	if v.row > 0 && !(n.counts && of.followsInto(p, v.row, n)) {
		name = p.label(v.row, n)
	}
	if v.base == nil {
		return name
	}
	if base := v.base.overrides(of, n); base != "" {
		name += " of " + p.parent.nameUnder(n) + " " + base
	}
	return name
}

// label names the override in a row of p's table.
func (p *policy) label(row int, n naming) string {
	o := &p.Overrides[row-1]
	if o.Name != "" && !n.byCondition {
		return "name " + o.Name
	}
	return strconv.Quote(o.When) + "#" + strconv.Itoa(p.repeats[row-1])
}

// followsInto reports whether a key of p keeps its count in an override of owner, which is p or an ancestor.
func (p *policy) followsInto(owner *policy, row int, n naming) bool {
	return !n.apart && (p.SharedCount || owner.SharedCount) || p.Distinct != "" || readsOnly(owner.condition(row), p.dims)
}

// readsOnly reports whether a condition reads nothing but these dimensions.
func readsOnly(when *expr.Program, dims []int) bool {
	return !when.ReadsRequest() && !slices.ContainsFunc(when.Uses(), func(d int) bool { return !slices.Contains(dims, d) })
}

// meaning identifies what p counts by.
func (p *policy) meaning(rules *request.Rules) string {
	if p.Distinct == "" {
		return rules.Meaning(p.Dimensions...)
	}
	return rules.Meaning(p.Dimensions...) + " distinct " + rules.Meaning(p.Distinct)
}

// identify returns the identity of a variant's state in a scope, and its first bytes.
func (s *Set) identify(v *variant, scope string, n naming) (id string, share uint64) {
	p := v.policy
	meaning := p.meaning(s.rules)
	id = identity.Of(p.nameUnder(n), p.Algorithm, scope, meaning, p.identityZone(n), v.spec.Calendar.Period, v.overrides(p, n))
	return id, numberOf(id)
}

// identityZone returns the time zone in p's identities. Only the periods that older versions know have their own zone there.
func (p *policy) identityZone(n naming) string {
	if n.zoneless || p.Window.Calendar == "year" || !p.Window.Renews() {
		return "UTC"
	}
	return p.Timezone
}

// ownScope is the scope in which p counts in memory. A strict policy does that only during an outage.
func (p *policy) ownScope() string {
	if p.Scope == "strict" {
		return "strict " + p.OnOutage
	}
	return p.Scope
}

// gossips reports whether what p counts in memory is shared in a cluster.
func (p *policy) gossips() bool {
	return p.Scope == "cluster" || p.Scope == "strict" && p.OnOutage == "cluster"
}

// family identifies a count whatever its window and time zone. It is the same in the scopes local and cluster.
func (s *Set) family(v *variant, n naming) string {
	p := v.policy
	n.counts = true
	meaning := p.meaning(s.rules)
	return identity.Of("count", p.nameUnder(n), p.Algorithm, p.Scope == "strict", meaning, v.spec.Calendar.Period, v.overrides(p, n))
}

// tableOf returns the number of a count's table. hashing names what its keys are hashed with.
func (s *Set) tableOf(v *variant, n naming, hashing string) uint64 {
	return numberOf(identity.Of(s.family(v, n), hashing))<<escrow.PeriodBits | v.spec.Periods()
}

// hashedBySecret is the hashing of the local quotas of older versions.
const hashedBySecret = "secret"

func hashedByName(cluster string) string { return "cluster " + cluster }

// formerNamings are those under which a variant may have counted before an override got a name, or shared_count was set.
var formerNamings = []naming{{byCondition: true}, {apart: true}, {apart: true, byCondition: true}}

func numberOf(identity string) uint64 { return binary.BigEndian.Uint64([]byte(identity)) }
