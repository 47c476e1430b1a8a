package policy

import (
	"encoding/binary"
	"fmt"
	"hash/maphash"
	"slices"

	"weir/gateway/request"
	"weir/gateway/verdict"
	"weir/internal/base/identity"
	"weir/internal/config"
	"weir/internal/match/expr"
	"weir/internal/usage"
	"weir/internal/usage/invoice"
	"weir/limiter"
)

// The Item of a usage.ID is the sum of the hashes of its route, its plan and its policies, where the totals are the policy "".
var (
	routeSeed, policySeed = maphash.MakeSeed(), maphash.MakeSeed()
	planSeed              = maphash.MakeSeed()
	totalsItem            = policyItem("")
)

func policyItem(name string) uint64 { return maphash.String(policySeed, name) }

// compilePayers compiles the usage section.
func (s *Set) compilePayers() {
	u := &s.conf.Usage
	s.Payers = usage.NewScheme(u.By, s.conf.HashedPayers(), s.conf.NamesKey(s.registry.HashKey))
	s.rules.AppendHash = s.Payers.AppendHash
	s.payerSalt = binary.BigEndian.Uint64([]byte(identity.Of(u.By, s.conf.HashedPayers(), string(u.HashKey))))
	s.billedPolicy = u.Units
	if u.Enabled {
		s.meter = s.registry.Meter
	}
	s.pricesCacheWrites = slices.ContainsFunc(s.conf.AllPrices(), func(p config.Price) bool { return p.Measure == config.CacheWriteTokens })
	s.plannedDim = -1
	for _, name := range u.By {
		s.payerDims = append(s.payerDims, s.rules.Index(name))
		if name == "customer" && len(s.conf.Plans) > 0 {
			s.plannedDim = s.rules.Index(name)
		}
	}
	s.payerGroup = s.keyGroup(s.payerDims, false)
}

// Payer returns who pays for r, as the books have it.
func (s *Set) Payer(r *request.Request) usage.Payer {
	values := map[string]string{}
	for i, name := range s.conf.Usage.By {
		if v, ok := r.PayerValue(s.payerDims[i]); ok {
			values[name] = s.Payers.Stored(name, v)
		}
	}
	return usage.NewPayer(values)
}

// compilePrices lets the policies read the prices of a call.
func (s *Set) compilePrices() (*pricer, error) {
	quoter, err := invoice.NewQuoter(s.conf, s.Payers.Stored)
	if err != nil {
		return nil, err
	}
	planOf := func(r *request.Request) string {
		if s.plannedDim >= 0 {
			if recorded := s.payerPlan(r); recorded != (usage.Plan{}) {
				return recorded.Name
			}
		}
		return r.Caller.Plan
	}
	p := &pricer{quoter: quoter, payerOf: s.Payer, planOf: planOf}
	s.rules.FindQuote = p.findQuote
	return p, nil
}

// refuseUnpriced refuses a call that has no price, if one of its uses must charge that price.
func refuseUnpriced(uses []use, r *request.Request) verdict.Verdict {
	if r.Body == nil || r.Body.Unpriced == nil {
		return verdict.Verdict{}
	}
	i := slices.IndexFunc(uses, use.chargesPrice)
	if i < 0 {
		return verdict.Verdict{}
	}
	detail := fmt.Sprintf("policy %s cannot charge for this model: %v", uses[i].p.Name, r.Body.Unpriced)
	return verdict.Verdict{Reason: verdict.Forbidden, Detail: detail}
}

// chargesPrice reports whether the call's price counts against a limit that is enforced for this caller.
func (u use) chargesPrice() bool { return u.p.readsPrice && !u.v.soft }

func (u use) isPrepaid() bool { return u.p.Prepaid && u.chargesPrice() }

