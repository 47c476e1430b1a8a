package strict

import (
	"context"
	"errors"
	"os"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"weir/internal/base/mono"
)

const (
	senders    = 4       // goroutines a server: this many batches are on their way at once
	batchLimit = 128     // calls in a batch
	queueLimit = 1 << 15 // calls that wait for a sender; beyond that they fail at once
	tolerated  = 3       // failures in a row that open the breaker; one if nobody is there

	maxOverdue  = 24          // further connections, which wait for late replies
	longSilence = time.Second // time without any reply after which one timeout opens the breaker
)

// node is a server that takes writes: its queue, its senders and its breaker.
type node struct {
	addr    string
	store   *Store
	client  *redis.Client
	patient *redis.Client // client with the same connections, which waits for late replies
	queue   chan *call
	settles chan *call
	stop    chan struct{}
	wg      sync.WaitGroup

	working   sync.WaitGroup // the settler, and the senders that are not overdue
	gathering sync.Mutex     // held by the sender that waits for calls, so that the others don't split its batch
	replied   atomic.Int64   // mono.Time of the last timely reply

	queued, written atomic.Uint64 // These count the corrections, including those that were dropped.

	offset atomic.Int64 // the server's clock less ours, in microseconds

	down    atomic.Bool // the breaker is open
	denied  atomic.Bool // the last probe was denied a command, which leaves the breaker closed
	fails   atomic.Int32
	trouble atomic.Pointer[string] // the last failure
	outages outageLog

	eviction atomic.Pointer[string] // its maxmemory-policy
	noInfo   atomic.Bool            // INFO is not permitted, so probes stop asking
}

// newNode starts the senders. The breaker is open until the keeper has seen that the server is there.
func newNode(s *Store, addr string, client *redis.Client) *node {
	n := &node{addr: addr, store: s, client: client, stop: make(chan struct{}),
		queue: make(chan *call, queueLimit), settles: make(chan *call, settleLimit)}
	n.down.Store(true)
	n.patient = client.WithTimeout(s.config.Timeout + lateReplyWait)
	n.working.Add(senders)
	for range senders {
		n.wg.Go(n.send)
	}
	n.working.Go(n.settle)
	return n
}

// close ends the goroutines; whoever waits gets an error. The settler writes what it has, up to the end of ctx.
func (n *node) close() {
	close(n.stop)
	n.working.Wait()
	defer n.wg.Wait() // Closing the client ends the overdue senders.
	n.drain(errClosed)
	if err := n.client.Close(); err != nil {
		n.store.log.Debug("closing redis", "address", n.addr, "error", err)
	}
}

// up reports whether the server can serve every policy.
func (n *node) up() bool { return !n.down.Load() && !n.denied.Load() }

// submit queues c, or reports why not; then c is still the caller's.
func (n *node) submit(c *call) error {
	if n.down.Load() {
		return errOpen
	}
	select {
	case n.queue <- c:
		return nil
	default:
		return errFull
	}
}

// send takes what waits and sends it at once: one call when idle, a batch under load. It ends after a batch that was overdue.
func (n *node) send() {
	batch := make([]*call, 0, batchLimit)
	for {
		batch = n.nextBatch(batch[:0])
		if len(batch) == 0 {
			n.working.Done()
			return
		}
		if !n.exchange(batch) {
			return
		}
		clear(batch)
	}
}

// nextBatch waits for calls. It returns none if the node has stopped.
func (n *node) nextBatch(batch []*call) []*call {
	n.gathering.Lock()
	defer n.gathering.Unlock()
	select {
	case <-n.stop:
		return nil
	case c := <-n.queue:
		runtime.Gosched() // The requests that are ready to run can join this batch.
		return gather(append(batch, c), n.queue, batchLimit)
	}
}

// gather adds queued calls to batch, up to limit, without waiting.
func gather(batch []*call, queue <-chan *call, limit int) []*call {
	for len(batch) < limit {
		select {
		case c := <-queue:
			batch = append(batch, c)
		default:
			return batch
		}
	}
	return batch
}

// exchange sends a batch and hands out the replies. If that takes longer than the timeout, a new sender takes this one's place.
func (n *node) exchange(batch []*call) (isInTime bool) {
	live := batch[:0]
	for _, c := range batch {
		switch {
		case c.state.Load() == abandoned && c.mode != modeGive: // what is to be given back is, whoever waits
			releaseCall(c)
		case n.down.Load():
			n.hand(c, errOpen)
		default:
			live = append(live, c)
		}
	}
	if len(live) == 0 {
		return true
	}
	n.store.stats.batches.Add(1)
	timeout := n.store.config.Timeout
	overdue := time.AfterFunc(timeout, func() {
		n.report(slow, os.ErrDeadlineExceeded)
		n.wg.Go(n.send) // It also takes over the count in n.working.
	})
	worst, cause := n.exec(live, timeout+lateReplyWait)
	isInTime = overdue.Stop()
	if isInTime {
		n.report(worst, cause)
	}
	for _, c := range live {
		n.take(c)
	}
	return isInTime
}

