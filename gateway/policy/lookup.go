package policy

import (
	"cmp"
	"slices"
	"time"

	"weir/gateway/policy/quota"
	"weir/gateway/policy/usedup"
	"weir/internal/base/mono"
	"weir/limiter"
)

// maxStoreLookups bounds the buckets that one key is looked for in at the store of strict policies.
const maxStoreLookups = 256

// Peers sends a call to the other gateways, and names those that did not reply. A lone gateway passes nil.
type Peers func(KeyCall) (replies []KeyReply, unreachable []string)

// KeyCall is what a gateway asks the others about a key. It first has all of them find the key's buckets, because a name may be
// known at only one. Then it has all of them read or reset those.
type KeyCall struct {
	Find  string
	Match string // like Find, but by one dimension; older releases ignore it
	Local bool   // also find the buckets of policies with scope: local
	Read  []KeyRef
	Reset []KeyRef
	Lift  []KeyRef // Their penalties end.
}

// KeyReply is one gateway's reply to a KeyCall.
type KeyReply struct {
	Node    string
	Found   []KeyRef
	Parts   []KeyPart // for each of KeyCall.Read
	Cleared []bool    // for each of KeyCall.Reset

	// Names maps each current and former policy name to the current one. It is set for KeyCall.Local, except by older releases.
	Names map[string]string
}

// KeyRef names a bucket to any gateway.
type KeyRef struct {
	Policy         string
	Variant, Count uint64
	Hash           limiter.Key  // as the gateway Node has it
	Node           string       // set with scope: local, where each gateway may hash in its own way
	Values         []string     // of the dimensions, for the other gateways' hashes; only for local buckets, and if known
	Name           string       // for display
	Seen           time.Time    // of the last request that is known to have used the variant
	Caller         quota.Caller // whose numbers apply
	Penalized      bool
}

// Serve replies to a call of another gateway, or of this one. It does no I/O.
func (s *Set) Serve(call KeyCall) KeyReply {
	reply, now := KeyReply{Node: s.conf.Node.Name}, mono.Now()
	if call.Find != "" {
		reply.Found = slices.DeleteFunc(s.find(call.Find, now), func(ref KeyRef) bool { return ref.Node != "" && !call.Local })
	}
	if call.Match != "" {
		reply.Found = s.match(call.Match, now)
	}
	if call.Local {
		reply.Names = s.presentNames()
	}
	for _, ref := range call.Read {
		reply.Parts = append(reply.Parts, s.read(ref, now))
	}
	for _, ref := range call.Reset {
		reply.Cleared = append(reply.Cleared, s.clear(ref, now))
	}
	for _, ref := range call.Lift {
		if v, k := s.resolve(ref); v != nil {
			v.policy.penalty.lift(k, now)
		}
	}
	return reply
}

func (s *Set) presentNames() map[string]string {
	names := map[string]string{}
	for _, p := range s.policies {
		for _, name := range p.Names() {
			names[name] = p.Name
		}
	}
	return names
}

// keyLookup is one operator's question about a key.
type keyLookup struct {
	set         *Set
	peers       Peers
	unreachable []string   // sorted
	found       []KeyReply // These are the peers' replies to find.
}

// askPeers returns the replies of the other gateways.
func (l *keyLookup) askPeers(call KeyCall) []KeyReply {
	if l.peers == nil {
		return nil
	}
	replies, unreachable := l.peers(call)
	l.unreachable = slices.Compact(slices.Sorted(slices.Values(append(l.unreachable, unreachable...))))
	return replies
}

// find returns a key's display name and its buckets, each once and in the order of the configuration. Local buckets of other
// gateways are included if everywhere is set.
func (l *keyLookup) find(key string, everywhere bool) (name string, refs []KeyRef) {
	s := l.set
	refs = append(s.find(key, mono.Now()), s.findInStore(key)...)
	l.found = l.askPeers(KeyCall{Find: key, Local: everywhere})
	for _, reply := range l.found {
		refs = append(refs, reply.Found...)
	}
	refs = slices.DeleteFunc(refs, func(ref KeyRef) bool { return s.variantOfRef(ref) == nil })
	for _, ref := range refs {
		if name != key && (name == "" || ref.Name < name || ref.Name == key) { // each gateway hashes a secret in its own way
			name = ref.Name
		}
	}
	slices.SortStableFunc(refs, func(a, b KeyRef) int {
		return cmp.Or(s.byName[a.Policy].order-s.byName[b.Policy].order, cmp.Compare(a.Count, b.Count), cmp.Compare(a.Node, b.Node),
			cmp.Compare(a.Hash.Lo, b.Hash.Lo), b.Seen.Compare(a.Seen), len(b.Values)-len(a.Values))
	})
	return name, slices.CompactFunc(refs, func(a, b KeyRef) bool {
		return a.Policy == b.Policy && a.Count == b.Count && a.Node == b.Node && a.Hash == b.Hash
	})
}

func (s *Set) variantOfRef(ref KeyRef) *variant {
	return s.variantOf(ref.Policy, ref.Variant, ref.Count)
}

