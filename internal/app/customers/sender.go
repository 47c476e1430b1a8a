package customers

import (
	"context"
	"crypto/rand"
	"slices"
	"strings"
	"time"

	"weir/internal/base/backoff"
	"weir/internal/control"
	"weir/internal/control/stored"
	"weir/internal/customer"
	"weir/internal/fleet"
	"weir/internal/monitor/events"
	"weir/internal/telemetry/event"
)

const (
	minSearchPause = time.Second
	maxSearchPause = time.Minute
	pauseFactor    = 100 // A pause is this many times as long as a search, which bounds the cost of many customers.

	sentAtOnce    = 2000             // One commit records at most this many events.
	takeOverAfter = 30 * time.Second // A claim that lasts this long belongs to a gateway that has failed.
	recordTimeout = 2 * time.Second
)

// sender sends each notice once for all gateways of a control store. It claims stored.SenderKey, writes the events to its
// journal, and then records them and gives up the claim in one commit. A crash before that commit repeats them under their IDs.
type sender struct {
	store  *control.Store
	node   string
	commit func(action string) control.Commit
	emit   emitAll

	unrecorded values // These events were sent, but the store doesn't say so yet.
	otherClaim string
	otherSince time.Time // This gateway first saw otherClaim then, so clocks need not agree.
}

// announcer finds the notices that come due, and gives them to its sender.
type announcer struct {
	store      *control.Store
	directory  *customer.Directory
	fleet      *fleet.Fleet
	shared     func() bool // It reports whether other gateways have the same store.
	lacksState func() string
	thresholds func(context.Context, func() []*customer.Customer) []Notice
	sender     *sender
}

func (r *Registry) newAnnouncer() *announcer {
	return &announcer{
		store:      r.store,
		directory:  r.directory,
		fleet:      r.from.Fleet,
		shared:     r.from.Store.Shared,
		lacksState: r.lacksState,
		thresholds: r.credit.Thresholds,
		sender:     &sender{store: r.store, node: r.process.Conf.Node.Name, commit: r.ownCommit, emit: r.from.EmitAll},
	}
}

// run sends the notices that come due, until ctx ends.
func (a *announcer) run(ctx context.Context) {
	var previous time.Duration
	for pause := minSearchPause; backoff.Sleep(ctx, pause); {
		if a.lacksState() != "" { // A commit would hide that the store's file is missing.
			continue
		}
		began := time.Now()
		due := a.dueNotices(ctx, began)
		took := time.Since(began)
		pause = min(max(pauseFactor*min(took, previous), minSearchPause), maxSearchPause) // One slow search may be a stall.
		previous = took
		a.muteUnlessFirst(due)
		a.sender.send(ctx, due, time.Now())
	}
}

// muteUnlessFirst is for a cluster whose gateways share no store. There, the first by name sends the events that all can find.
func (a *announcer) muteUnlessFirst(due []Notice) {
	running := a.fleet.Running()
	if a.shared() || len(running) == 0 || slices.Min(running) == a.sender.node {
		return
	}
	for i := range due {
		n := &due[i]
		n.muted = !n.Local && a.directory.InFile(n.Event.Subject)
	}
}

// send stops at the first failure of the store, which reports that itself. What it leaves out comes due again.
func (s *sender) send(ctx context.Context, due []Notice, now time.Time) {
	if !s.record(ctx) {
		return
	}
	for batch := range slices.Chunk(due, sentAtOnce) {
		batch = s.claim(ctx, batch, now)
		if len(batch) == 0 {
			return
		}
		s.unrecorded = values{}
		s.emit(ctx, func(yield func(event.Event, events.Data) bool) {
			for _, n := range batch {
				for _, key := range n.keys() {
					s.unrecorded[key] = stored.SentValue(n.Until)
				}
				if !n.muted && !yield(n.Event, n.Data) {
					return
				}
			}
		})
		if !s.record(ctx) {
			return
		}
	}
}

// claim returns the notices that this gateway may send now.
func (s *sender) claim(ctx context.Context, due []Notice, now time.Time) (unsent []Notice) {
	done, err := s.store.Change(ctx, s.commit(stored.SendAction), func(state *control.State) (values, error) {
		unsent = slices.DeleteFunc(slices.Clone(due), func(n Notice) bool { return n.IsSentIn(state) })
		if len(unsent) == 0 || s.mustWait(state.Get(stored.SenderKey).Value, now) {
			return nil, nil
		}
		return values{stored.SenderKey: rand.Text() + " " + s.node}, nil
	})
	if done == nil || err != nil {
		return nil
	}
	return unsent
}

func (s *sender) owns(claim string) bool {
	_, node, _ := strings.Cut(claim, " ")
	return node == s.node
}

// mustWait reports whether another gateway is sending.
func (s *sender) mustWait(claim string, now time.Time) bool {
	if claim == "" || s.owns(claim) {
		return false
	}
	if claim != s.otherClaim {
		s.otherClaim = claim
		s.otherSince = now
	}
	return now.Sub(s.otherSince) < takeOverAfter
}

// record commits which events were sent, even if the gateway is stopping. It reports whether the store has all of them.
func (s *sender) record(ctx context.Context) bool {
	if s.unrecorded == nil {
		return true
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), recordTimeout)
	defer cancel()
	_, err := s.store.Change(ctx, s.commit(stored.SendAction), func(state *control.State) (values, error) {
		delete(s.unrecorded, stored.SenderKey)
		if s.owns(state.Get(stored.SenderKey).Value) {
			s.unrecorded[stored.SenderKey] = ""
		}
		return s.unrecorded, nil
	})
	if err == nil {
		s.unrecorded = nil
	}
	return err == nil
}
