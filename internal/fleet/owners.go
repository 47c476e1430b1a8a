package fleet

import (
	"bufio"
	"context"
	"io"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"weir/gateway/policy"
	"weir/internal/base/backoff"
	"weir/internal/base/mono"
	"weir/internal/cluster"
	"weir/limiter/keyowner"
)

// ownerCarrier carries the messages of a keyowner.Node over the cluster's streams.
type ownerCarrier struct {
	name           string
	policies       *policy.Registry
	log            *slog.Logger
	peers          func() []string // the other gateways that are up
	membersChanged chan struct{}   // has room for one
	joined         atomic.Bool
	slowChanged    func(names []string) // receiver of each new verdict on slow gateways
}

// handler is the cluster's Config.Streams for keyowner.Topic.
func (c *ownerCarrier) handler() cluster.StreamHandler {
	if !c.joined.Load() {
		return nil
	}
	return c.serve
}

// join returns a channel that is closed once this gateway has its keys. Call step and dial next.
func (c *ownerCarrier) join() <-chan struct{} {
	done := c.policies.Owners.Join(c.name, c.peers(), mono.Now())
	c.joined.Store(true)
	c.followMembers()
	c.policies.UseOwners()
	return done
}

func (c *ownerCarrier) followMembers() { c.policies.Owners.SetPeers(c.peers(), mono.Now()) }

// idleBeat is the period of the wake-ups that an idle gateway has anyway.
const idleBeat = 100 * time.Millisecond

// step lets the node do what is due, until ctx ends.
func (c *ownerCarrier) step(ctx context.Context) {
	node := c.policies.Owners
	timer := time.NewTimer(0)
	defer timer.Stop()
	var slow []string
	for {
		select {
		case <-ctx.Done():
			return
		case <-node.Wake():
		case <-timer.C:
		}
		wait := node.Step(mono.Now()).Sub(mono.Now())
		if wait > idleBeat*9/10 { // Nothing is due but the next look at the peers, which may as well come earlier.
			wait = min(wait, backoff.UntilBeat(idleBeat))
		}
		timer.Reset(wait)
		if names := node.Slow(); !slices.Equal(names, slow) {
			slow = names
			c.slowChanged(slow)
		}
	}
}

// serve carries a stream's messages until the stream ends or the node closes its link.
func (c *ownerCarrier) serve(peer string, stream io.ReadWriteCloser) {
	node := c.policies.Owners
	link := node.Connect(peer, mono.Now())
	var running sync.WaitGroup
	defer running.Wait()
	running.Go(func() { c.write(link, stream) })
	running.Go(func() {
		<-link.Done()
		stream.Close() // This also ends a read or write that is blocked.
	})
	defer func() { node.Closed(link, mono.Now()) }()

	in := bufio.NewReader(stream)
	var message []byte
	for {
		var err error
		if message, err = readMessage(in, message); err != nil {
			return
		}
		if err := node.Receive(link, message, mono.Now()); err != nil {
			c.log.Warn("received an invalid message about shared limits from another gateway", "node", peer, "error", err)
			return
		}
	}
}

func (c *ownerCarrier) write(link *keyowner.Link, stream io.Writer) {
	node := c.policies.Owners
	out := bufio.NewWriter(stream)
	var spare []byte
	for {
		select {
		case <-link.Done():
			return
		case <-link.Wake():
		}
		message := node.Flush(link, spare, mono.Now())
		if message == nil {
			continue
		}
		writeMessage(out, message)
		if out.Flush() != nil {
			node.Closed(link, mono.Now())
			return
		}
		spare = message
	}
}

// followSlow passes the verdict on slow gateways from the owners to the counters and the permits.
func (f *Fleet) followSlow(names []string) {
	if len(names) > 0 {
		f.conf.Log.Info("shared limits have stopped waiting for slow gateways", "gateways", names)
	} else {
		f.conf.Log.Info("shared limits use all gateways again")
	}
	f.policies.Counts.SetSlow(slices.Contains(names, f.conf.Name))
	f.Permits.SetSlow(names)
	f.carrier.noteMembers()
}

// slow returns the gateways that the fleet doesn't wait for.
func (f *Fleet) slow() []string {
	if f.owners == nil {
		return nil
	}
	return f.policies.Owners.Slow()
}

// ownerCandidates returns the gateways that this one dials. That includes lost ones, which may be on the other side of a partition.
func (f *Fleet) ownerCandidates() (names []string) {
	for _, m := range f.Peers() {
		if m.Name < f.conf.Name {
			names = append(names, m.Name)
		}
	}
	return names
}

// joinOwners takes part in the ownership of keys until life ends. It returns once this gateway has its keys, or ctx ends.
func (f *Fleet) joinOwners(ctx, life context.Context) {
	c := f.owners
	joined := c.join()
	d := dialer{topic: keyowner.Topic, members: f.node, candidates: f.ownerCandidates, serve: c.serve}
	f.sharing.Go(func() { d.run(life, c.membersChanged, c.followMembers) })
	f.sharing.Go(func() { c.step(life) })
	select {
	case <-joined:
	case <-ctx.Done():
	}
}
