package limiter

import (
	"fmt"
	"math"
	"math/bits"
	"time"

	"weir/internal/base/printable"
)

// Never is the Retry of a request that is larger than the limit itself.
const Never time.Duration = math.MaxInt64

// Unknown is the Retry and Reset of a concurrency limit, which depend on when other requests finish.
const Unknown time.Duration = -1

// maxRefill is the longest time a bucket may take from empty to full: 2^61 ns, 73 years. It keeps every sum of an
// instant (up to 146 years after the start) and two refills within an int64.
const maxRefill = 1 << 61

// Rate is N units every Per, with up to Burst at once. N/Per is kept as an exact fraction.
type Rate struct {
	N     int64         // units, at least 1
	Per   time.Duration // at least 1 ns
	Burst int64         // units, at least 1
}

// Validate rejects fields below 1, and a bucket that would take more than 73 years to refill.
func (r Rate) Validate() error {
	switch {
	case r.N < 1:
		return fmt.Errorf("the rate must be at least 1 unit, not %d", r.N)
	case r.Per < 1:
		return fmt.Errorf("the rate's period must be positive, not %v", printable.ExactDuration(r.Per))
	case r.Burst < 1:
		return fmt.Errorf("the burst must be at least 1 unit, not %d", r.Burst)
	}
	hi, lo := bits.Mul64(uint64(r.Burst), uint64(r.Per))
	if hi < uint64(r.N) {
		if ns, _ := bits.Div64(hi, lo, uint64(r.N)); ns <= maxRefill {
			return nil
		}
	}
	return fmt.Errorf("burst of %d units at %d per %v takes more than 73 years to refill",
		r.Burst, r.N, printable.ExactDuration(r.Per))
}

// Decision is a limiter's answer.
type Decision struct {
	OK    bool          // the units were (Peek: would be) spent
	Left  int64         // units still available; never negative
	Wait  time.Duration // if OK, how long the request must wait; at most Spec.MaxWait
	Retry time.Duration // how long until the same request succeeds if nobody else spends; 0 if OK, Never, or Unknown
	Reset time.Duration // how long until nothing is owed if nobody spends; 0 if so; Unknown for Concurrency in use
}
