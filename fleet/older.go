package fleet

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"sync"
	"time"

	"weir/cluster"
	"weir/gateway/quota"
	"weir/internal/base/mono"
	"weir/limiter"
)

// During an upgrade, gateways of older versions share quotas by frames. This file exchanges spending with them.

const (
	tellOlderEvery = 100 * time.Millisecond
	askOlderEvery  = 500 * time.Millisecond
	keptStates     = 4
	retellAfter    = 5 * time.Second // frames get lost

	// readingsTopic is where a gateway lists its own part of its fullest quotas. Older ones send no frames about keys far from the limit.
	readingsTopic = "forecast.readings.1"
)

// ID returns the number by which frames name a gateway.
func ID(name string) uint64 { return cluster.ID(name) }

// IsOlder reports whether a call has failed because the other gateway's release lacks it.
func IsOlder(err error) bool { return errors.Is(err, ErrOld) || errors.Is(err, ErrNoHandler) }

// olderGateways is the set of members that don't know the counts' topic.
type olderGateways struct {
	names sync.Map
	found chan struct{} // It gets a signal whenever one of them is called, and has room for one.

	mu      sync.Mutex
	states  [][]byte // received before the stored policies were known
	started bool
}

// keep copies a state for CatchUp.
func (o *olderGateways) keep(state []byte) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if !o.started && len(o.states) < keptStates {
		o.states = append(o.states, slices.Clone(state))
	}
}

func (o *olderGateways) takeStates() (states [][]byte) {
	o.mu.Lock()
	defer o.mu.Unlock()
	states, o.states = o.states, nil
	o.started = true
	return states
}

// CatchUp learns what older gateways have spent. Call it once all policies are installed, before the first request.
func (f *Fleet) CatchUp(ctx context.Context) {
	if f == nil || f.joined.Load() == nil {
		return
	}
	for _, state := range f.older.takeStates() {
		f.hearOlderState(state)
	}
	f.tellOlder(f.askOlder(ctx))
}

func (o *olderGateways) set(name string, older bool) {
	if older {
		o.names.Store(name, true)
		signal(o.found)
	} else {
		o.names.Delete(name)
	}
}

func (o *olderGateways) has(name string) bool {
	_, ok := o.names.Load(name)
	return ok
}

func (f *Fleet) olderMembers() []string {
	return slices.DeleteFunc(f.others(), func(name string) bool { return !f.older.has(name) })
}

// bridgeOlder tells older gateways what this one spends, and asks what they do, until ctx ends.
func (f *Fleet) bridgeOlder(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-f.older.found:
			f.bridgeWhileOlder(ctx)
		}
	}
}

// bridgeWhileOlder returns when no older gateway is left, or ctx ends.
func (f *Fleet) bridgeWhileOlder(ctx context.Context) {
	told := map[limiter.Tally]bool{}
	tell := time.Tick(tellOlderEvery)
	ask := time.Tick(askOlderEvery)
	retell := time.Tick(retellAfter)
	for len(f.olderMembers()) > 0 {
		var tallies []limiter.Tally
		select {
		case <-ctx.Done():
			return
		case <-retell:
			clear(told)
		case <-ask:
			tallies = f.askOlder(ctx)
		case <-tell:
			tallies = f.gw.Snapshot().Policies.OlderTallies()
		}
		tallies = slices.DeleteFunc(tallies, func(t limiter.Tally) bool { return told[t] })
		for _, t := range tallies {
			told[t] = true
		}
		f.tellOlder(tallies)
	}
}

func (f *Fleet) tellOlder(tallies []limiter.Tally) {
	if len(tallies) == 0 || len(f.olderMembers()) == 0 {
		return
	}
	for _, frame := range f.Limits.Tell(tallies, mono.Now()) {
		f.node.Broadcast(cluster.KindSpending, frame)
	}
}

// askOlder takes in the older gateways' readings, and returns this gateway's tallies for the same keys. An older gateway that is told
// of a key reports it from then on, and when it leaves.
func (f *Fleet) askOlder(ctx context.Context) (own []limiter.Tally) {
	ctx, cancel := context.WithTimeout(ctx, 2*askOlderEvery)
	defer cancel()
	policies := f.gw.Snapshot().Policies
	for _, name := range f.olderMembers() {
		var sheet struct {
			Readings []quota.Reading
		}
		body, err := f.Reach(ctx, name, readingsTopic, nil)
		if err != nil || json.Unmarshal(body, &sheet) != nil {
			continue
		}
		for _, r := range sheet.Readings {
			t, shared := policies.OlderTally(r.Identity, r.Hash)
			if !shared || !mono.Now().Wall().Before(r.End) || mono.Now().Wall().Before(r.Start) {
				continue
			}
			own = append(own, t)
			t.Node, t.Units = cluster.ID(name), r.Own
			policies.HearOlder(t)
		}
	}
	return own
}

// hearOlderState takes in the lines of an older gateway's state: its own, and those of gateways that cannot speak for themselves.
func (f *Fleet) hearOlderState(state []byte) {
	policies := f.gw.Snapshot().Policies
	limiter.StateTallies(state, policies.OlderLimit, func(t limiter.Tally, hearsay bool) {
		if !hearsay || !f.Limits.IsPeer(t.Node) {
			policies.HearOlder(t)
		}
	})
}
