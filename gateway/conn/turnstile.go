package conn

import (
	"runtime"
	"sync/atomic"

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
	passed  chan struct{} // holds two batches, so that nobody waits while the poller keeps up
	few     int64         // Up to this many connections need no turnstile.
	turning atomic.Bool
	round   socket.Round
	run     func() // turn, bound once
}

// The sizes grow with the cores, but the requests that they let in must fit into a pool of the default size.
const (
	batchPerCore = 16 // The requests of such a batch stay in the processor's cache until their responses arrive.
	fewPerCore   = 256
	maxAtOnce    = 1024
)

// NewTurnstile returns a turnstile. Without Linux or a file descriptor to spare it returns nil, which admits everything.
func NewTurnstile() *Turnstile {
	round := socket.NewRound()
	if round == nil {
		return nil
	}
	cores := runtime.GOMAXPROCS(0)
	t := &Turnstile{
		round:  round,
		few:    int64(min(fewPerCore*cores, maxAtOnce)),
		passed: make(chan struct{}, min(2*batchPerCore*cores, maxAtOnce)),
	}
	t.run = t.turn
	return t
}

// Pass waits until a new request may start. It costs nothing while few connections are open.
func (t *Turnstile) Pass(open int64) {
	if t == nil || open <= t.few {
		return
	}
	t.passed <- struct{}{}
	if t.claim() {
		go t.run() // needs no owner: it waits only for the poller
	}
}

// claim reports whether a whole batch has passed, and it falls to the caller to turn.
func (t *Turnstile) claim() bool {
	return len(t.passed) >= cap(t.passed)/2 && t.turning.CompareAndSwap(false, true)
}

// turn makes room for a batch after each round of the poller, for as long as that is needed.
func (t *Turnstile) turn() {
	for again := true; again; again = t.claim() {
		t.round.Wait()
		for range min(len(t.passed), cap(t.passed)/2) {
			<-t.passed
		}
		t.turning.Store(false)
	}
}
