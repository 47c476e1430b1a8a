package config

import (
	"reflect"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v4"

	"weir/internal/config/yamltree"
)

// Bounds on policies.
const (
	MaxDepth    = 8                // ancestors of a policy
	maxAlways   = 32               // policies without a condition that one request is charged for
	maxVariants = 4096             // limits that a policy may have by its overrides and those of its ancestors
	minPart     = time.Millisecond // of a sliding window
	maxSliding  = 1_000_000_000    // what a sliding window counts to: its sub-windows have 32 bits, with room for what is settled late
)

// policySet is policies as they are put in force and checked: those of a file, or those and some of the API. Those before
// index first are in force and right already; they are only referred to.
type policySet struct {
	policies []Policy
	texts    []policyText // of the policies from first
	first    int
	names    []string
	index    map[string]int // the first policy of that name
	known    *known
	hints    hints
	allowed  [][]Numbers // what each may allow; nil until it is asked for
}

// policyText is where a policy is written.
type policyText struct {
	node   *yaml.Node // its keys
	path   string     // policies[3]; empty in a text of its own
	faults *faultList
	given  uint64 // bits of the policy's fields
	broken bool   // its parent, or an ancestor, cannot be told
}

func newPolicySet(policies []Policy, first int, texts []policyText, known *known) *policySet {
	b := &policySet{policies: policies, texts: texts, first: first, known: known, names: make([]string, 0, len(policies)),
		index: make(map[string]int, len(policies)), allowed: make([][]Numbers, len(policies))}
	for i := range policies {
		name := policies[i].Name
		if name == "" {
			continue
		}
		if _, twice := b.index[name]; !twice {
			b.index[name] = i
		}
		b.names = append(b.names, name)
	}
	return b
}

// text returns where policy i is written, nil if it is right already.
func (b *policySet) text(i int) *policyText {
	if i < b.first {
		return nil
	}
	return &b.texts[i-b.first]
}

// fault records a fault of the value of key in policy i, once.
func (b *policySet) fault(i int, key, format string, args ...any) {
	t := b.text(i)
	path := t.at(key)
	if t.faults.paths[path] {
		return
	}
	n, _ := yamltree.Locate(t.node, key)
	t.faults.add(yamltree.PlaceOf(n), path, format, args...)
}

// at returns the path of a key of the policy in its text.
func (t *policyText) at(key string) string { return strings.Trim(t.path+"."+key, ".") }

// has says whether the text gives a key of the policy, or has a fault of it.
func (t *policyText) has(key string) bool {
	return t.given&policyBit(key) != 0 || t.faults.paths[t.at(key)]
}

var policyType = reflect.TypeFor[Policy]()

// policyDefaults returns what a policy is that gives nothing.
func policyDefaults() Policy { return layoutOf(policyType).defaults.Interface().(Policy) }

// policyBit returns the bit of policyText.given that stands for a key.
func policyBit(key string) uint64 {
	return 1 << layoutOf(policyType).byKey[key].index
}

// givenOf returns a bit for each policy key that has a value in mapping m, directly or by a merge key.
func givenOf(m *yaml.Node) (given uint64) {
	for _, f := range layoutOf(policyType).byKey {
		if n := yamltree.Follow(yamltree.Lookup(m, f.key)); n != nil && !yamltree.IsNull(n) {
			given |= 1 << f.index
		}
	}
	return given
}

// inherit gives the policies from first what they take from their parents, ancestors before descendants, and records parents
// that cannot be told.
func (b *policySet) inherit() {
	for i := range b.texts {
		b.texts[i].given = givenOf(b.texts[i].node)
	}
	const reached, done = 1, 2
	state := make([]uint8, len(b.policies))
	var chain []int // from a policy up to the one that is done, or has no parent
	for i := b.first; i < len(b.policies); i++ {
		chain = chain[:0]
		for at := i; at >= b.first && state[at] != done; {
			if state[at] == reached {
				b.breakCycle(chain[slices.Index(chain, at):])
				break
			}
			state[at] = reached
			chain = append(chain, at)
			parent := b.policies[at].Parent
			if parent == "" {
				break
			}
			j, ok := b.index[parent]
			if !ok {
				b.fault(at, "parent", "%s", b.hints.undefined("policy", parent, b.names))
				b.text(at).broken = true
				break
			}
			at = j
		}
		for _, at := range slices.Backward(chain) {
			b.take(at)
			state[at] = done
		}
	}
}

// breakCycle records policies each of which is the parent of the one before it, and the first the parent of the last.
func (b *policySet) breakCycle(cycle []int) {
	for _, i := range cycle {
		b.text(i).broken = true
	}
	at := slices.Index(cycle, slices.Min(cycle))
	way := make([]string, 0, len(cycle)+1)
	for i := range len(cycle) + 1 {
		way = append(way, b.policies[cycle[(at+i)%len(cycle)]].Name)
	}
	if len(way) > 10 {
		way = append(append(way[:5:5], "…"), way[len(way)-4:]...)
	}
	if len(cycle) == 1 {
		b.fault(cycle[0], "parent", "the policy is its own parent: choose another policy, or remove `parent`")
		return
	}
	b.fault(cycle[at], "parent", "the parent policies form a cycle (%s): remove `parent` from one of these policies", strings.Join(way, " → "))
}

