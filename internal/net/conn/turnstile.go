package conn

import (
	"runtime"
	"sync/atomic"

	"weir/internal/base/lane"
	"weir/internal/net/socket"
)

// Turnstile lets requests in progress go before new ones when the CPU is saturated.
//
// The network poller reports sockets in the order in which they became ready. With thousands of busy clients, an endpoint's response
// would wait behind thousands of new requests. Those would fill the pool and its queue, although the endpoint is idle.
//
// A turnstile therefore admits one batch of requests per round of the poller, first come, first served. To find the end of a round
// it sends an event of its own through the poller. It never waits for a request, so it doesn't limit concurrency.
type Turnstile struct {
	few   int64 // Up to this many connections need no turnstile.
	lanes []*turnstileLane
}

// turnstileLane admits its share of each batch.
type turnstileLane struct {
	passed  chan struct{} // holds two batches, so that nobody waits while the poller keeps up
	turning atomic.Bool
	round   socket.Round
	run     func() // turn, bound once
	_       lane.Pad
}

// The sizes grow with the cores, but the requests that they let in must fit into a pool of the default size.
const (
	batchPerCore = 16 // The requests of such a batch stay in the processor's cache until their responses arrive.
	fewPerCore   = 256
	maxAtOnce    = 1024
)

// NewTurnstile returns a turnstile. Without Linux or a file descriptor to spare it returns nil, which admits everything.
func NewTurnstile() *Turnstile {
	cores, lanes := runtime.GOMAXPROCS(0), lane.Count()
	t := &Turnstile{few: int64(min(fewPerCore*cores, maxAtOnce))}
	for range lanes {
		round := socket.NewRound()
		if round == nil {
			return nil
		}
		l := &turnstileLane{round: round, passed: make(chan struct{}, min(2*batchPerCore*cores, maxAtOnce)/lanes)}
		l.run = l.turn
		t.lanes = append(t.lanes, l)
	}
	return t
}

// Pass waits until a new request may start. It costs nothing while few connections are open.
func (t *Turnstile) Pass(open int64) {
	if t != nil && open > t.few {
		t.lanes[lane.Pick(len(t.lanes))].pass()
	}
}

func (t *turnstileLane) pass() {
	t.passed <- struct{}{}
	if t.claim() {
		go t.run() // needs no owner: it waits only for the poller
	}
}

// claim reports whether a whole batch has passed, and it falls to the caller to turn.
func (t *turnstileLane) claim() bool {
	return len(t.passed) >= cap(t.passed)/2 && t.turning.CompareAndSwap(false, true)
}

// turn makes room for a batch after each round of the poller, for as long as that is needed.
func (t *turnstileLane) turn() {
	for again := true; again; again = t.claim() {
		t.round.Wait()
		for range min(len(t.passed), cap(t.passed)/2) {
			<-t.passed
		}
		t.turning.Store(false)
	}
}