// meterTokens has usage record the tokens of a request on a route with api.
func (c *charged) meterTokens(r *request.Request, uses []use) {
	c.tokens.Recorded = true
	if r.ModelCall.Free || r.Body == nil {
		return
	}
	c.tokens.Awaited = true
	c.tokens.Prepaid = slices.ContainsFunc(uses, use.isPrepaid)
	c.tokens.Tokens = r.Body.Estimate.Tokens
	c.correctable = true
	c.wantsJSON = true
	c.WantsAnswer = true
}

// entry is what a Bill keeps to count the request and its units.
type entry struct {
	meter    *usage.Meter // nil if the books don't count the request
	payer    usage.PayerID
	plan     usage.Plan
	route    uint64 // its hash, plus that of the plan
	policies uint64 // the sum of their hashes
	uneven   bool   // their units differ up front
	priced   bool   // one of them can set the units of the totals

	// Envoy's cost after the response sets those units too, even if its policy is a shadow or doesn't apply.
	paysAfter bool
	reported  int64
	recorded  recordedCounts
	asker     *request.Request
	entered   bool // the meter's Activity has the request
}

// withoutPolicies returns e as it was before its policies were added.
func (e entry) withoutPolicies() entry {
	e.policies = 0
	e.uneven = false
	e.priced = false
	return e
}

// recordedCounts is what the meter has of a request so far.
type recordedCounts struct{ requests, units, bytesIn, bytesOut int64 }

// Open has the books count r, which must stay valid until Record.
func (b *Bill) Open(s *Set, r *request.Request) {
	b.set, b.meter, b.asker = s, s.meter, r
	if b.meter != nil {
		b.route = maphash.String(routeSeed, r.Route)
		if !b.entered {
			b.entered = true
			b.meter.Activity.Enter()
		}
	}
}

// FindPayer notes who pays and under which plan, once. Charge does that too.
func (b *Bill) FindPayer() {
	if b.meter != nil && len(b.set.payerDims) > 0 && b.payer == (usage.PayerID{}) {
		key := b.payerKey()
		b.payer = usage.PayerID{Hi: key.Hi ^ b.set.payerSalt, Lo: key.Lo}
		if b.set.plannedDim >= 0 {
			b.plan = b.set.payerPlan(b.asker)
			b.route += maphash.Comparable(planSeed, b.plan)
		}
	}
}

// payerPlan returns the plan of the customer that pays. A file's own dimension may name a customer that is not the caller.
func (s *Set) payerPlan(r *request.Request) usage.Plan {
	caller := &r.Caller
	name, _ := r.PayerValue(s.plannedDim)
	if name == "" {
		return usage.Plan{}
	}
	if name == caller.Name {
		return usage.Plan{Name: caller.Plan, Default: caller.Customer == nil || caller.Customer.Plan != caller.Plan || caller.Plan == ""}
	}
	if directory := s.registry.Customers; directory != nil {
		if c := directory.Customer(name); c != nil && c.Plan != "" {
			return usage.Plan{Name: c.Plan}
		}
	}
	return usage.Plan{Default: caller.Plan == ""} // otherwise invoices look up the route's default plan
}

// hasPayersValues reports whether u's key is made of the values that usage would record for its dimensions.
func (u *use) hasPayersValues(r *request.Request) bool {
	return u.omitted == 0 && r.Route != "" && !r.Caller.Nameless() && !r.IsKeyed()
}

// payerKey returns the hash of the payer's values. A local policy with the same dimensions has it already.
func (b *Bill) payerKey() limiter.Key {
	s, r := b.set, b.asker
	for i := range b.uses {
		if u := &b.uses[i]; u.p.keyGroup == s.payerGroup && u.hasPayersValues(r) {
			return u.key
		}
	}
	r.Scratch = r.Scratch[:0]
	for _, d := range s.payerDims {
		v, _ := r.Dimension(d)
		r.SetDimension(d, v) // so that the name built later matches the hash; only a request with a route does this itself
		v, _ = r.PayerValue(d)
		r.Scratch = limiter.AppendPart(r.Scratch, v)
	}
	return s.rules.Hasher.Sum(r.Scratch)
}

