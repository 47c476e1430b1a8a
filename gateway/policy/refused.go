package policy

import (
	"cmp"
	"hash/maphash"
	"math"
	"slices"
	"strings"

	"weir/gateway/policy/refusals"
	"weir/gateway/request"
	"weir/internal/base/credential"
	"weir/internal/base/mono"
	"weir/limiter"
)

// This file records who was refused, and translates between an operator's words and the store's. See package refusals.

// Where the limit of a refusal came from, apart from fromPlan and fromCustomer.
const (
	sourcePolicy   = "policy"
	sourceOverride = "override"
	sourcePenalty  = "penalty"
	sourceAdaptive = "adaptive"
	sourceRequest  = "request" // a descriptor of Envoy's has stated it
)

// refusalFlags are the properties of a refusal that its use doesn't have.
type refusalFlags uint64

const (
	shadowRefusal refusalFlags = 1 << iota
	penaltyRefusal
	outageRefusal
	badRequestRefusal
	pauseRefusal // of a stream's messages
	closeRefusal // likewise
)

// noteRefusals records the use that has refused r, unless that is -1, and those that would have if they were enforced.
func (b *Bill) noteRefusals(r *request.Request, ds []limiter.Decision, refused int) {
	if refused >= 0 {
		b.noteRefusal(r, refused)
	}
	if b.hasShadow {
		b.noteShadowRefusals(r, ds)
	}
}

func (b *Bill) noteShadowRefusals(r *request.Request, ds []limiter.Decision) {
	for i := range b.uses {
		u := &b.uses[i]
		wouldRefuse := u.inShadow() && !ds[i].OK && !u.v.exempt && u.p.Action != "tag"
		if !wouldRefuse || u.objected {
			continue
		}
		flags := shadowRefusal
		if u.isPenalized(b.decided) {
			flags |= penaltyRefusal
		}
		b.set.recordRefusal(r, u, flags)
	}
}

// noteRefusal records that use at has refused r.
func (b *Bill) noteRefusal(r *request.Request, at int) {
	b.set.recordRefusal(r, &b.uses[at], b.refusalFlags())
}

// refusalFlags returns the properties of the last take's refusal.
func (b *Bill) refusalFlags() refusalFlags {
	switch {
	case b.penalties.refused:
		return penaltyRefusal
	case b.failedClosed():
		return outageRefusal
	}
	return 0
}

// noteShadowBadRequest records that p, which is in shadow mode for r, would have answered r with 400, 413 or 415 if it were
// enforced. It is called once for a request and a policy, before the request is charged. r may lack p's dimensions.
func (s *Set) noteShadowBadRequest(r *request.Request, p *policy) {
	p.cellIn(true).Refused()
	u := use{p: p, v: s.variantFor(p.table[0], s.entitlementOf(r.Caller.Plan, r.Caller.Customer), r.Start)}
	u.key.Lo = maphash.String(policySeed, offenderName(r, p))
	s.recordRefusal(r, &u, shadowRefusal|badRequestRefusal)
}

// markObjections keeps the policies from counting r again that have counted it as a bad request.
func (b *Bill) markObjections(r *request.Request) {
	for i := range b.uses {
		b.uses[i].objected = b.uses[i].inShadow() && slices.Contains(r.ShadowRefusals, b.uses[i].p.Name)
	}
}

// recordRefusal counts a refusal. It allocates only for a subject's first one in a minute.
func (s *Set) recordRefusal(r *request.Request, u *use, flags refusalFlags) {
	if flags&shadowRefusal != 0 {
		r.NoteShadowRefusal(u.p.nameAsList)
	}
	store := s.registry.Refusals
	if store == nil {
		return
	}
	limit := u.v.appliedLimit()
	if fingerprint := u.fingerprint(r, flags, limit); !store.Repeat(fingerprint) {
		r = cmp.Or(u.call, r)
		source := sourceOf(u.v, s.entitlementOf(r.Caller.Plan, r.Caller.Customer), r.Start)
		subject := s.describeRefusal(r, u, flags, limit, source)
		subject.Key = offenderName(r, u.p)
		s.addRefusal(fingerprint, subject, limit)
	}
}

// recordRefusalLocked is Set.recordRefusal for a stream's messages.
func (s *Stream) recordRefusalLocked(l *messageLimit, flags refusalFlags) {
	store := s.set.registry.Refusals
	if store == nil {
		return
	}
	limit := l.v.appliedLimit()
	if fingerprint := l.fingerprint(s.request, flags, limit); !store.Repeat(fingerprint) {
		current := s.set.registry.current.Load() // A lean set can't tell what is secret.
		source := sourceOf(l.v, s.entitlement(current), s.refreshed)
		if source == sourceRequest { // The numbers have changed since the last refresh.
			source = sourcePolicy
		}
		subject := current.describeRefusal(s.request, &l.use, flags, limit, source)
		subject.Key = l.keyName
		s.set.addRefusal(fingerprint, subject, limit)
	}
}

// fingerprint returns a hash of all that tells one row of refusals from another.
func (u *use) fingerprint(r *request.Request, flags refusalFlags, limit int64) uint64 {
	fingerprint := u.key.Lo ^ (u.v.salt + uint64(limit)<<8 + uint64(flags))
	if name := r.Caller.CustomerName(); name != "" {
		fingerprint ^= maphash.String(policySeed, name)
	}
	return fingerprint
}

