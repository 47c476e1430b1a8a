package balancer

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"weir/internal/base/mono"
	"weir/internal/base/printable"
	"weir/internal/base/system"
)

const (
	hurryFraction = 10 // probes of an endpoint whose state is in doubt come at this fraction of the interval
	hurryPeriod   = 5  // and for so many intervals after it went down

	// downProbeEvery is the longest pause between probes while no endpoint is healthy. The Rise takes less than as long again.
	downProbeEvery = trialEvery / 2
)

// probe probes e until ctx ends: at once, then at the interval, jittered to 70 to 90 % of it.
func (p *Pool) probe(ctx context.Context, e *Endpoint) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	last, begun := mono.Time(0), false
	for {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
		case <-e.kick:
			v := p.view.Load()
			gap := hurried(v.active.Interval)
			if v.down {
				gap = min(gap, downProbeEvery)
			}
			gap -= p.hooks.Now().Sub(last)
			if begun && gap > 0 {
				timer.Reset(gap)
				continue
			}
		}
		last, begun = p.hooks.Now(), true
		c := p.view.Load().active
		if p.hooks.SkipsProbes != nil && p.hooks.SkipsProbes() {
			timer.Reset(hurried(c.Interval))
			continue
		}
		probing, cancel := context.WithTimeout(ctx, c.Timeout)
		err := p.hooks.Probe(probing, e)
		cancel()
		if ctx.Err() != nil {
			return
		}
		timer.Reset(p.probed(e, c.Key, err, p.hooks.Now()))
	}
}

// untilNextProbe returns a random 70 to 90 % of the interval. The wait ends at a multiple of 1 % of the interval, so that the probes
// of many endpoints run in small batches. Waking the process for each one would cost about as much as the probe.
func untilNextProbe(interval time.Duration, now mono.Time) time.Duration {
	grid := max(interval/100, 1)
	wait := time.Duration((0.71 + 0.19*rand.Float64()) * float64(interval))
	return wait - time.Duration(now.Add(wait))%grid
}

func hurried(interval time.Duration) time.Duration {
	return max(interval/hurryFraction, time.Millisecond)
}

// probed takes the result of a probe that asked what key stands for, and returns when the next is due. One that was overtaken
// by a Reconfigure to another key, or to no probes, says nothing. Neither does one for which the gateway had no file.
//
// With no history one probe decides. After that Fall bad ones in a row make an endpoint unhealthy and Rise good ones healthy,
// and while a count is under way probes hurry. A failed probe and then Rise good ones are a recovery, also where Fall was not
// reached: an ejection ends and an open breaker half opens.
func (p *Pool) probed(e *Endpoint, key string, err error, now mono.Time) time.Duration {
	p.mu.Lock()
	c := p.cfg.Active
	if !c.Enabled || c.Key != key || system.IsOutOfFiles(err) {
		p.unlock()
		return hurried(c.Interval)
	}
	_, rejected := errors.AsType[RejectedProbe](err)
	e.answering.running.Store(rejected || err == nil)
	recovered := false
	if err == nil {
		e.good, e.bad = e.good+1, 0
		if e.good >= c.Rise || !e.known {
			recovered = e.dipped || e.unhealthy
			e.dipped = false
		}
	} else {
		e.good, e.bad = 0, e.bad+1
		e.dipped, e.whyUnhealthy = true, err.Error()
		if !e.unhealthy && (e.bad >= c.Fall || !e.known) {
			e.unhealthy, e.downSince, e.since = true, now, now
			p.noteLocked(BecameUnhealthy, e, err.Error())
			p.rebuildLocked(now)
		}
	}
	e.known = true
	if e.unprobed {
		e.unprobed = false
		p.rebuildLocked(now)
	}
	if recovered {
		p.recoverLocked(e, now)
	}
	inDoubt := !e.unhealthy && e.dipped || e.unhealthy && (e.good > 0 || now.Sub(e.downSince) < hurryPeriod*c.Interval)
	next := untilNextProbe(c.Interval, now)
	if inDoubt {
		next = hurried(c.Interval)
	}
	if e.unhealthy && p.view.Load().down {
		next = min(next, downProbeEvery)
		if e.good > 0 {
			next = min(next, downProbeEvery/time.Duration(c.Rise))
		}
	}
	p.unlock()
	if err == nil {
		e.setUnreachable(false) // a standby gets no request that could show this
	}
	if recovered {
		e.breaker.HalfOpen()
	}
	return max(next, time.Millisecond)
}

