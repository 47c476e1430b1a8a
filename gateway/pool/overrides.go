package pool

import (
	"math/rand/v2"
	"sync"
	"time"

	"weir/internal/base/mono"
	"weir/internal/config"
	"weir/internal/config/resolved"
	"weir/internal/net/grpc"
)

// This file gives a visit its retry settings and timeouts. They are the pool's, unless the route overrides them.

// Overrides are a route's own retry settings, timeouts and hold. They are safe for concurrent use, and nil overrides nothing.
type Overrides struct {
	route   *config.Route
	retry   config.RouteRetry
	retryOn *retryOn // retryOn is nil unless retry.On is set.

	behavior resolved.Route

	// missedAt holds each *Pool at which the route has timed out, until an endpoint of that pool responds to the route in time.
	missedAt sync.Map
}

// NewOverrides returns nil for a route that overrides nothing.
func NewOverrides(c *config.Route) (*Overrides, error) {
	o := &Overrides{route: c, behavior: resolved.RouteOf(c)}
	if c.Retry == nil && !o.boundsHead() && !o.HoldsBody() {
		return nil, nil
	}
	if c.Retry != nil {
		o.retry = *c.Retry
	}
	if o.retry.On == nil {
		return o, nil
	}
	on, err := parseRetryOn(*o.retry.On)
	o.retryOn = &on
	return o, err
}

func (o *Overrides) attempts(p *Pool) int {
	if o == nil || o.retry.Attempts == nil {
		return p.Conf.Retry.Attempts
	}
	return *o.retry.Attempts
}

// conditions returns the results that call for another attempt.
func (o *Overrides) conditions(p *Pool) *retryOn {
	if o == nil || o.retryOn == nil {
		return &p.retryOn
	}
	return o.retryOn
}

// conditionNames is conditions as the configuration spells them.
func (o *Overrides) conditionNames(p *Pool) []string {
	if o == nil || o.retry.On == nil {
		return p.Conf.Retry.On
	}
	return *o.retry.On
}

// backoff draws the wait that follows a number of attempts.
func (o *Overrides) backoff(p *Pool, tries int) time.Duration {
	switch {
	case o != nil && o.retry.Backoff != nil:
		least := *o.retry.Backoff
		return least + rand.N(least/2+1)
	case tries > 1:
		return rand.N(p.Conf.Retry.Backoff<<min(tries-2, 6) + 1)
	}
	return 0
}

func (o *Overrides) hasAttemptTimeout() bool { return o != nil && o.route.AttemptTimeout != nil }

// boundsHead reports whether the file gives the route a timeout for response heads.
func (o *Overrides) boundsHead() bool { return o != nil && !o.behavior.CallsExtendTimeout }

// HoldsBody reports whether the file says that the route's responses keep their permits to the end.
func (o *Overrides) HoldsBody() bool { return o != nil && o.behavior.HoldsStreams }

// headTimeout returns how long one attempt may wait for its response head. 0 is no limit.
func (o *Overrides) headTimeout(p *Pool) time.Duration {
	if o.hasAttemptTimeout() {
		return *o.route.AttemptTimeout
	}
	return p.Conf.Timeout.ResponseHeader
}

// isMissedAt reports whether no endpoint of p has responded to the route since the route's timeout last expired there.
func (o *Overrides) isMissedAt(p *Pool) bool {
	if !o.hasAttemptTimeout() {
		return false
	}
	_, isMissed := o.missedAt.Load(p)
	return isMissed
}

// HeadDue is [Pool.HeadDue] with the route's attempt timeout.
func (v *Visit) HeadDue(sent, due mono.Time) mono.Time {
	return v.Pool.headDueWithin(v.Extend(v.Overrides.headTimeout(v.Pool)), sent, due)
}

// IdleTimeout returns the pool's timeout.idle as it applies to the route.
func (v *Visit) IdleTimeout() time.Duration {
	if v.Overrides == nil {
		return v.Pool.Conf.Timeout.Idle
	}
	return v.Overrides.route.IdleTimeout(v.Pool.Conf)
}

// Stall returns how long an endpoint may leave the request unread.
func (v *Visit) Stall() time.Duration {
	if v.isCall {
		return stallWithin(v.CallIdleTimeout())
	}
	return stallWithin(v.IdleTimeout())
}

// routeTimedOut reports whether a route with an attempt timeout gave up on the last attempt sooner than the pool would have.
// Other routes may find the endpoint fast enough, so the balancer must judge that wait as it does an impatient client's.
func (v *Visit) routeTimedOut() bool {
	if !v.Overrides.hasAttemptTimeout() {
		return false
	}
	sent := v.HeadAt.Add(-v.waited())
	if poolDue := v.Pool.HeadDue(sent, 0); poolDue != 0 && v.HeadAt >= poolDue {
		return false
	}
	if v.Result.Fault == NoFault { // A gRPC endpoint may report a deadline that is not the pool's.
		return v.Result.Code == grpc.DeadlineExceeded && v.Due != 0
	}
	// An endpoint that leaves the request unread times out before the route's deadline.
	due := v.HeadDue(sent, v.Due)
	return v.Result.Fault == FaultTimeout && due != 0 && v.HeadAt >= due
}
