package cost

import (
	"hash/maphash"
	"sync"
	"time"
)

const (
	correctionLag     = time.Second // This is the time that a correction gets to reach Redis.
	reservationShards = 64
)

var shardSeed = maphash.MakeSeed()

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
// concurrent use, and requests of different customers seldom share a lock.
type Reservations struct {
	shards [reservationShards]reservationShard
}

type reservationShard struct {
	mu      sync.Mutex
	running map[*Reservation]struct{}
	sums    map[Account]Reserved
	_       [64]byte // This keeps the locks in different cache lines.
}

func (all *Reservations) shardOf(a Account) *reservationShard {
	return &all.shards[maphash.String(shardSeed, a.Customer)%reservationShards]
}

// Reserve adds a request's estimate. The caller must not change it before Release.
func (all *Reservations) Reserve(r *Reservation) {
	s := all.shardOf(r.Account)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.running == nil {
		s.running = map[*Reservation]struct{}{}
		s.sums = map[Account]Reserved{}
	}
	s.running[r] = struct{}{}
	s.addLocked(r.Account, Reserved{Requests: 1, Running: r.unitsInRedis()})
}

// Release removes the estimate of a request whose cost is final. A second call does nothing.
func (all *Reservations) Release(r *Reservation) {
	s := all.shardOf(r.Account)
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, isRunning := s.running[r]; !isRunning {
		return
	}
	delete(s.running, r)
	account, units := r.Account, r.unitsInRedis()
	s.addLocked(account, Reserved{Requests: -1, Running: -units, Ended: units})
	if units > 0 {
		time.AfterFunc(correctionLag, func() { s.forgetEnded(account, units) })
	}
}

func (s *reservationShard) forgetEnded(a Account, units int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.addLocked(a, Reserved{Ended: -units})
}

func (r *Reservation) unitsInRedis() int64 {
	if r.InRedis {
		return r.Units
	}
	return 0
}

func (s *reservationShard) addLocked(a Account, change Reserved) {
	if sum := s.sums[a].Plus(change); sum == (Reserved{}) {
		delete(s.sums, a)
	} else {
		s.sums[a] = sum
	}
}

// Of returns the sums of an account.
func (all *Reservations) Of(a Account) Reserved {
	s := all.shardOf(a)
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.sums[a]
}

// Running returns the reservations of all running requests. Those of one customer are of one moment.
func (all *Reservations) Running() (copies []Reservation) {
	for i := range all.shards {
		s := &all.shards[i]
		s.mu.Lock()
		for r := range s.running {
			copies = append(copies, *r)
		}
		s.mu.Unlock()
	}
	return copies
}
