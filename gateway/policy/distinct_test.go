package policy

import (
	"log/slog"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"weir/internal/base/mono"
	"weir/internal/telemetry"
	"weir/limiter"
)

// newPair returns the registries of two gateways in a cluster. Their counts exchange nothing unless the test calls carry.
func newPair(t *testing.T, yaml string) (a, b *Registry) {
	join := func(name, peer string) (*Registry, <-chan struct{}) {
		g := NewRegistry(telemetry.NewHub(), slog.New(slog.DiscardHandler), limiter.NewFleet(limiter.FleetOptions{}))
		t.Cleanup(g.Close)
		reload(t, g, yaml)
		return g, g.Counts.Join(name, []string{peer}, g.CountsNow())
	}
	a, aJoined := join("a", "b")
	b, bJoined := join("b", "a")
	exchangeAll(t, a, b)
	<-aJoined
	<-bJoined
	return a, b
}

// carry makes the calls that are due at one gateway, lets the waiting requests go on, and returns the number of calls.
func carry(t *testing.T, from, to *Registry) int {
	synctest.Wait()
	calls, _ := from.StepCounts(mono.Now())
	for _, c := range calls {
		reply, err := to.Counts.Answer(c.Message, to.CountsNow())
		mustDo(t, err)
		mustDo(t, from.Counts.Replied(c.To, reply, from.CountsNow()))
	}
	synctest.Wait()
	return len(calls)
}

func exchangeAll(t *testing.T, a, b *Registry) {
	for carry(t, a, b)+carry(t, b, a) > 0 {
		continue
	}
}

// serveWithPeer reports whether a user's request passes at g. Only g makes calls, and only until the request is decided.
func serveWithPeer(t *testing.T, g, peer *Registry, user string) bool {
	passed := make(chan bool, 1)
	go func() { passed <- as(user).serve(g) }()
	for synctest.Wait(); len(passed) == 0; {
		if carry(t, g, peer) == 0 {
			break
		}
	}
	return <-passed
}

// startBrokenRedis returns the settings for a server that closes every connection.
func startBrokenRedis(t *testing.T) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	mustDo(t, err)
	t.Cleanup(func() { l.Close() })
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			c.Close()
		}
	}()
	return "redis: {addresses: ['" + l.Addr().String() + "']}\n"
}

// inEachSharedScope runs a test with two gateways that allow one user in two seconds: in a cluster, and while Redis is down.
func inEachSharedScope(t *testing.T, test func(t *testing.T, a, b *Registry)) {
	yaml := byUser + startBrokenRedis(t)
	for _, scope := range []string{"cluster", "strict, on_outage: cluster"} {
		t.Run(scope, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				a, b := newPair(t, yaml+"policies: [{name: p, dimensions: [ip], distinct: user, limit: 1, window: 2s, scope: "+scope+"}]")
				test(t, a, b)
			})
		})
	}
}

func TestLastValuePassesAtAPeerThatHasYetToHearOfItsMark(t *testing.T) {
	inEachSharedScope(t, func(t *testing.T, a, b *Registry) {
		expect(t, "the first value", serveWithPeer(t, a, b, "ann"), true)

		// This request asks for the count, so b learns that it is full before a has reported the mark.
		expect(t, "another value at the peer", serveWithPeer(t, b, a, "bob"), false)
		expect(t, "the first value at the peer", serveWithPeer(t, b, a, "ann"), true)
		expect(t, "the other value again", serveWithPeer(t, b, a, "bob"), false)
	})
}

func TestValueThatAPeerHasMarkedIsNotFreeInTheNextWindow(t *testing.T) {
	inEachSharedScope(t, func(t *testing.T, a, b *Registry) {
		expect(t, "the first value", serveWithPeer(t, a, b, "ann"), true)
		for range 30 {
			exchangeAll(t, a, b)
			time.Sleep(100 * time.Millisecond)
		}
		expect(t, "another value in the next window", serveWithPeer(t, b, a, "bob"), true)
		expect(t, "the first value in the next window", serveWithPeer(t, b, a, "ann"), false)
	})
}
