package customer

import (
	"maps"
	"slices"
	"time"
)

// ending is the keys and the customers' limits that have an end. Most have none, so a search for ends skips them.
type ending struct {
	keys      map[*key]bool
	customers map[*account]*Customer
}

func (e *ending) addKey(k *key) {
	if k.terms.expires.IsZero() || k.terms.revoked {
		return
	}
	if e.keys == nil {
		e.keys = map[*key]bool{}
	}
	e.keys[k] = true
}

// place notes the customer that now applies to an account. c may be nil.
func (e *ending) place(a *account, c *Customer) {
	delete(e.customers, a)
	hasEnd := func(l Limit) bool { return !l.Until.IsZero() }
	if c == nil || c.Deleted || !slices.ContainsFunc(c.Limits, hasEnd) {
		return
	}
	if e.customers == nil {
		e.customers = map[*account]*Customer{}
	}
	e.customers[a] = c
}

// WithTemporaryLimits returns the customers that have a limit with an end, past or future, in no order. It leaves out deleted ones.
func (d *Directory) WithTemporaryLimits() []*Customer {
	d.writing.Lock()
	defer d.writing.Unlock()
	return slices.Collect(maps.Values(d.ending.customers))
}

// ExpiredKeys returns the keys that expired after one time and by another, in no order. It leaves out revoked keys.
func (d *Directory) ExpiredKeys(after, by time.Time) (all []KeySpec) {
	d.writing.Lock()
	defer d.writing.Unlock()
	for k := range d.ending.keys {
		expired := k.terms.expires.After(after) && !k.terms.expires.After(by)
		if expired && d.find(numberAt(k.hash[:])) == k {
			all = append(all, KeySpec{ID: k.id, Customer: k.owner.name, Expires: k.terms.expires})
		}
	}
	return all
}
