package tls

import (
	"time"

	"weir/internal/base/backoff"
)

const (
	firstOutageRetry = time.Second
	lastOutageRetry  = 10 * time.Second
	// An authority that responds with errors may count each order against its limits. So once it has done that for
	// longErrors, it is asked only every lastErrorRetry.
	longErrors     = 5 * time.Minute
	lastErrorRetry = time.Minute
	maxRateLimit   = 24 * time.Hour // of a Retry-After that is honoured
)

// Let's Encrypt pauses a name after 1,152 failed validations in a row, and forgives one a day.
const (
	day = 24 * time.Hour

	hourlyRefusals = 72            // orders before validations slow down, which take about two days
	slowdownStep   = 4 * time.Hour // growth of the pause with each further one
	urgentBefore   = 7 * day       // time before an expiry in which validations stay hourly
	urgentAfter    = 3 * day       // the same after it
	maxReloads     = 100           // reloads that end a pause, since a script may reload every minute
)

// orderRetry spaces one domain's attempts. Outages and refusals back off separately, so that an outage in between does
// not hasten the next validation.
type orderRetry struct {
	outage, refusal backoff.Backoff
	errorsSince     time.Time
	refusals        int
	limitedUntil    time.Time // end of the wait that the authority has asked for
	reloads         int
}

func newOrderRetry(t timing) orderRetry {
	return orderRetry{
		outage:  backoff.Backoff{Min: min(firstOutageRetry, t.acmeRetry)},
		refusal: backoff.Backoff{Min: t.acmeRetry},
	}
}

// catchUp counts the refusals of other gateways and earlier runs, so that a fleet backs off as one gateway does.
func (r *orderRetry) catchUp(refusals int) {
	for r.refusals < refusals {
		r.next(orderFailure{}, 0)
	}
}

// next returns the pause after a failure. left is the time until the certificate in use expires, or 0 without one.
func (r *orderRetry) next(f orderFailure, left time.Duration) time.Duration {
	longest := time.Hour
	if left > 0 {
		longest = min(longest, max(left/4, minPause))
	}
	if !f.outage {
		r.outage.Reset()
		r.errorsSince = time.Time{}
		r.refusals++
		r.limitedUntil = time.Now().Add(f.retryAfter)
		if f.unproven && r.isSlow(left) {
			return r.slowPause(left)
		}
		r.refusal.Max = longest
		return max(r.refusal.Next(), f.retryAfter)
	}
	if f.responded && r.errorsSince.IsZero() {
		r.errorsSince = time.Now()
	}
	r.outage.Max = min(longest, lastOutageRetry)
	if f.responded && time.Since(r.errorsSince) > longErrors {
		r.outage.Max = min(longest, lastErrorRetry)
	}
	return r.outage.Next()
}

// hasFailedLong reports whether the remaining validations must be spared, so that an order tries only one challenge.
func (r *orderRetry) hasFailedLong() bool { return r.refusals > hourlyRefusals }

// isSlow reports whether orders come less than hourly. left is as for next.
func (r *orderRetry) isSlow(left time.Duration) bool {
	isUrgent := left != 0 && -urgentAfter < left && left <= urgentBefore
	return r.hasFailedLong() && !isUrgent
}

// slowPause returns a pause of up to a day, which ends when the renewal becomes urgent.
func (r *orderRetry) slowPause(left time.Duration) time.Duration {
	pause := min(time.Duration(r.refusals-hourlyRefusals)*slowdownStep, day)
	if left > 0 {
		return min(pause, left-urgentBefore)
	}
	return pause
}

// takeReload reports whether a reload may end the current pause, and counts it.
func (r *orderRetry) takeReload(now time.Time) bool {
	if now.Before(r.limitedUntil) {
		return false
	}
	r.reloads++
	return r.reloads <= maxReloads
}
