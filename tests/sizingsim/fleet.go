//go:build unix

package main

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"weir/internal/base/mono"
	"weir/limiter"
	"weir/limiter/escrow"
	"weir/limiter/keyowner"
)

const (
	tick     = time.Millisecond
	idleTick = 200 * time.Millisecond // for time that is not measured
	epoch    = int64(1_800_000_000 * time.Second)
)

// fleet is the protocol nodes of some gateways that share one limit. Its network delivers every message at once.
type fleet struct {
	gateways []*gateway
	byName   map[string]*gateway
	now      mono.Time
	charge   *limiter.Charge // Requests reuse it, as they do in a gateway.
	waiting  []*limiter.Charge

	messages, bytes int // sent by all gateways
	err             error
}

// gateway has a node of one of the two protocols.
type gateway struct {
	limiter *limiter.Limiter
	counts  *escrow.Node
	owners  *keyowner.Node
	streams []stream
	startAt mono.Time // Gateways start at different times, so that their timers are out of phase.
	stepAt  mono.Time
}

// stream is one direction of a connection between two keyowner nodes.
type stream struct {
	from, to *keyowner.Link
	receiver *keyowner.Node
	spare    []byte
}

// newFleet returns gateways that have joined each other.
func newFleet(size int, spec limiter.Spec) (*fleet, error) {
	f := &fleet{byName: map[string]*gateway{}, now: mono.Time(time.Hour), charge: new(limiter.Charge)}
	var names []string
	for i := range size {
		names = append(names, fmt.Sprintf("gateway-%02d", i))
	}
	join := f.joinOwners
	if spec.Algorithm != limiter.TokenBucket {
		join = f.joinCounts
	}
	var joined []<-chan struct{}
	for i, name := range names {
		g := &gateway{startAt: f.now.Add(rand.N(100 * time.Millisecond))}
		done, err := join(g, name, slices.Delete(slices.Clone(names), i, i+1), spec)
		if err != nil {
			return nil, err
		}
		joined = append(joined, done)
		f.gateways = append(f.gateways, g)
		f.byName[name] = g
	}
	for range time.Second / (10 * tick) {
		f.advance(10 * tick)
	}
	if slices.ContainsFunc(joined, func(c <-chan struct{}) bool { return !fired(c) }) {
		return nil, errors.New("a gateway has not joined")
	}
	return f, f.err
}

func (f *fleet) joinCounts(g *gateway, name string, peers []string, spec limiter.Spec) (joined <-chan struct{}, err error) {
	g.counts = escrow.NewNode(rand.Uint64(), limiter.NewBudget(1<<40).ForCounts())
	table := limiter.NewCountTable(g.counts.Table(1<<escrow.PeriodBits, f.countsNow()), epoch)
	table.Install(spec, escrow.Use{Shared: true, Lenient: true, Limit: spec.Rate.N}, f.now)
	g.limiter, err = table.Limiter("quota", spec)
	return g.counts.Join(name, peers, f.countsNow()), err
}

func (f *fleet) joinOwners(g *gateway, name string, peers []string, spec limiter.Spec) (joined <-chan struct{}, err error) {
	g.owners = limiter.NewOwners(nil, epoch, rand.Uint64())
	g.owners.SetMaxWait(500 * time.Millisecond)
	gossip := limiter.NewFleet(limiter.FleetOptions{Self: 1, Interval: time.Second})
	if g.limiter, err = limiter.New("rate", spec, limiter.Options{Fleet: gossip, Epoch: epoch}); err != nil {
		return nil, err
	}
	joined = g.owners.Join(name, peers, f.now)
	for peer, other := range f.byName {
		here, there := g.owners.Connect(peer, f.now), other.owners.Connect(name, f.now)
		g.streams = append(g.streams, stream{from: here, to: there, receiver: other.owners})
		other.streams = append(other.streams, stream{from: there, to: here, receiver: g.owners})
	}
	return joined, g.limiter.UseOwners(g.owners, false, f.now)
}

func (f *fleet) countsNow() escrow.Time { return escrow.Time(epoch + int64(f.now)) }

func fired(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

func (f *fleet) idle(d time.Duration) {
	for range d / idleTick {
		f.advance(idleTick)
	}
}

// advance runs all gateways once, after d has passed.
func (f *fleet) advance(d time.Duration) {
	f.now = f.now.Add(d)
	for _, g := range f.gateways {
		switch {
		case f.now < g.startAt:
		case g.counts != nil:
			f.carryCounts(g)
		default:
			f.carryOwners(g)
		}
	}
	f.waiting = slices.DeleteFunc(f.waiting, func(c *limiter.Charge) bool {
		return fired(c.Waiting()) && f.finish(c, c.Resume(f.now))
	})
}

func (f *fleet) carryCounts(g *gateway) {
	now := f.countsNow()
	if !fired(g.counts.Wake()) && f.now < g.stepAt {
		return
	}
	calls, next := g.counts.Step(now)
	g.stepAt = f.now.Add(next.Sub(now))
	for _, call := range calls {
		reply, err := f.byName[call.To].counts.Answer(call.Message, now)
		f.note(call.Message, err)
		f.note(reply, g.counts.Replied(call.To, reply, now))
	}
}

func (f *fleet) carryOwners(g *gateway) {
	if fired(g.owners.Wake()) || f.now >= g.stepAt {
		g.stepAt = g.owners.Step(f.now)
	}
	for i := range g.streams {
		for s := &g.streams[i]; fired(s.from.Wake()); {
			if message := g.owners.Flush(s.from, s.spare, f.now); message != nil {
				f.note(message, s.receiver.Receive(s.to, message, f.now))
				s.spare = message
			}
		}
	}
}

// note counts a message, and keeps the first error of a receiver.
func (f *fleet) note(message []byte, err error) {
	f.messages++
	f.bytes += len(message)
	if f.err == nil {
		f.err = err
	}
}

// request spends one unit of a key at a gateway.
func (f *fleet) request(g *gateway, key limiter.Key) {
	c := f.charge
	c.Add(g.limiter, key, 1)
	if !f.finish(c, c.Take(f.now)) {
		f.waiting = append(f.waiting, c)
		f.charge = new(limiter.Charge)
	}
}

// finish ends a request, unless it waits for other gateways. No client reaches its limit, so a refusal is an error.
func (f *fleet) finish(c *limiter.Charge, refusedBy int) (finished bool) {
	if c.Waiting() != nil {
		return false
	}
	if refusedBy >= 0 {
		f.err = errors.New("a request was refused")
	}
	c.Settle(f.now)
	c.Reset()
	return true
}
