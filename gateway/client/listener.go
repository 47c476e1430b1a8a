package client

import (
	"cmp"
	"errors"
	"os"
	"sync/atomic"
	"time"

	"weir/internal/config"
	"weir/internal/config/resolved"
	"weir/internal/net/h2"
	"weir/internal/net/http1"
	"weir/internal/telemetry"
)

// Listener is a compiled listener. It is immutable once SetListeners has it.
type Listener struct {
	*config.Listener
	engine  Engine // nil: the native loop
	head    http1.Limits
	slowest bodyLimits
	floods  [len(floodNames)]*telemetry.Counter

	behavior resolved.Listener

	hosts      *virtualHosts     // nil without virtual hosts
	clientAuth config.ClientAuth // the listener's own, or else the top-level one

	latestName *atomic.Pointer[string] // shared with the listeners that have this address in later configurations
}

// CurrentName returns the name that the listener has now, which differs from Name if a reload has renamed it.
func (l *Listener) CurrentName() string {
	if l.latestName == nil { // It was not made by Compile.
		return l.Name
	}
	return *l.latestName.Load()
}

// floodNames are the configuration keys of the HTTP/2 flood limits.
var floodNames = [...]string{h2.TooManyResets: "resets", h2.TooManyFrames: "control_frames"}

// Listeners holds the listeners of one configuration by name.
type Listeners map[string]*Listener

// UseEngine has e serve the listeners that ask for the engine of that name. Call it before SetListeners.
func (all Listeners) UseEngine(name string, e Engine) {
	for _, l := range all {
		if l.EngineName() == name {
			l.engine = e
		}
	}
}

// succeed hands the connections of each previous listener to the one that has its address now.
func (all Listeners) succeed(previous Listeners) {
	for _, was := range previous {
		for _, now := range all {
			if now != was && now.Address == was.Address {
				now.latestName = was.latestName
				now.latestName.Store(&now.Name)
			}
		}
	}
}

// Compile compiles the listeners of a validated configuration.
func Compile(conf *config.Config, hub *telemetry.Hub) Listeners {
	all := Listeners{}
	for i := range conf.Listeners {
		c := &conf.Listeners[i]
		l := &Listener{
			Listener: c,
			head:     http1.Limits{Bytes: int(c.Limits.HeaderBytes), Fields: c.Limits.Headers},
			slowest:  bodyLimits{minRate: int64(c.Limits.BodyMinRate), grace: c.Limits.BodyGrace, timeout: c.Limits.BodyTimeout},
		}
		l.behavior = resolved.ListenerOf(c)
		l.latestName = new(atomic.Pointer[string])
		l.latestName.Store(&c.Name)
		l.clientAuth = conf.TLS.ClientAuthOf(c)
		if c.VirtualHosts != nil {
			l.hosts = newVirtualHosts(*c.VirtualHosts)
		}
		for flood, name := range floodNames {
			if name != "" {
				l.floods[flood] = hub.Floods(c.Name, name)
			}
		}
		all[c.Name] = l
	}
	return all
}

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

// Errors of a transfer that the gateway ended because the client was too slow.
var (
	ErrSilent  = errors.New("the client sent no data for longer than body_timeout")
	ErrTooSlow = errors.New("the client was slower than body_min_rate")
)

// overriddenBy returns l with the values that a route states.
func (l bodyLimits) overriddenBy(r *config.Route) bodyLimits {
	if r == nil {
		return l
	}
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
		return a.grace - a.behind, ErrTooSlow
	}
	return a.timeout - a.silent, ErrSilent
}

// timeoutAs returns why if err is a timeout, else err.
func timeoutAs(why, err error) error {
	if err != nil && errors.Is(err, os.ErrDeadlineExceeded) {
		return why
	}
	return err
}