// Progress counts a running stream with its bytes so far, so that each part belongs to its own minute and survives a crash.
// Calls must not overlap.
func (b *Bill) Progress(bytesIn, bytesOut int64) {
	if b.stream != nil && b.WantsResponse() {
		b.stream.report(b.uses, bytesIn, bytesOut)
	}
	used := usage.Counts{Requests: 1, BytesIn: bytesIn, BytesOut: bytesOut}
	if b.calls == nil {
		b.record(&used, false)
	} else if b.meter != nil {
		b.recordCalls(used, false)
	}
}

// Record counts a request that has ended, less what Progress has counted. It fills in the units.
func (b *Bill) Record(used *usage.Counts) {
	if b.meter == nil {
		return
	}
	if b.entered {
		b.entered = false
		defer b.meter.Activity.Leave()
	}
	if b.calls != nil {
		b.recordCalls(*used, true)
		return
	}
	// The usual request costs the same at all its policies, and is counted without another look at them.
	paid := used.Refused == 0 && b.refusedBy == nil && b.closing != refunded
	if paid && b.priced && !b.uneven && !b.correctable && b.recorded.requests == 0 && !b.tokens.Recorded {
		used.Units = b.uses[0].n
		if b.meter.Add(b.jointRow(), used) {
			return
		}
	}
	b.record(used, true)
}

// recordCalls counts each call of a batch as a request with its own dimensions. The first has the bytes and the time.
func (b *Bill) recordCalls(used usage.Counts, final bool) {
	for i, call := range b.calls {
		if !final && i > 0 && call.recorded.requests > 0 {
			return // Only the first call's counts grow during a stream.
		}
		own := b.billOf(call)
		own.entered = true // The batch has entered for all its calls.
		own.recorded = call.recorded
		own.Open(b.set, call.request)
		own.FindPayer()
		own.record(new(used), final)
		b.calls[i].recorded = own.recorded
		used.BytesIn, used.BytesOut = 0, 0
		used.Time = 0
	}
}

// billOf returns a bill that counts one call of a batch. It can't charge.
func (b *Bill) billOf(call batchCall) *Bill {
	own := &Bill{uses: call.uses, charged: charged{set: b.set, closing: b.closing, decision: decision{refusedBy: b.refusedBy}}}
	own.priced = slices.ContainsFunc(call.uses, func(u use) bool { return b.set.prices(&u) })
	return own
}

// jointRow returns the row of the totals and all the request's policies.
func (b *Bill) jointRow() usage.ID {
	return usage.ID{Payer: b.payer, Item: b.route + totalsItem + b.policies}
}

// record counts the totals, and with them each policy that has the same units. Any other policy gets its own row.
func (b *Bill) record(used *usage.Counts, final bool) {
	if b.meter == nil {
		return
	}
	totals := usage.ID{Payer: b.payer, Item: b.route + totalsItem}
	if was := &b.recorded; used.Refused == 0 {
		used.Requests, used.Units = advance(&was.requests, used.Requests), advance(&was.units, b.units(final))
		used.BytesIn, used.BytesOut = advance(&was.bytesIn, used.BytesIn), advance(&was.bytesOut, used.BytesOut)
	}
	for i := range b.uses {
		u := &b.uses[i]
		if used.Refused > 0 {
			u.inTotals = u.p == b.refusedBy
		} else {
			units := advance(&u.recorded, b.owed(u, final))
			if u.inTotals = units == used.Units; !u.inTotals {
				totals.Payer = b.recordApart(totals.Payer, u.p, *used, units)
			}
		}
		if u.inTotals {
			totals.Item += u.p.item
		}
	}
	if final && b.tokens.Recorded && used.Refused == 0 {
		tokens := b.tokens
		if b.closing == refunded { // Invoices list a request without a row of input as unpriced.
			tokens.Tokens = expr.Tokens{}
		}
		for name, counts := range tokens.Rows {
			id := usage.ID{Payer: totals.Payer, Item: b.route + policyItem(name)}
			if !b.meter.Add(id, &counts) {
				totals.Payer = b.beginRow(id, &counts, []byte(name))
			}
		}
	}
	if !b.meter.Add(totals, used) {
		b.beginTotals(totals, used)
	}
}

