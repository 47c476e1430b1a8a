package gateway

import (
	"cmp"
	"errors"
	"os"
	"time"

	"weir/config"
	"weir/internal/http1"
)

// bodyLimits says how slowly a client may send or read a body. Zero durations are `auto` in the configuration.
type bodyLimits struct {
	minRate int64 // bytes per second; 0 is no minimum
	grace   time.Duration
	timeout time.Duration
}

const (
	usualTimeout = 60 * time.Second // nginx's client_body_timeout and send_timeout
	usualRate    = 1 << 10          // the default of body_min_rate
	shortGrace   = 5 * time.Second  // for operators who ask for more than usualRate
)

// Why the gateway ends a transfer.
var (
	errSilent  = errors.New("the client was silent for longer than body_timeout")
	errTooSlow = errors.New("the client was slower than body_min_rate")
)

// overriddenBy returns l with the values that a route states.
func (l bodyLimits) overriddenBy(r *config.Route) bodyLimits {
	if r.BodyMinRate != nil {
		l.minRate = int64(*r.BodyMinRate)
	}
	if r.BodyGrace != nil {
		l.grace = *r.BodyGrace
	}
	if r.BodyTimeout != nil {
		l.timeout = *r.BodyTimeout
	}
	return l
}

// forUpload returns the allowance of a request body. Without a minimum rate, a body may pause for as long as a connection may be idle.
func (l bodyLimits) forUpload(idle time.Duration) allowance {
	if l.minRate > 0 {
		idle = 0
	}
	return l.allow(idle)
}

// forDownload returns the allowance of a response body. Framed clients (TLS, HTTP/2) take bytes by records and windows, so they
// get the time that two buffers need at the minimum rate.
func (l bodyLimits) forDownload(framed bool) allowance {
	if !framed || l.minRate == 0 {
		return l.allow(0)
	}
	return l.allow(shortGrace + 2*http1.LargeBuffer*time.Second/time.Duration(l.minRate))
}

// allow returns a full allowance in which no automatic duration is shorter than least.
func (l bodyLimits) allow(least time.Duration) allowance {
	if l.minRate > usualRate && l.timeout == 0 {
		l.grace = cmp.Or(l.grace, max(shortGrace, least))
	}
	l.timeout = cmp.Or(l.timeout, max(usualTimeout, least))
	l.grace = cmp.Or(l.grace, 2*l.timeout)
	return allowance{bodyLimits: l}
}

// allowance tracks how much longer the gateway will wait for a client in one direction. Waiting puts the client behind, and each
// byte makes up 1/minRate seconds. It may fall behind by grace, and can't get ahead: a fast start doesn't pay for a slow attack.
// Time spent waiting for the endpoint or the shaper is never charged.
type allowance struct {
	bodyLimits
	behind time.Duration
	silent time.Duration // since the last byte
}

// spend charges a wait in which n bytes moved.
func (a *allowance) spend(waited time.Duration, n int64) {
	if a.silent += waited; n > 0 {
		a.silent = 0
	}
	if a.minRate > 0 {
		a.behind = time.Duration(max(0, float64(a.behind+waited)-float64(n)/float64(a.minRate)*float64(time.Second)))
	}
}

// left returns how long the next wait may last, and the limit that ends it.
func (a *allowance) left() (time.Duration, error) {
	if a.minRate > 0 && a.grace-a.behind < a.timeout-a.silent {
		return a.grace - a.behind, errTooSlow
	}
	return a.timeout - a.silent, errSilent
}

// bodyLimits returns the limits of this request: its route's, else its listener's.
func (x *h1) bodyLimits() bodyLimits {
	if r := x.Exchange.route; r != nil {
		return x.conn.conf.slowest.overriddenBy(r.conf)
	}
	return x.conn.conf.slowest
}

// timeoutAs returns why if err is a timeout, else err.
func timeoutAs(why, err error) error {
	if err != nil && errors.Is(err, os.ErrDeadlineExceeded) {
		return why
	}
	return err
}