// recoverLocked takes e back into use.
func (p *Pool) recoverLocked(e *Endpoint, now mono.Time) {
	if e.unhealthy {
		e.unhealthy, e.since = false, now
		e.forgive(now)
		p.noteLocked(BecameHealthy, e, "")
	}
	if e.ejected {
		p.returnLocked(e, now)
	}
	e.onTrial.Store(false)
	e.unreachable.Store(false)
	e.outage.end()
	p.rebuildLocked(now)
}

// rejudgeLocked carries e's health over to a new configuration. Without probes nothing is unhealthy by them; with others than
// before, the state stays until the next probe, which comes at once and decides alone.
func (p *Pool) rejudgeLocked(e *Endpoint, old *Config, now mono.Time) {
	c := &p.cfg.Active
	if !c.Enabled || c.Key != old.Active.Key {
		e.known, e.good, e.bad, e.dipped = false, 0, 0, false
	}
	e.unprobed = e.unprobed && c.Enabled
	if old.Active.Enabled && *c != old.Active {
		e.hurry()
	}
	if !c.Enabled && e.unhealthy {
		p.recoverLocked(e, now)
	}
	if !p.cfg.Passive.enabled() {
		if e.ejected {
			p.returnLocked(e, now)
		}
		e.onTrial.Store(false)
	}
}

// maxEjectFactor bounds the growth of ejections in a row.
const maxEjectFactor = 10

// noteGood counts a good response for passive health. It costs one CAS while nothing fails.
func (e *Endpoint) noteGood(now mono.Time) {
	e.reports.add(1, 0, now)
	if e.failing.Load() != 0 {
		e.failing.Store(0)
		e.newFailures.Store(0)
	}
	if e.onTrial.Load() {
		e.onTrial.Store(false)
		e.pool.usableChanged()
	}
}

// judge returns which threshold of passive health the failures of e have reached, or "".
func (e *Endpoint) judge(now mono.Time) (why string) {
	v := e.pool.view.Load()
	c := &v.passive
	if n := e.failing.Load(); c.ConsecutiveFailures > 0 && n >= int64(c.ConsecutiveFailures) {
		return printable.Count(n, "failure") + " in a row"
	}
	if c.ErrorRate > 0 && v.healthy > 1 {
		all, bad := e.reports.sum(now)
		if all >= uint64(max(c.MinRequests, 1)) && float64(bad) >= c.ErrorRate*float64(all) {
			return fmt.Sprintf("%d of %d requests failed", bad, all)
		}
	}
	return ""
}

// eject takes e out for a while, if that leaves enough. An ejection is in a row with the one before if e was back for less
// time than that one lasted.
func (p *Pool) eject(e *Endpoint, why string, now mono.Time) {
	p.mu.Lock()
	defer p.unlock()
	if e.ejected || !p.canEjectLocked(e) {
		return
	}
	if e.inARow > 0 && now.Sub(e.ejectEnd) >= e.ejectFor {
		e.inARow = 0
	}
	c := &p.cfg.Passive
	e.ejectFor = c.Eject * time.Duration(min(int64(1)<<min(e.inARow, 8), maxEjectFactor))
	e.inARow++
	e.outage.begin(now)
	e.whyEjected = why
	e.ejected, e.ejectEnd, e.since = true, now.Add(e.ejectFor), now
	e.resting = false // one or the other
	p.noteLocked(Ejected, e, fmt.Sprintf("%s; for %v", why, e.ejectFor))
	p.rebuildLocked(now)
	p.nudge() // Run must know when it ends
}

// canEjectLocked reports whether e may go: it is a member in use, MaxEject (at least one) is not reached, and another is left.
func (p *Pool) canEjectLocked(e *Endpoint) bool {
	in, ejected, left, member := 0, 0, 0, false
	for _, m := range p.members {
		if m.draining {
			continue
		}
		in++
		if m.ejected {
			ejected++
		}
		if m == e {
			member = true
		} else if !m.ejected && !m.unhealthy {
			left++
		}
	}
	return member && left > 0 && ejected < p.cfg.Passive.mostOut(in)
}
