package cost

import (
	"sync"
	"time"
)

// correctionLag is the time that a correction gets to reach Redis.
const correctionLag = time.Second

// Account names a customer's count in one quota.
type Account struct{ Policy, Customer string }

// Reservations adds up the estimates that running requests have been charged in Redis, which can't tell them from final costs.
// The zero value is empty. It is safe for concurrent use.
type Reservations struct {
	mu    sync.Mutex
	units map[Account]int64
}

// Reserve adds an estimate. Call release once, when the request has ended.
func (r *Reservations) Reserve(a Account, units int64) (release func()) {
	r.add(a, units)
	return func() { time.AfterFunc(correctionLag, func() { r.add(a, -units) }) }
}

func (r *Reservations) add(a Account, units int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.units == nil {
		r.units = map[Account]int64{}
	}
	r.units[a] += units
	if r.units[a] == 0 {
		delete(r.units, a)
	}
}

// Of returns the units of an account that may still be refunded.
func (r *Reservations) Of(a Account) int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.units[a]
}
