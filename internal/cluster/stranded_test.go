package cluster

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"weir/internal/base/mono"
)

func (n *node) expectJoinProblem(t *testing.T, want string) {
	t.Helper()
	n.Rejoin(t.Context())
	if got, _ := n.JoinProblem(); !strings.Contains(got, want) || (got == "") != (want == "") {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestJoinProblems(t *testing.T) {
	t.Parallel()
	withKey := func(b byte) func(*Config) {
		return func(c *Config) { c.Keys = [][]byte{bytes.Repeat([]byte{b}, 32)} }
	}
	first := start(t, "first", withKey(1))
	first.expectJoinProblem(t, "")
	start(t, "stranger", withKey(2), first.addr()).expectJoinProblem(t, "cluster.key")

	second := start(t, "second", withKey(1), first.addr())
	second.expectJoinProblem(t, "")
	// The first node answers a join before it adds the new member, and announces its departure only to members.
	eventually(t, "the first knows the second", func() bool { return first.sees("first", "second") })
	if err := first.Leave(20 * time.Second); err != nil {
		t.Error(err)
	}
	eventually(t, "the first has left", func() bool { return second.member("first").State == Left })
	second.table.prune(mono.Now() + 2*forgetAfter)
	second.expectJoinProblem(t, "")

	start(t, "late", withKey(1), first.addr()).expectJoinProblem(t, "nothing answers at "+first.addr())
}

func TestExpectsPeers(t *testing.T) {
	t.Parallel()
	first := start(t, "first", func(*Config) {})
	expect := func(situation string, want bool) {
		t.Helper()
		if got := first.ExpectsPeers(); got != want {
			t.Errorf("%s: ExpectsPeers() = %t, want %t", situation, got, want)
		}
	}
	join := func(seeds ...string) {
		t.Helper()
		cfg := first.config().clone()
		cfg.Join = seeds
		first.current.Store(&cfg)
	}
	expect("no join and no peer", false)
	join(first.addr(), strings.Replace(first.addr(), "127.0.0.1", "localhost", 1))
	expect("a join that names only this node", false)
	join()

	second := start(t, "second", func(*Config) {}, first.addr())
	eventually(t, "the first knows the second", func() bool { return first.sees("first", "second") })
	expect("a peer that has joined", true)
	if err := second.Leave(20 * time.Second); err != nil {
		t.Error(err)
	}
	eventually(t, "the second has left", func() bool { return first.member("second").State == Left })
	expect("a peer that may be restarting", true)
	first.table.prune(mono.Now() + 2*forgetAfter)
	expect("a peer that left long ago", false)
	join(first.addr(), second.addr())
	expect("a join whose other node is down", true)
}
