package keyowner

import (
	"math"
	"time"

	"weir/internal/base/mono"
)

// Key identifies a bucket within a table.
type Key struct{ Hi, Lo uint64 }

// Terms are the numbers of a limit. Every request carries them, so an owner needs no configuration.
type Terms struct {
	Algorithm uint8 // Only the Ledger interprets Algorithm, MaxWait and Parts.
	MaxWait   time.Duration
	Parts     int
	Limit     int64 // in units for each Per
	Per       time.Duration
	Burst     int64 // the most units that a key can have left

	Permits      bool // Units are held until their charge is closed, and the table has no Ledger.
	Paced        bool // The owner gives each request its turn, so there are no allowances.
	AlwaysSoon   bool // A request that only open charges keep out gets Soon, even if its units refill earlier.
	WaitsForLost bool // The permits of a gateway that does not answer stay in use.
}

// allowance returns how many units of a key a gateway may spend before the owner has confirmed them.
func (t *Terms) allowance(members int) int64 {
	if t.Paced || members < 2 {
		return 0
	}
	return t.Burst / int64(2*members)
}

// isFast reports whether the limit is a rate of over 200 units a second.
func (t *Terms) isFast() bool { return !t.Permits && t.Per/time.Duration(t.Limit) < 5*time.Millisecond }

// isSlow reports whether a bucket takes an hour or more to refill, so that gateways save it.
func (t *Terms) isSlow() bool { return t.refillTakes(time.Hour) }

// refillTakes reports whether an empty bucket takes at least d to refill.
func (t *Terms) refillTakes(d time.Duration) bool {
	return float64(t.Per)*float64(t.Burst) >= float64(d)*float64(t.Limit)
}

// reserve returns the sum of the allowances. The owner has none.
func (t *Terms) reserve(members int) int64 { return t.allowance(members) * int64(members-1) }

// Special values of Decision.Retry and Decision.Reset, as in package limiter.
const (
	Never   time.Duration = math.MaxInt64
	Unknown time.Duration = -1
	Soon                  = time.Second - 1
)

// Decision is a limiter.Decision.
type Decision struct {
	OK    bool
	Left  int64
	Wait  time.Duration
	Retry time.Duration
	Reset time.Duration
}

// after returns d as it reads once some time has passed.
func (d Decision) after(elapsed time.Duration) Decision {
	shorten := func(v time.Duration) time.Duration {
		if v <= 0 || v == Never || v == Soon {
			return v
		}
		return max(1, v-max(0, elapsed))
	}
	d.Retry = shorten(d.Retry)
	d.Reset = shorten(d.Reset)
	return d
}

// permitDecision is the decision for n permits while some are in use.
func permitDecision(limit, inUse, n int64) Decision {
	d := Decision{OK: n == 0 || n <= limit-inUse, Left: max(0, limit-inUse)}
	switch {
	case d.OK:
		d.Left -= n
	case n > limit:
		d.Retry = Never
	default:
		d.Retry = Unknown
	}
	if inUse > 0 || d.OK && n > 0 {
		d.Reset = Unknown
	}
	return d
}

// Spend says that units were spent at a time. A list of them, oldest first, is the portable form of a bucket.
type Spend struct {
	At    mono.Time
	Units int64
}

// Receipt describes a charge for its refund.
type Receipt struct {
	At    mono.Time // when it was made
	Until mono.Time // when it has refilled
	Mark  any       // The ledger that made the charge may identify it more exactly. It may be nil.
}

// A Ledger holds the buckets of one table. It has the true bucket of each key that this gateway owns, and an estimate of other
// keys. Peek, Decide and Spend may run in parallel for different keys. All other calls run alone.
// If there is no memory for a key, the key shares a bucket, and kept is false.
type Ledger interface {
	// Peek returns the decision for n units, and changes nothing.
	Peek(k Key, t Terms, n int64, now mono.Time) Decision
	// Decide is Peek for a request that counts: the key's bucket follows the terms from now on.
	Decide(k Key, t Terms, n int64, now mono.Time) (d Decision, kept bool)
	// Spend charges units whatever is left, and returns how the key stands afterwards. It sets the Mark of r unless r is nil.
	Spend(k Key, t Terms, s Spend, r *Receipt, now mono.Time) (d Decision, kept bool)
	// Refund gives back n units of a charge, except those that have refilled.
	Refund(k Key, t Terms, n int64, r Receipt, now mono.Time)
	// Credit gives back up to n units of any charges.
	Credit(k Key, n int64, now mono.Time)
	// Export appends the key's bucket to a list.
	Export(list []Spend, k Key, now mono.Time) []Spend
	// Import gives the key an exported bucket. Unless replace is set, the key keeps its own bucket if that has less left.
	Import(k Key, t Terms, list []Spend, replace bool, now mono.Time)
	// Each visits the keys that owe units in one of the ledger's LedgerParts. visit may call the ledger.
	Each(part int, now mono.Time, visit func(Key, Terms))
	// SetTerms changes the numbers of the keys that have no others.
	SetTerms(t Terms, now mono.Time)
	// Close frees the ledger's memory.
	Close()
}

// LedgerParts is the number of parts in which a ledger is scanned, so that requests can be served in between.
const LedgerParts = 256

// Budget bounds the memory that owners use for keys beside their ledgers.
type Budget interface {
	Fits(bytes int64) bool
	Add(bytes int64)
}