// exec runs calls, and sets their replies or errors. It returns the worst outcome, which should move the breaker.
func (n *node) exec(batch []*call, timeout time.Duration) (worst verdict, cause error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	n.pipe(ctx, batch, false)
	for range 2 { // Either error may hide the other.
		if again := failedWith(batch, isNoScript); again != nil {
			n.store.stats.scripts.Add(1)
			n.pipe(ctx, again, true)
		}
		if again := failedWith(batch, isCrossSlot); again != nil {
			n.store.noteSharded(n.addr)
			n.pipe(ctx, again, false)
		}
	}
	for _, c := range batch {
		if v := judge(c.err); v > worst {
			worst, cause = v, c.err
		}
	}
	return worst, cause
}

func failedWith(batch []*call, matches func(error) bool) (failed []*call) {
	for _, c := range batch {
		if c.err != nil && matches(c.err) {
			failed = append(failed, c)
		}
	}
	return failed
}

// pipe runs one pipeline, which loads the script first if load is set.
func (n *node) pipe(ctx context.Context, batch []*call, load bool) {
	pipe := n.patient.Pipeline()
	if load {
		pipe.ScriptLoad(ctx, script)
	}
	commands := merge(batch, n.store.splitsBySlot())
	results := make([]*redis.Cmd, len(commands))
	for i, m := range commands {
		if m.calls[0].asking {
			pipe.Do(ctx, "asking")
		}
		results[i] = pipe.Do(ctx, m.args...)
	}
	_, broken := pipe.Exec(ctx)
	for i, m := range commands {
		value, err := results[i].Result()
		if value == nil && err == nil { // A pipeline that broke off leaves some commands without a result.
			err = broken
		}
		m.deliver(value, err)
	}
}

// report counts a failure, and opens the breaker with the last that is tolerated.
func (n *node) report(v verdict, err error) {
	if v == fine {
		n.fails.Store(0)
		n.replied.Store(int64(mono.Now()))
		return
	}
	n.store.stats.failures.Add(1)
	text := err.Error()
	n.trouble.Store(&text)
	if fails := n.fails.Add(1); v == refusing || fails >= tolerated || n.hasFallenSilent(err) {
		if n.down.CompareAndSwap(false, true) {
			n.outages.warn(n.store.log, n.addr, err)
			n.store.kick()
		}
		n.drain(errOpen)
	}
}

// hasFallenSilent reports whether err ends a long wait in which no other connection got a reply either.
func (n *node) hasFallenSilent(err error) bool {
	timeout := n.store.config.Timeout
	// The other senders' last replies may have arrived just after the wait began.
	isSilent := mono.Now().Sub(mono.Time(n.replied.Load())) >= timeout*9/10
	return timeout >= longSilence && isSilent && errors.Is(err, os.ErrDeadlineExceeded)
}

// drain fails everybody who waits.
func (n *node) drain(err error) {
	for {
		select {
		case c := <-n.queue:
			n.hand(c, err)
		default:
			return
		}
	}
}

// take reads the answer to c.
func (n *node) take(c *call) {
	err := c.err
	if err == nil {
		n.offset.Store(c.reply.now - time.Now().UnixMicro())
		n.hand(c, nil)
		return
	}
	if addr, ask, ok := redirect(err, n.addr); ok {
		c.moved, c.asking = addr, ask
	}
	var answer redis.Error
	if errors.As(err, &answer) {
		n.hand(c, answered(err))
	} else {
		n.hand(c, unavailableError{err})
	}
}

// hand finishes c. If its caller is gone, its charge is noted for a correction.
func (n *node) hand(c *call, err error) {
	if c.mode == modeGive && errors.Is(err, errOpen) { // It undoes a refused chain, and has not been sent.
		n.store.refundLater(c)
		err = nil
	}
	if c.finish(err) {
		return
	}
	if err == nil && c.mode == modeTake && c.reply.refusedBy == -1 {
		n.store.noteLateCharge(c)
	}
	releaseCall(c)
}

// now is about what the server's clock shows, in microseconds.
func (n *node) now() int64 {
	if at, ok := n.store.at().(int64); ok {
		return at
	}
	return time.Now().UnixMicro() + n.offset.Load()
}

func isNoScript(err error) bool { return err != nil && strings.HasPrefix(err.Error(), "NOSCRIPT") }