// resolve returns the variant, with the caller's numbers, and the hash that ref has at this gateway, or nil.
func (s *Set) resolve(ref KeyRef) (*variant, limiter.Key) {
	v := s.variantOfRef(ref)
	if v == nil {
		return nil, ref.Hash
	}
	v = s.forCaller(v, ref.Caller)
	if len(ref.Values) > 0 {
		return v, v.policy.hash(ref.Values)
	}
	return v, ref.Hash
}

// appendRef appends a bucket with the variant that applies to its key now. It skips a bucket that the key has left.
func (s *Set) appendRef(refs []KeyRef, last *variant, values []string, ref KeyRef) []KeyRef {
	v := s.applying(last, values)
	if v.count != last.count {
		return refs
	}
	ref.Policy, ref.Variant, ref.Count = v.policy.Name, v.share, v.count
	ref.Caller = s.callerOf(v.policy, values, ref.Caller)
	ref.Node = s.bucketOf(v, ref.Hash).Node
	ref.Penalized = v.policy.penalty.holds(ref.Hash, mono.Now())
	if ref.Node != "" && v.counter == nil {
		ref.Values = values
	}
	return append(refs, ref)
}

// find returns the buckets that this gateway knows of a key, some of them twice. It reads the key as values of dimensions, as the
// name of a watched caller or bucket, and as the name of a followed quota or of a penalty.
func (s *Set) find(key string, now mono.Time) (refs []KeyRef) {
	callers, names := s.registry.callers, []string{key}
	s.eachReading(key, func(v *variant, values []string, ref KeyRef) {
		if !slices.Contains(names, ref.Name) && (v.policy.omittable != 0 || slices.ContainsFunc(v.policy.dims, s.isAddress)) {
			names = append(names, ref.Name) // It has the network of an address in the key.
		}
		if _, _, ok := v.limiter.Counts(ref.Hash); ok || v.policy.penalty.holds(ref.Hash, now) {
			b := callers.Follow(ref.Name, v.tracked(), ref.Hash, now)
			ref.Seen = wallOrZero(b.Seen)
			ref.Caller = b.Caller
			refs = s.appendRef(refs, cmp.Or(s.current(b.Variant), v), values, ref)
		}
	})
	for _, name := range names {
		refs = s.appendNamed(refs, name, now)
	}
	return refs
}

func (s *Set) isAddress(dimension int) bool { return s.rules.Dimensions[dimension].IsAddress() }

// appendNamed appends the buckets, quotas and penalties that are known by a name.
func (s *Set) appendNamed(refs []KeyRef, key string, now mono.Time) []KeyRef {
	for _, b := range s.registry.callers.Named(key, now) {
		if v := s.current(b.Variant); v != nil {
			refs = s.appendRef(refs, v, knownValues(&b, key), KeyRef{Hash: b.Key, Name: key, Seen: wallOrZero(b.Seen), Caller: b.Caller})
		}
	}
	for _, r := range s.registry.spenders.Named(key) {
		if v := s.variantOf(r.Policy, r.Variant, r.Identity); v != nil {
			refs = s.appendRef(refs, v, v.policy.valuesOf(key, r.Hash), KeyRef{Hash: r.Hash, Name: key, Seen: r.Seen, Caller: r.Caller})
		}
	}
	return s.appendPenalized(refs, key, now)
}

// findInStore returns the buckets of strict policies that a key has spent from, though no gateway may remember it.
func (s *Set) findInStore(key string) (refs []KeyRef) {
	var candidates []KeyRef
	s.eachReading(key, func(v *variant, values []string, ref KeyRef) {
		if v.strict != nil && len(candidates) < maxStoreLookups {
			candidates = s.appendRef(candidates, v, values, ref)
		}
	})
	uses := make([]use, len(candidates))
	for i, ref := range candidates {
		uses[i].v, uses[i].key = s.resolve(ref)
	}
	for i, d := range s.peekStore(uses) {
		if d.Left < uses[i].v.spec.Rate.Burst {
			refs = append(refs, candidates[i])
		}
	}
	return refs
}

// eachReading visits every bucket that key may stand for as the values of a policy's dimensions. Of the variants that share their
// counts, it visits the first. ref has the hash and the name.
func (s *Set) eachReading(key string, visit func(v *variant, values []string, ref KeyRef)) {
	for _, p := range s.policies {
		for _, values := range p.readings(key) {
			var name []byte
			for i := range values {
				values[i] = s.canonical(p.dims[i], values[i])
				name = appendName(name, i, s.rules, p.dims[i], values[i])
			}
			ref, visited := KeyRef{Hash: p.hash(values), Name: string(name)}, map[uint64]bool{}
			for _, v := range p.variants {
				if !visited[v.count] {
					visited[v.count] = true
					v.recall(framed(values), ref.Hash, mono.Now())
					visit(v, values, ref)
				}
			}
		}
	}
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

func wallOrZero(t mono.Time) time.Time {
	if t == 0 {
		return time.Time{}
	}
	return t.Wall()
}

// clear resets a bucket in this gateway's memory, and reports whether anything was spent of it.
func (s *Set) clear(ref KeyRef, now mono.Time) bool {
	v, k := s.resolve(ref)
	if v == nil {
		return false
	}
	s.registry.usedUp.Forget(usedup.Key{Count: v.count, Hash: k})
	return v.limiter.Reset(k, now)
}