// take gives policy i what it takes from its parent, which has taken already, and drops what its algorithm and action do
// not have, unless its text gives it.
func (b *policySet) take(i int) {
	p, t := &b.policies[i], b.text(i)
	p.reading = new(byte)
	if p.Parent != "" && !t.broken {
		j := b.index[p.Parent]
		if above := b.text(j); above != nil && above.broken {
			t.broken = true
		} else {
			b.takeFrom(i, &b.policies[j])
		}
	}
	p.byDescriptor = b.known.descriptor && slices.Contains(p.Dimensions, DescriptorDimension)
	usual := policyDefaults()
	unless := func(applies bool, key string, drop func()) {
		if !applies && t.given&policyBit(key) == 0 {
			drop()
		}
	}
	isTooLargeToShare := p.api && p.Limit.Units > maxShared // A stored policy must stay active.
	unless(!b.known.sharesByDefault || p.Parent != "" || isTooLargeToShare, "scope", func() {
		p.Scope = "cluster"
		p.hasDefaultScope = true
	})
	unless(p.Distinct == "" || p.hasWindows(), "algorithm", func() { p.Algorithm = "sliding_window" })
	unless(p.Distinct == "" || p.Cost == "0" && p.Settle != "", "cost", func() { p.Cost = usual.Cost })
	unless(p.Algorithm != "concurrency", "reset_when", func() { p.ResetWhen = usual.ResetWhen })
	unless(p.Algorithm == "sliding_window", "granularity", func() { p.Granularity = usual.Granularity })
	unless(p.Algorithm == "quota", "timezone", func() { p.Timezone = usual.Timezone })
	unless(p.Algorithm == "quota", "status", func() { p.Status = usual.Status })
	unless(p.Algorithm != "concurrency", "window", func() { p.Window = usual.Window })
	unless(p.Algorithm != "concurrency", "settle", func() { p.Settle = usual.Settle })
	unless(p.Algorithm != "concurrency", "charge_retries", func() { p.ChargeRetries = false })
	unless(p.Algorithm == "quota", "prepaid", func() { p.Prepaid = false })
	unless(b.waits(p) && !b.leavesQueue(p), "max_wait", func() { p.MaxWait = usual.MaxWait })
	unless(p.Action == "queue", "order", func() { p.Order = usual.Order })
	unless(p.Counts(), "on_lost_gateway", func() { p.OnLostGateway = usual.OnLostGateway })
	unless(!p.Counts(), "sharing", func() { p.Sharing = usual.Sharing })
	unless(p.Counts(), "shared_count", func() { p.SharedCount = false })
	// Counting from zero during an outage would give away all that a customer ever had.
	isStrictCredit := p.Scope == "strict" && !p.Window.Renews() && p.Parent == ""
	unless(!isStrictCredit, "on_outage", func() { p.OnOutage = "closed" })
	if !p.bursts() {
		return
	}
	if p.Burst == (Amount{}) {
		p.Burst = p.Limit
		p.omitsBurst = true
	}
	for j := range p.Overrides {
		if o := &p.Overrides[j]; o.Burst == (Amount{}) {
			p.deriveBurst(o)
		}
	}
}

// deriveBurst fills in the burst of an override that names none.
func (p *Policy) deriveBurst(o *Override) {
	o.Burst = o.Limit
	o.omitsBurst = true
	own := Numbers{Limit: o.Limit.Units, Burst: o.Limit.Units}
	o.keepsBurst = own.KeepingBurst(Numbers{Limit: p.Limit.Units, Burst: p.Burst.Units}) != own
}

// takeFrom gives policy i the values of its parent that it does not give itself. What is its own alone, and its burst, which
// goes with the limit, stay.
func (b *policySet) takeFrom(i int, parent *Policy) {
	p, t := &b.policies[i], b.text(i)
	v, from := reflect.ValueOf(p).Elem(), reflect.ValueOf(parent).Elem()
	for k := range layoutOf(policyType).fields {
		f := &layoutOf(policyType).fields[k]
		if t.given&(1<<f.index) != 0 {
			if own := v.Field(f.index); f.sparse != "" && own.Comparable() && !own.Equal(from.Field(f.index)) {
				p.differs |= 1 << f.index
			}
			continue
		}
		switch f.key {
		case "name", "former_names", "parent", "overrides", "burst", "penalty":
		case "limit":
			p.Limit = Amount{Share: 1}
		default:
			v.Field(f.index).Set(from.Field(f.index))
		}
	}
	p.hasDefaultScope = parent.hasDefaultScope && !t.has("scope")
	if p.Depth = parent.Depth + 1; p.Depth > MaxDepth {
		t.broken = true
		b.fault(i, "parent", "the policy has %d ancestors, but the limit is %d: choose a parent higher in the hierarchy", p.Depth, MaxDepth)
	}
}

// waits reports whether max_wait applies to p: its requests queue, or it pauses the messages of streams.
func (b *policySet) waits(p *Policy) bool {
	return p.Action == "queue" || (p.Action == "reject" && b.known.exprs.countsMessages(p.Settle))
}

// leavesQueue reports whether p's parent queues requests, and p doesn't.
func (b *policySet) leavesQueue(p *Policy) bool {
	return p.Action != "queue" && p.Parent != "" && b.policies[b.index[p.Parent]].Action == "queue"
}
