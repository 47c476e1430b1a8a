package pool

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"weir/internal/base/mono"
)

func TestFiguresFollowAnEndpointThatLeaves(t *testing.T) {
	const first, second = "127.0.0.1:1", "127.0.0.1:2"
	g := newRig(t, poolYAML("", first))
	expect := func(when string, streamsIn, want string) {
		t.Helper()
		var rows []string
		for _, e := range g.Figures(map[string]map[string]int{streamsIn: {first: 1}}) {
			rows = append(rows, fmt.Sprintf("%s %s %s %d+%d", e.Pool, e.Address, e.Verdict, e.InFlight, e.Streams))
		}
		if got := strings.Join(rows, ", "); got != want {
			t.Errorf("%s: got %q, want %q", when, got, want)
		}
	}
	request, _ := g.pool.balancer.Lease(0, nil, mono.Now())
	stream, _ := g.pool.balancer.Lease(0, nil, mono.Now())
	stream.Tunnel()
	expect("at first", "api", "api 127.0.0.1:1 healthy 1+1")

	reload(t, g, poolYAML("", second))
	g.Tick(mono.Now().Add(time.Hour))
	expect("after its removal", "api", "api 127.0.0.1:2 healthy 0+0, api 127.0.0.1:1 removed 1+1")

	reload(t, g, poolYAML("", first))
	expect("after its return", "api", "api 127.0.0.1:1 healthy 1+1")

	later, _ := g.pool.balancer.Lease(0, nil, mono.Now())
	reload(t, g, strings.ReplaceAll(poolYAML("", first), "api", "web"))
	expect("after a rename", "web", "web 127.0.0.1:1 healthy 0+1, api 127.0.0.1:1 removed 2+0")

	request.Done(mono.Now())
	later.Done(mono.Now())
	expect("with only the stream left", "web", "web 127.0.0.1:1 healthy 0+1")

	stream.Done(mono.Now())
	g.Tick(mono.Now().Add(2 * time.Hour))
	if kept := len(g.departed.list()); kept != 0 {
		t.Errorf("%d idle endpoints are still remembered, want none", kept)
	}
}