// recordApart counts at one policy, and returns for whom.
func (b *Bill) recordApart(payer usage.PayerID, p *policy, used usage.Counts, units int64) usage.PayerID {
	id := usage.ID{Payer: payer, Item: b.route + p.item}
	used.Units = units
	if b.meter.Add(id, &used) {
		return payer
	}
	return b.beginRow(id, &used, []byte(p.Name))
}

func (b *Bill) beginTotals(id usage.ID, used *usage.Counts) {
	policies := make([]byte, 0, 256)
	for _, u := range b.uses {
		if u.inTotals {
			policies = append(append(policies, usage.PolicySeparator...), u.p.Name...)
		}
	}
	b.beginRow(id, used, policies)
}

func (b *Bill) beginRow(id usage.ID, used *usage.Counts, policies []byte) usage.PayerID {
	payer := func() usage.Payer { return b.set.Payer(b.asker) }
	return b.meter.BeginWithPlan(id, used, b.set.Payers, payer, b.plan, b.asker.Route, policies)
}

// advance raises *recorded to total, and returns by how much.
func advance(recorded *int64, total int64) int64 {
	more := max(0, total-*recorded)
	*recorded += more
	return more
}

// owed returns what the request owes a policy. Before its end, an estimate that settle may still lower counts as 0.
func (b *Bill) owed(u *use, final bool) int64 {
	if b.closing == refunded || !final && u.p.settle != nil && !u.repriced {
		return 0
	}
	return u.n
}

// Units returns the request's units in the books' totals. It is valid from Settle or Refund until Reset.
func (b *Bill) Units() (sum int64) {
	if b.calls == nil || b.set == nil {
		return b.units(true)
	}
	for _, call := range b.calls {
		sum += b.billOf(call).units(true)
	}
	return sum
}

func (b *Bill) units(final bool) (most int64) {
	if b.set == nil || b.closing == refunded || b.refusedBy != nil {
		return 0
	}
	for i := range b.uses {
		if u := &b.uses[i]; b.set.prices(u) {
			most = max(most, b.owed(u, final))
		}
	}
	if b.paysAfter && b.set.billedPolicy == "" {
		return max(most, b.reported)
	}
	isFree := b.asker != nil && b.asker.ModelCall != nil && b.asker.ModelCall.Free
	if !b.priced && b.set.billedPolicy == "" && !isFree {
		return 1
	}
	return most
}

// prices reports whether u's units may be those of the totals.
func (s *Set) prices(u *use) bool {
	p := u.p
	if s.billedPolicy != "" {
		return p.Name == s.billedPolicy
	}
	return !u.v.shadow && !p.seats && p.distinct == nil && !p.readsPrice
}

// Charges yields what each policy charged. It is valid as long as Units.
func (b *Bill) Charges(yield func(policy string, units int64) bool) {
	for i := range b.uses {
		u := &b.uses[i]
		if b.calls != nil && u.p.indexIn(b.uses) < i {
			continue
		}
		units := b.owed(u, true)
		for j := i + 1; b.calls != nil && j < len(b.uses); j++ { // a batch may have several keys at a policy
			if b.uses[j].p == u.p {
				units += b.owed(&b.uses[j], true)
			}
		}
		if b.refusedBy != nil || !yield(u.p.Name, units) {
			return
		}
	}
}

// Dimensions returns a bit for each dimension that the request's policies count by.
func (b *Bill) Dimensions() (set uint64) {
	for i := range b.uses {
		for _, d := range b.uses[i].p.dims {
			set |= 1 << d
		}
	}
	return set
}
