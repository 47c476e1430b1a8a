package metering

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"weir/internal/base/backoff"
	"weir/internal/cluster/rpc"
	"weir/internal/fleet"
	"weir/internal/usage"
	"weir/internal/usage/books"
	"weir/internal/usage/filebooks"
)

const (
	earlierMonths  = 12
	fewestEarlier  = 100_000 // payers that are remembered, however low usage.payers is
	mostShared     = 1 << 20 // payers that a peer tells, which fit in one call
	earlierTimeout = 10 * time.Minute
	earlierGrace   = time.Second // that a start waits for them
)

// earlierMethod returns the payers of a gateway's own file, as requests by digest.
var earlierMethod = rpc.Method[rpc.None, peerPayers]{Topic: "usage/earlier", Request: rpc.Empty(), Response: rpc.Gob[peerPayers]()}

type peerPayers struct {
	Month    int64 // the one that they are earlier than, in Unix seconds
	Requests map[uint64]int64
}

// earlierPayers keeps places in the meter for the largest payers of the fleet's earlier months.
type earlierPayers struct {
	meter *usage.Meter
	fleet *fleet.Fleet // nil if the usage store is shared
	node  string
	zone  *time.Location
	log   *slog.Logger
	read  func(ctx context.Context, from, to time.Time, n int) (map[uint64]int64, error)

	most   atomic.Int64               // 0 while no payers are counted
	shared atomic.Pointer[peerPayers] // for the peers
	tried  chan struct{}              // closed after the first attempt
}

func (m *Metering) newEarlierPayers(f *fleet.Fleet) *earlierPayers {
	e := &earlierPayers{
		meter: m.gateway.Policies.Meter,
		node:  m.process.Conf.Node.Name,
		zone:  m.zone,
		log:   m.process.Log,
		read:  m.largestPayers,
		tried: make(chan struct{}),
	}
	if m.database != nil {
		return e
	}
	e.fleet = f
	rpc.Serve(f, earlierMethod, func(context.Context, rpc.None) (peerPayers, error) {
		if own := e.shared.Load(); own != nil {
			return *own, nil
		}
		return peerPayers{}, errors.New("the gateway has not loaded its billing accounts yet")
	})
	return e
}

// largestPayers reads this gateway's usage store. It creates no file.
func (m *Metering) largestPayers(ctx context.Context, from, to time.Time, n int) (map[uint64]int64, error) {
	if dir := m.process.Conf.Node.DataDir; m.database == nil && (dir == "" || !filebooks.Exist(dir)) {
		return map[uint64]int64{}, nil
	}
	kept, err := m.recorder.Books()
	if err != nil {
		return nil, err
	}
	if m.database != nil {
		if _, err := kept.Query(ctx, usage.Query{From: to, To: to}); err != nil && !errors.As(err, new(*books.RangeError)) {
			return nil, err // the history in data_dir has not moved there yet
		}
		return m.database.LargestPayers(ctx, from, to, n)
	}
	file, ok := kept.(*filebooks.Books)
	if !ok {
		return nil, fmt.Errorf("BUG: the usage store is a %T", kept)
	}
	return file.LargestPayers(ctx, from, to, n)
}

// await gives the first attempt a moment, so that a flood which outlasts a restart finds the places kept.
func (e *earlierPayers) await(ctx context.Context) {
	backoff.SleepOrWake(ctx, earlierGrace, e.tried)
}

// round is what the earlier payers depend on.
type round struct {
	month int64
	most  int
	age   int // rises when the month's age doubles, because records of the last month may arrive late
}

func (e *earlierPayers) roundAt(now time.Time) round {
	now = now.In(e.zone)
	month := time.Date(now.Year(), now.Month(), 1, 0, 0, 0, 0, e.zone)
	r := round{month: month.Unix(), most: int(e.most.Load())}
	for limit := 10 * time.Second; limit < now.Sub(month); limit += min(limit, 24*time.Hour) {
		r.age++
	}
	return r
}

// run reads the store in each round, and asks each peer with a file of its own. What it has learned stays until a later read succeeds.
func (e *earlierPayers) run(ctx context.Context) {
	var done round
	var retry time.Time
	var own, all map[uint64]int64
	var failing bool
	heard := map[string]bool{}
	pause := backoff.Backoff{Min: time.Second, Max: time.Minute}
	for first := true; first || backoff.Beat(ctx, time.Second); first = false {
		r := e.roundAt(time.Now())
		changed := false
		if r != done && r.most > 0 && time.Now().After(retry) {
			read, err := e.readOwn(ctx, r)
			if err == nil {
				done = r
				own = read
				changed = true
				clear(heard)
				pause.Reset()
			} else {
				retry = time.Now().Add(pause.Next())
			}
			if err != nil && !failing && ctx.Err() == nil {
				e.log.Warn("cannot read billing accounts from earlier months yet, so a flood of new accounts could push existing accounts over the usage.payers limit", "error", err)
			}
			failing = err != nil
		}
		if changed {
			all = merge(all, own, r.most)
		}
		for _, name := range otherGateways(e.fleet, e.node) {
			if heard[name] || r.most == 0 {
				continue
			}
			if theirs, ok := e.ask(ctx, name, r); ok {
				heard[name] = true
				all = merge(all, theirs, r.most)
				changed = true
			}
		}
		if changed {
			e.meter.SetEarlier(slices.Collect(maps.Keys(all)))
		}
		if first {
			close(e.tried)
		}
	}
}

func (e *earlierPayers) readOwn(ctx context.Context, r round) (map[uint64]int64, error) {
	ctx, cancel := context.WithTimeout(ctx, earlierTimeout)
	defer cancel()
	month := time.Unix(r.month, 0).In(e.zone)
	own, err := e.read(ctx, month.AddDate(0, -earlierMonths, 0), month, r.most)
	if err == nil && e.fleet != nil {
		told := maps.Clone(own)
		books.KeepLargest(told, mostShared)
		e.shared.Store(&peerPayers{Month: r.month, Requests: told})
	}
	return own, err
}

func (e *earlierPayers) ask(ctx context.Context, name string, r round) (map[uint64]int64, bool) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	theirs, err := rpc.Call(ctx, e.fleet, earlierMethod, name, rpc.None{})
	return theirs.Requests, err == nil && theirs.Month >= r.month
}

// merge adds more to all, and keeps the largest payers. It takes the higher of two counts, so a store may be merged again.
func merge(all, more map[uint64]int64, most int) map[uint64]int64 {
	if all == nil {
		all = map[uint64]int64{}
	}
	for digest, requests := range more {
		all[digest] = max(all[digest], requests)
	}
	books.KeepLargest(all, most)
	return all
}