func (s *Set) addRefusal(fingerprint uint64, subject refusals.Subject, limit int64) {
	var adapted int64
	if limit != subject.Limit {
		adapted = limit
	}
	s.registry.Refusals.Add(fingerprint, subject, adapted)
}

// appliedLimit returns v's limit, which an adaptive policy may have changed.
func (v *variant) appliedLimit() int64 {
	if !v.adapts {
		return v.Limit
	}
	return v.adaptedLimit()
}

func (v *variant) adaptedLimit() int64 {
	current, written := v.limiter.Spec().Rate, v.listed.spec.Rate
	factor := float64(current.N) / float64(written.N) * float64(written.Per) / float64(current.Per)
	return max(1, int64(math.Round(min(factor*float64(v.Limit), math.MaxInt64/2))))
}

// describeRefusal returns a refusal without its key.
func (s *Set) describeRefusal(r *request.Request, u *use, flags refusalFlags, limit int64, source string) refusals.Subject {
	p, v := u.p, u.v
	subject := refusals.Subject{
		Customer: strings.Clone(s.customerName(r.Caller.CustomerName())),
		Policy:   p.Name,
		IsShadow: flags&shadowRefusal != 0,
		Reason:   refusals.OverLimit,
		Source:   source,
		Limit:    v.Limit,
		Burst:    v.Burst,
		Window:   p.window,
		Currency: chargedQuote(p.Policy, r).Currency(),
	}
	switch {
	case flags&badRequestRefusal != 0:
		subject.Reason = refusals.BadRequest
	case flags&outageRefusal != 0:
		subject.Reason = refusals.StoreUnavailable
	case flags&pauseRefusal != 0:
		subject.Reason = refusals.StreamPaused
	case flags&closeRefusal != 0:
		subject.Reason = refusals.StreamClosed
	}
	switch {
	case flags&(badRequestRefusal|outageRefusal) != 0:
	case flags&penaltyRefusal != 0:
		subject.Source = sourcePenalty
	case limit < v.Limit:
		subject.Source = sourceAdaptive
	}
	return subject
}

// sourceOf says where the numbers that v has for a caller come from.
func sourceOf(v *variant, e entitlement, now mono.Time) string {
	numbers, from := e.numbers(v.listed, now)
	switch {
	case numbers != v.declared:
		return sourceRequest
	case from != fromPolicy:
		return from
	case v.row > 0 || (v.base != nil && v.base.row > 0):
		return sourceOverride
	}
	return sourcePolicy
}

// customerName returns a customer's name as the store of refusals has it.
func (s *Set) customerName(name string) string {
	const maxBytes = 128 // A token may choose it.
	if name != "" && s.rules.Secrets.Dimension("customer") && !credential.IsHash(name) {
		return s.shortHash(name)
	}
	return strings.ToValidUTF8(name[:min(len(name), maxBytes)], "?")
}

func (s *Set) shortHash(value string) string {
	return string(s.rules.AppendHash(nil, value)[:credential.ShortHash])
}

// RefusalsOfCustomer returns the query for a customer's refusals.
func (s *Set) RefusalsOfCustomer(name string) refusals.Query {
	return refusals.Query{Customers: []string{name, s.customerName(name), s.shortHash(name)}}
}

// RefusalsOfKey returns the query for a key's refusals. The key may be a name, a customer, or the values of some dimensions.
func (s *Set) RefusalsOfKey(key string) refusals.Query {
	q := s.RefusalsOfCustomer(key)
	q.Customers = append(q.Customers, credential.Shorten(key))
	names := []string{credential.Shorten(key), s.shortHash(key)}
	for _, p := range s.policies {
		for _, values := range p.readings(key) {
			names = append(names, s.nameOfValues(p.dims, values))
		}
		for _, dim := range p.dims {
			names = append(names, s.nameOfValues([]int{dim}, []string{key}))
		}
	}
	if _, isAddress := request.ParseAddr(key); isAddress {
		names = append(names, s.nameOfValues([]int{request.IPDimension}, []string{addressMark + key}))
	}
	for _, name := range names {
		q.Keys = append(q.Keys, storedName([]byte(name)))
	}
	slices.Sort(q.Keys)
	q.Keys = slices.Compact(q.Keys)
	return q
}

func (s *Set) nameOfValues(dims []int, values []string) string {
	var name []byte
	for i, dim := range dims {
		name = appendName(name, i, s.rules, dim, s.canonical(dim, values[i]))
	}
	return string(name)
}

// NamesOfPolicy returns all names that a policy has had, given one of them. It is false if there is no such policy.
func (s *Set) NamesOfPolicy(name string) ([]string, bool) {
	if p := s.answeringTo(name); p != nil {
		return p.Names(), true
	}
	return []string{name}, false
}

func (s *Set) answeringTo(name string) *policy {
	if p := s.byName[name]; p != nil {
		return p
	}
	for _, p := range s.byName {
		if p.AnswersTo(name) {
			return p
		}
	}
	return nil
}

// UpdateRefusals gives rows the current names of their policies, and hashes the values that have become secret since.
func (s *Set) UpdateRefusals(rows []refusals.Row) {
	known := map[string]*policy{}
	for i := range rows {
		row := &rows[i]
		p, isKnown := known[row.Policy]
		if !isKnown {
			p = s.answeringTo(row.Policy)
			known[row.Policy] = p
		}
		row.Customer = s.customerName(row.Customer)
		if p == nil {
			continue
		}
		row.Policy = p.Name
		if !row.IsRest && s.showsSecret(p, row.Key) {
			row.Key = s.NameOf(p.Dimensions, row.Key)
		}
	}
}
