package balancer

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

// The second of two servers fails for 130 s, which both ejects it and opens its breaker. Then it is well again.
func TestReconnect(t *testing.T) {
	const away = 130 * time.Second
	for name, tt := range map[string]struct {
		outcome  Outcome       // result of its requests while it accepts connections but fails
		downFor  time.Duration // last part of the 130 s, in which it accepts no connections
		edit     func(*Config)
		warned   bool
		paused   bool
		wantSoon bool
	}{
		"refuses":                {downFor: away, wantSoon: true},
		"peer's breaker is open": {downFor: away, warned: true, wantSoon: true},
		"only a breaker":         {downFor: away, edit: func(c *Config) { c.Passive = PassiveConfig{} }, wantSoon: true},
		"only ejection":          {downFor: away, edit: func(c *Config) { c.Breaker = BreakerConfig{} }, wantSoon: true},
		"slow start":             {downFor: away, edit: func(c *Config) { c.SlowStart = 5 * time.Second }, wantSoon: true},
		"errors, then restarts":  {outcome: Failure, downFor: 2 * time.Second, wantSoon: true},
		"errors":                 {outcome: Failure},
		"hangs":                  {outcome: Late},
		"ejection is set": {downFor: away, edit: func(c *Config) {
			c.Passive.Eject = 2 * away
			c.ReconnectEndsEjection = false
		}},
		"breaker is set": {downFor: away, edit: func(c *Config) { c.ReconnectHalfOpens = false }},
		"probes decide":  {downFor: away, edit: func(c *Config) { c.Active = testActive() }},
		"pool is paused": {downFor: away, paused: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld()
				back := w.start.Add(away)
				isDown := func() bool { return time.Until(back) > 0 && time.Until(back) <= tt.downFor }
				c := Config{Endpoints: hosts(2), Passive: testPassive(), Breaker: testBreaker()}
				c.ReconnectEndsEjection = true
				c.ReconnectHalfOpens = true
				if tt.edit != nil {
					tt.edit(&c)
				}
				p := newPool(t, c, Hooks{
					Now:         w.now,
					SkipsProbes: func() bool { return tt.paused },
					Connect: func(context.Context, *Endpoint) error {
						if isDown() {
							return errors.New("refused")
						}
						return nil
					},
				})
				go p.Run(t.Context())
				e := member(t, p, 1)
				failed, served := 0, 0
				for time.Since(back) < 5*time.Second {
					time.Sleep(21 * time.Millisecond)
					if tt.warned {
						p.Hear(e.address, 1, BreakerStateOpen, w.now())
					}
					l := lease(t, p, 0, nil, w.now())
					l.Begin(0, w.now())
					outcome := Success
					switch {
					case l.e != e:
					case isDown():
						outcome = Unreachable
						failed++
					case time.Until(back) > 0:
						outcome = tt.outcome
						failed++
					default:
						served++
					}
					l.Report(outcome, time.Millisecond, w.now())
					l.Done(w.now())
				}
				if (served > 0) != tt.wantSoon {
					t.Errorf("the server got %d requests in its first 5 s; want any: %v", served, tt.wantSoon)
				}
				if failed > 30 {
					t.Errorf("%d requests went to the failing server, want 30 at most", failed)
				}
			})
		})
	}
}

func TestReconnectResetsOnlyTheBackoffOfFailedConnects(t *testing.T) {
	for unreachable, want := range map[bool]int{true: 0, false: 1} {
		c := Config{Endpoints: hosts(2), Passive: testPassive(), Breaker: testBreaker()}
		c.ReconnectEndsEjection = true
		c.ReconnectHalfOpens = true
		p := newPool(t, c, Hooks{})
		e := member(t, p, 1)
		fail(e, 10, second(1))
		e.setUnreachable(unreachable)
		p.reconnected(e, second(2))
		if e.inARow != want || e.breaker.openings != want {
			t.Errorf("unreachable %v: %d ejections and %d openings still count, want %d", unreachable, e.inARow, e.breaker.openings, want)
		}
	}
}
