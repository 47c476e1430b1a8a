package proof

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"weir/internal/base/backoff"
	"weir/internal/cluster/rpc"
	"weir/internal/usage/books"
	"weir/internal/usage/report"
)

const (
	// freshFor is how long after its last heartbeat a run that can't be called may still be alive.
	freshFor = 3*heartbeatEvery + clockSkew
	// A patient audit looks in the database for the next heartbeat of such a run.
	heartbeatWait = heartbeatEvery + 2*time.Second
	// If that heartbeat is older than the audit, because it was delayed or its clock is behind, the audit waits for one more.
	secondHeartbeatWait = heartbeatWait + heartbeatEvery
	heartbeatPoll       = 250 * time.Millisecond
	// A patient audit first tries the addresses that are no members. One that doesn't answer in this time is no stranger.
	rejoinWait = 500 * time.Millisecond
	// A run serves a moment before all peers list it as a member. A patient audit waits for one that is younger than this.
	joinsWithin = 2 * time.Second
	joinPoll    = 20 * time.Millisecond
)

// Audit implements report.Proof.
func (k *Keeper) Audit(ctx context.Context, c report.Census) report.Findings {
	result := k.audit(ctx, c)
	if ctx.Err() == nil {
		k.acceptCrashes(ctx, result.gaps)
		k.last.Store(result)
	}
	found := report.Findings{Skip: result.skip}
	for _, g := range result.gaps {
		found.Gaps = append(found.Gaps, g.Gap)
	}
	return found
}

// audited is the result of an audit.
type audited struct {
	gaps []gap // sorted by gateway and time
	held books.Journals
	skip map[string][]string
}

// FleetHolds returns the records that the last audit found in the fleet's stores.
func (k *Keeper) FleetHolds() books.Journals {
	copied := books.Journals{}
	copied.Merge(k.last.Load().held)
	return copied
}

// Open implements report.Proof.
func (k *Keeper) Open() (open []report.Gap) {
	for _, g := range k.last.Load().gaps {
		if g.Accepted == nil {
			open = append(open, g.Gap)
		}
	}
	return open
}

func (k *Keeper) audit(ctx context.Context, c report.Census) *audited {
	e := &evidence{
		settings: k.own.current(),
		silent:   maps.Clone(c.Failed),
		alive:    map[string]bool{},
		unread:   map[string]bool{},
	}
	if c.Patient {
		k.lookForStrangers(ctx)
		k.awaitNewcomers(ctx)
	}
	gaps := k.gatherLedgers(ctx, c, e)
	// The counts are older than the stores' answers, so a store that is up to date holds at least that much.
	e.known = k.ledger.all()
	e.sightings = sightings(e.known)
	e.now = time.Now().UTC()
	e.running = k.Peers.Running()
	e.goneAfter = k.goneAfter()
	stores, unreadable := k.gatherStores(ctx, c, e)
	held, skip, copied := countOnce(stores, e.now)
	e.held = held
	gaps = slices.Concat(gaps, unreadable, copied, e.censusGaps(c.Gaps), e.runGaps(), e.incidentGaps())
	gaps = finish(gaps, e.known)
	slices.SortStableFunc(gaps, func(a, b gap) int { return cmp.Or(cmp.Compare(a.Gateway, b.Gateway), a.From.Compare(b.From)) })
	return &audited{gaps: gaps, held: held, skip: skip}
}

// lookForStrangers also finds a gateway that has only just started.
func (k *Keeper) lookForStrangers(ctx context.Context) {
	looking, cancel := context.WithTimeout(ctx, rejoinWait)
	defer cancel()
	k.Peers.Rejoin(looking)
	if len(k.Peers.Strangers()) == 0 {
		return
	}
	delivering, cancel := context.WithTimeout(ctx, rejoinWait)
	defer cancel()
	_ = k.Checkpoint(delivering) // puts them into the ledger; the census has reported the store's errors
}

// awaitNewcomers waits until the runs that have only just begun are members. The survey then starts again, and asks them too.
func (k *Keeper) awaitNewcomers(ctx context.Context) {
	for name, x := range k.ledger.all() {
		r := x.Run
		if r == nil || r.Ended || r.Address == "" || name == k.name {
			continue
		}
		until := earliest(r.Began, time.Now()).Add(joinsWithin)
		for time.Now().Before(until) && !slices.Contains(k.Peers.Running(), r.Gateway) {
			if !backoff.Sleep(ctx, joinPoll) {
				return
			}
		}
	}
}

// passing returns a gap that ends with its cause, and so can't be accepted.
func passing(gateway, what string, err error) gap {
	return gap{Gap: report.Gap{Gateway: gateway, Kind: kindUnreached, Detail: what + ": " + err.Error(), Fix: remedies[kindUndelivered]}}
}

