package cost

import (
	"sync"
	"time"
)

// correctionLag is the time that a correction gets to reach Redis.
const correctionLag = time.Second

// Account names a customer's count in one quota.
type Account struct{ Policy, Customer string }

// Reservation is the estimate that a running request has been charged.
type Reservation struct {
	Account
	Units   int64
	InRedis bool

	Checkpoint int64 // This was the number of the customer's top-up checkpoint when the request began.
	Base       int64 // This was the customer's limit without top-ups.
}

// Reserved sums up the reservations of an account. Redis can't tell estimates from final costs, so its readers subtract them.
type Reserved struct {
	Requests int   // It includes running requests whose estimate is 0, or is not in Redis.
	Running  int64 // These units in Redis are the estimates of running requests.
	Ended    int64 // These are the estimates of requests that have just ended. Redis may not have their corrections yet.
}

// Plus returns the sum of r and other.
func (r Reserved) Plus(other Reserved) Reserved {
	r.Requests += other.Requests
	r.Running += other.Running
	r.Ended += other.Ended
	return r
}

// Reservations tracks the requests that may still correct a customer's count. The zero value is empty. It is safe for
// concurrent use.
type Reservations struct {
	mu      sync.Mutex
	running map[*Reservation]struct{}
	sums    map[Account]Reserved
}

// Reserve adds a request's estimate. The caller must not change it before Release.
func (all *Reservations) Reserve(r *Reservation) {
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.running == nil {
		all.running = map[*Reservation]struct{}{}
		all.sums = map[Account]Reserved{}
	}
	all.running[r] = struct{}{}
	all.addLocked(r.Account, Reserved{Requests: 1, Running: r.unitsInRedis()})
}

// Release removes the estimate of a request whose cost is final. A second call does nothing.
func (all *Reservations) Release(r *Reservation) {
	all.mu.Lock()
	defer all.mu.Unlock()
	if _, isRunning := all.running[r]; !isRunning {
		return
	}
	delete(all.running, r)
	account, units := r.Account, r.unitsInRedis()
	all.addLocked(account, Reserved{Requests: -1, Running: -units, Ended: units})
	if units > 0 {
		time.AfterFunc(correctionLag, func() { all.forgetEnded(account, units) })
	}
}

func (all *Reservations) forgetEnded(a Account, units int64) {
	all.mu.Lock()
	defer all.mu.Unlock()
	all.addLocked(a, Reserved{Ended: -units})
}

func (r *Reservation) unitsInRedis() int64 {
	if r.InRedis {
		return r.Units
	}
	return 0
}

func (all *Reservations) addLocked(a Account, change Reserved) {
	if sum := all.sums[a].Plus(change); sum == (Reserved{}) {
		delete(all.sums, a)
	} else {
		all.sums[a] = sum
	}
}

// Of returns the sums of an account.
func (all *Reservations) Of(a Account) Reserved {
	all.mu.Lock()
	defer all.mu.Unlock()
	return all.sums[a]
}

// Running returns the reservations of all running requests.
func (all *Reservations) Running() []Reservation {
	all.mu.Lock()
	defer all.mu.Unlock()
	copies := make([]Reservation, 0, len(all.running))
	for r := range all.running {
		copies = append(copies, *r)
	}
	return copies
}
