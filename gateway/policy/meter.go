package policy

import (
	"cmp"
	"slices"

	"weir/gateway/request"
	"weir/usage"
)

// compilePayers compiles the usage section.
func (s *Set) compilePayers() {
	u := &s.conf.Usage
	s.Payers = usage.NewScheme(u.By, s.conf.HashedPayers(), cmp.Or(string(u.HashKey), s.registry.HashKey))
	s.billedPolicy = u.Units
	if u.Enabled {
		s.meter = s.registry.Meter
	}
	for _, name := range u.By {
		s.payerDims = append(s.payerDims, s.rules.Index(name))
	}
}

// Payer returns who pays for r, as the books have it.
func (s *Set) Payer(r *request.Request) usage.Payer {
	values := map[string]string{}
	for i, name := range s.conf.Usage.By {
		if v, ok := r.Dimension(s.payerDims[i]); ok {
			values[name] = s.Payers.Stored(name, v)
		}
	}
	return usage.NewPayer(values)
}

// Open notes who pays for r. Without it, Record does nothing.
func (b *Bill) Open(s *Set, r *request.Request) {
	if b.set, b.meter = s, s.meter; b.meter == nil {
		return
	}
	b.tab.Open(s.Payers, r.Route)
	for _, d := range s.payerDims {
		v, ok := r.Dimension(d)
		if !ok {
			v = ""
		}
		b.tab.Add(v)
	}
}

// Progress counts a running stream with its bytes so far, so that each part belongs to its own minute and survives a crash.
// Calls must not overlap with each other or with Messages.
func (b *Bill) Progress(bytesIn, bytesOut int64) {
	b.record(usage.Counts{Requests: 1, BytesIn: bytesIn, BytesOut: bytesOut}, false)
}

// Record counts a request that has ended, less what Progress has counted. It fills in the units.
func (b *Bill) Record(used usage.Counts) { b.record(used, true) }

func (b *Bill) record(used usage.Counts, final bool) {
	if b.meter == nil {
		return
	}
	charges := make([]usage.Charge, 0, 4) // on the stack, which is in the processor's cache
	if len(b.uses) > cap(charges) {
		b.charges = slices.Grow(b.charges[:0], len(b.uses))
		charges = b.charges
	}
	if used.Refused == 0 {
		was := &b.recorded
		used.Requests, used.Units = advance(&was.requests, used.Requests), advance(&was.units, b.units(final))
		used.BytesIn, used.BytesOut = advance(&was.bytesIn, used.BytesIn), advance(&was.bytesOut, used.BytesOut)
		for i := range b.uses {
			u := &b.uses[i]
			charges = append(charges, usage.Charge{Policy: u.p.Name, Units: advance(&u.recorded, b.owed(u, final))})
		}
	} else if b.refusedBy != nil {
		charges = append(charges, usage.Charge{Policy: b.refusedBy.Name})
	}
	b.meter.Count(&b.tab, used, charges)
}

// advance raises *recorded to total, and returns by how much.
func advance(recorded *int64, total int64) int64 {
	more := max(0, total-*recorded)
	*recorded += more
	return more
}

// owed returns what the request owes a policy. Before its end, an estimate that settle may still lower counts as 0.
func (b *Bill) owed(u *use, final bool) int64 {
	if b.refunded || !final && u.p.settle != nil && !u.repriced {
		return 0
	}
	return u.n
}

// Units returns the request's units in the books' totals. It is valid from Settle or Refund until Reset.
func (b *Bill) Units() int64 { return b.units(true) }

func (b *Bill) units(final bool) (most int64) {
	if b.set == nil || b.refunded || b.refusedBy != nil {
		return 0
	}
	named, priced := b.set.billedPolicy, false
	for i := range b.uses {
		if u := &b.uses[i]; u.p.Name == named || named == "" && !u.p.shadow && !u.p.seats {
			most, priced = max(most, b.owed(u, final)), true
		}
	}
	if !priced && named == "" {
		return 1
	}
	return most
}

// Charges yields what each policy charged. It is valid as long as Units.
func (b *Bill) Charges(yield func(policy string, units int64) bool) {
	for i := range b.uses {
		if u := &b.uses[i]; b.refusedBy != nil || !yield(u.p.Name, b.owed(u, true)) {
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