// gatherLedgers merges what the disk, the peers and the database know, and finds the runs that are alive.
func (k *Keeper) gatherLedgers(ctx context.Context, c report.Census, e *evidence) (gaps []gap) {
	calling, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	if err := k.awaitDisk(calling); err != nil {
		gaps = append(gaps, passing(k.Gateway, "the gateway's run history can't be read", err))
	}
	var failed map[string]error
	e.answered, failed = k.exchange(calling, c.Provers[1:], k.ledger.pick(k.name))
	e.answered[k.Gateway] = k.state()
	maps.Copy(e.silent, failed)
	for name, r := range e.answered {
		e.alive[r.Cursor.Run] = true
		stuck := func(g report.Gap) bool { return g.Gateway == name && g.Kind == kindUndelivered }
		if !slices.ContainsFunc(c.Gaps, stuck) {
			r.Waiting = nil // they are newer than its count
			e.answered[name] = r
		}
	}
	if k.shared == nil {
		return gaps
	}
	if err := k.shared.sync(calling); err != nil {
		k.noteIsolation()
		return append(gaps, passing(k.Gateway, "the run history in the gateway's database can't be read", err))
	}
	k.awaitHeartbeats(ctx, c.Patient, e)
	return gaps
}

func (k *Keeper) awaitDisk(ctx context.Context) error {
	select {
	case <-k.loaded:
	case <-ctx.Done():
		return errors.New("the disk is not responding")
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.unread
}

// awaitHeartbeats finds the live runs that share the database but not the cluster. A heartbeat proves what its run had
// served when it took the counts, which may be long before it arrives. So only counts from after this call prove all usage until now.
// An audit that isn't patient takes a recent heartbeat instead.
func (k *Keeper) awaitHeartbeats(ctx context.Context, patient bool, e *evidence) {
	began := time.Now()
	known := k.ledger.all()
	awaited := map[string]int64{} // versions by run
	for name, x := range known {
		r := x.Run
		if r == nil || r.Ended || !r.Shared || e.alive[name] || time.Since(r.Seen) > freshFor {
			continue
		}
		if !known[endedPrefix+name].EndedBy.After(r.Seen) {
			awaited[name] = x.Version
			e.alive[name] = !patient && e.silent[r.Gateway] == nil
		}
	}
	if !patient {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, secondHeartbeatWait)
	defer cancel()
	for len(awaited) > 0 && backoff.Sleep(ctx, heartbeatPoll) && k.shared.sync(ctx) == nil {
		for name, x := range k.ledger.pick(slices.Collect(maps.Keys(awaited))...) {
			hasNews := x.Version > awaited[name]
			switch {
			case hasNews && (x.Run.Ended || x.Run.Seen.After(began)):
				e.alive[name] = true
				delete(awaited, name)
			case !hasNews && time.Since(began) >= heartbeatWait:
				delete(awaited, name)
			}
		}
	}
}

// gatherStores asks each store which records it holds.
func (k *Keeper) gatherStores(ctx context.Context, c report.Census, e *evidence) (stores []holding, gaps []gap) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	all := make([]holding, len(c.Stores))
	errs := make([]error, len(c.Stores))
	var calls sync.WaitGroup
	for i, s := range c.Stores {
		all[i].Store = s
		switch {
		case s.Keeper == k.Gateway:
			calls.Go(func() { all[i].journals, errs[i] = k.Held(ctx) })
		case slices.Contains(c.Provers, s.Keeper):
			calls.Go(func() { all[i].journals, errs[i] = rpc.Call(ctx, k.Peers, heldMethod, s.Keeper, rpc.None{}) })
		}
	}
	calls.Wait()
	for i, s := range all {
		if errs[i] == nil {
			stores = append(stores, s)
			continue
		}
		gaps = append(gaps, passing(s.Keeper, "the gateway's usage store can't be read", errs[i]))
		e.unread[e.answered[s.Keeper].Dir] = true
		e.noDatabase = e.noDatabase || s.Shared
	}
	return stores, gaps
}

// censusGaps returns those of a survey's gaps that the ledger doesn't know better.
func (e *evidence) censusGaps(found []report.Gap) (gaps []gap) {
	proving := map[string]bool{}
	for _, x := range e.known {
		if x.Run != nil && !x.Run.Learned {
			proving[x.Run.Gateway] = true
		}
	}
	for _, f := range found {
		g := gap{Gap: f}
		switch absent := f.Kind == kindUnreached && !f.To.IsZero(); {
		case absent && proving[f.Gateway]:
			continue
		case absent:
			g.source = f.Gateway
		case f.Kind == kindSettings:
		case f.To.IsZero():
			g.Fix = remedies[kindUndelivered]
		default:
			g.source = fmt.Sprint(f.Gateway, " ", f.Kind, " ", f.From.Unix())
			g.extent = f.To.Unix()
		}
		gaps = append(gaps, g)
	}
	return gaps
}
