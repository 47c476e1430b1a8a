package request

import "slices"

// This file is about a configuration's own dimension with the name customer. If the client chooses its value, an API key
// overrules it: no header may spend as another customer than the key's.

// findOverruled notes that dimension. An expression reads only the dimensions before it.
func (s *Rules) findOverruled() {
	chosen := make([]bool, len(s.Dimensions))
	for i := range s.Dimensions {
		d := &s.Dimensions[i]
		chosen[i] = slices.Contains([]source{fromHeader, fromCookie, fromQuery, fromList, fromParam}, d.from)
		if d.prog != nil {
			reads := d.prog.Reads()
			chosen[i] = len(reads.Headers)+len(reads.Query) > 0 || slices.ContainsFunc(d.prog.Uses(), func(used int) bool { return chosen[used] })
		}
		chosen[i] = (chosen[i] || d.readsBody) && !d.trusted
		if chosen[i] && d.Name == "customer" {
			s.overruled = new(*d)
			d.yields = true
		}
	}
}

// sourceOf returns where this request has the value of d from.
func (r *Request) sourceOf(d *Dimension) source {
	if d.yields && r.Caller.KeyID != "" {
		return fromCustomer
	}
	return d.from
}

// ContradictsKey reports whether the client has named another customer than its key's. The endpoint, and a route's condition,
// would go by that name.
func (r *Request) ContradictsKey() bool {
	d := r.Rules.overruled
	if d == nil || r.Caller.KeyID == "" {
		return false
	}
	sent := r.Value(d)
	return sent != d.def && sent != r.Caller.Name
}

// FromCaller reports whether the proof decides dimension i of this request, so that nothing else may set it.
func (r *Request) FromCaller(i int) bool {
	d := &r.Rules.Dimensions[i]
	return r.sourceOf(d) >= fromCustomer || (d.namesCustomer && r.Caller.ProvenCustomer() != nil)
}
