package fleet

import (
	"bufio"
	"errors"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"weir/gateway/policy"
	"weir/internal/cluster"
	"weir/limiter/escrow"
)

// countingGateway is a member that answers calls about counts, and counts the streams.
type countingGateway struct {
	*Fleet
	streams atomic.Int64
}

func startCountingGateway(t *testing.T, name string, seed *countingGateway) *countingGateway {
	t.Helper()
	g := &countingGateway{Fleet: &Fleet{policies: &policy.Registry{Counts: escrow.NewNode(cluster.ID(name), nil)}}}
	g.policies.Counts.Join(name, nil, g.policies.CountsNow())
	conf := cluster.Config{Name: name, Bind: "127.0.0.1:0", Handler: g.handler}
	conf.Streams = func(topic string) cluster.StreamHandler {
		g.streams.Add(1)
		return g.streamHandler(topic)
	}
	if seed != nil {
		conf.Join = []string{seed.Address()}
	}
	var err error
	if g.node, err = cluster.Start(t.Context(), conf, noReplica{}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { g.node.Close() })
	g.joined.Store(g.node)
	return g
}

func TestCountsLine(t *testing.T) {
	peer := startCountingGateway(t, "peer", nil)
	self := startCountingGateway(t, "self", peer)
	self.policies.Counts.SetMembers([]string{"peer"})
	calls, _ := self.policies.Counts.Step(self.policies.CountsNow().Add(time.Second)) // The clock begins at 0, as if a call had just failed.
	line := &countsLine{fleet: self.Fleet, to: "peer"}
	defer line.hangUp()
	call := func() {
		t.Helper()
		reply, err := line.call(t.Context(), calls[0].Message)
		if err = errors.Join(err, self.policies.Counts.Replied("peer", reply, self.policies.CountsNow())); err != nil {
			t.Fatal(err)
		}
	}

	call()
	if _, err := line.call(t.Context(), []byte("no message")); err == nil {
		t.Error("a malformed message got a reply")
	}
	call()
	line.stream.Close() // The next call opens another one.
	call()
	if got := peer.streams.Load(); got != 2 {
		t.Errorf("the peer got %d streams, want 2", got)
	}
}

func TestCountsLineOverlapsCalls(t *testing.T) {
	for _, answers := range []bool{true, false} {
		near, far := net.Pipe()
		line := &countsLine{
			fleet:   startCountingGateway(t, "self", nil).Fleet,
			calls:   make(chan escrow.Call, 1),
			stream:  near,
			out:     bufio.NewWriter(near),
			replies: make(chan []byte, escrow.MaxCalls),
		}
		go readReplies(near, line.replies)
		go func() { // This peer replies only once it has both calls.
			defer far.Close()
			in, out := bufio.NewReader(far), bufio.NewWriter(far)
			for range 2 {
				message, _ := readMessage(in, nil)
				writeMessage(out, message)
			}
			if answers {
				out.Flush()
			}
		}()
		line.calls <- escrow.Call{Message: []byte("second")}
		reply, err := line.exchange(t.Context(), []byte("first"))
		if (string(reply) == "second") != answers || errors.Is(err, io.ErrUnexpectedEOF) == answers {
			t.Errorf("got %q and %v", reply, err)
		}
		line.hangUp()
	}
}
