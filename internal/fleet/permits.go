package fleet

import (
	"bufio"
	"context"
	"io"
	"log/slog"
	"sync"
	"time"

	"weir/internal/base/mono"
	"weir/internal/cluster"
	"weir/shaping/permits"
)

const (
	firstPermits = 3 * time.Second // Join waits no longer for them
	linkQueue    = 4096            // messages that may wait for a stream; a peer that reads none is lost long before
)

// permitCarrier carries the messages of a permits.Node over the cluster's streams.
type permitCarrier struct {
	node           *permits.Node
	log            *slog.Logger
	membersChanged chan struct{} // has room for one
	writing        sync.WaitGroup

	mu      sync.Mutex // keeps the messages of two steps in order
	timer   *time.Timer
	due     mono.Time
	queues  map[*permits.Link]chan []byte
	serving bool // the node is being stepped, and has not left
}

func newPermitCarrier(node *permits.Node, log *slog.Logger) *permitCarrier {
	return &permitCarrier{
		node:           node,
		log:            log,
		membersChanged: make(chan struct{}, 1),
		timer:          time.NewTimer(0),
		queues:         map[*permits.Link]chan []byte{},
	}
}

// handler is the cluster's Config.Streams. Members follow a gateway as soon as it accepts their stream, so it accepts none
// that it can't serve.
func (c *permitCarrier) handler(topic string) cluster.StreamHandler {
	c.mu.Lock()
	defer c.mu.Unlock()
	if topic != permits.Topic || !c.serving {
		return nil
	}
	return func(from string, stream io.ReadWriteCloser) {
		if from != c.node.Name() {
			c.serve(c.node.Accepted, from, stream)
		}
	}
}

func (c *permitCarrier) noteMembers() { signal(c.membersChanged) }

// open lets the carrier accept streams. Call run next.
func (c *permitCarrier) open(peers []permits.Peer) {
	c.node.SetPeers(peers)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.serving = true
}

// awaitPermits returns once the pools have permits, so that the first requests don't wait for them.
func (c *permitCarrier) awaitPermits(ctx context.Context) {
	select {
	case <-c.node.Ready():
	case <-ctx.Done():
	case <-time.After(firstPermits):
	}
}

// run steps the node, and keeps a link open to each of its candidates.
func (c *permitCarrier) run(ctx context.Context, members *cluster.Cluster, peers func() []permits.Peer) {
	var running sync.WaitGroup
	defer running.Wait()
	d := dialer{topic: permits.Topic, members: members, candidates: c.node.Candidates}
	d.serve = func(peer string, stream io.ReadWriteCloser) { c.serve(c.node.Dialed, peer, stream) }
	running.Go(func() {
		d.run(ctx, c.membersChanged, func() {
			c.node.SetPeers(peers())
			c.step()
		})
	})
	for {
		select {
		case <-ctx.Done():
			return
		case <-c.node.Wake():
		case <-c.timer.C:
		}
		c.step()
	}
}

// Peers returns the other gateways that may be serving requests: those that are up, and lost ones that none has replaced.
func (f *Fleet) Peers() (peers []permits.Peer) {
	members := f.members()
	if len(members) == 0 {
		return nil
	}
	replaced := Successors(f.View(nil).Members)
	for _, m := range members {
		if !m.Self && m.State != cluster.Left && replaced[m.Name] == "" {
			peers = append(peers, permits.Peer{Name: m.Name, Lost: m.State == cluster.Dead})
		}
	}
	return peers
}

// serve passes a stream's messages to the node until the stream ends. add makes its link.
func (c *permitCarrier) serve(add func(peer string) *permits.Link, peer string, stream io.ReadWriteCloser) {
	queue := make(chan []byte, linkQueue)
	c.mu.Lock()
	if !c.serving {
		c.mu.Unlock()
		stream.Close()
		return
	}
	link := add(peer)
	c.queues[link] = queue
	c.writing.Go(func() { write(stream, queue) })
	c.mu.Unlock()

	for in := bufio.NewReader(stream); ; {
		message, err := readMessage(in, nil)
		if err != nil {
			break
		}
		if err := c.node.Receive(link, message, mono.Now()); err != nil {
			c.log.Warn("received an invalid message about shared concurrency limits from another gateway", "node", peer, "error", err)
			break
		}
		c.step()
	}
	c.node.Closed(link, mono.Now())
	c.step()
	stream.Close()
}

// write sends the queue's messages, and closes the stream after the last one or an error.
func write(stream io.WriteCloser, queue <-chan []byte) {
	defer stream.Close()
	out := bufio.NewWriter(stream)
	for message := range queue {
		writeMessage(out, message)
		if len(queue) == 0 && out.Flush() != nil {
			return
		}
	}
}

// step lets the node do what is due, and queues its messages.
func (c *permitCarrier) step() {
	c.mu.Lock()
	defer c.mu.Unlock()
	sends, due := c.node.Step(mono.Now())
	for _, s := range sends {
		queue := c.queues[s.Link]
		switch {
		case queue == nil:
		case s.Message == nil || len(queue) == cap(queue):
			close(queue)
			delete(c.queues, s.Link)
		default:
			queue <- s.Message
		}
	}
	if due != c.due {
		c.due = due
		c.timer.Reset(due.Sub(mono.Now()))
	}
}

// leave hands back the permits, and waits until that is sent or the timeout has passed.
func (c *permitCarrier) leave(timeout time.Duration) {
	c.mu.Lock()
	c.serving = false
	c.mu.Unlock()
	c.node.Leave(mono.Now())
	c.step()
	sent := make(chan struct{})
	go func() {
		c.writing.Wait() // at the latest, the streams end with the cluster
		close(sent)
	}()
	select {
	case <-sent:
	case <-time.After(timeout):
	}
}
