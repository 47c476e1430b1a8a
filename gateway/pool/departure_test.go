package pool

import (
	"testing"
	"testing/synctest"
	"time"

	"weir/gateway/verdict"
	"weir/internal/base/mono"
)

type leavingClient struct {
	client
	at time.Time
}

func (c leavingClient) Gone() bool { return time.Now().After(c.at) }

func TestClientLeavesJustBeforeItsSeat(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, poolYAML("    connections: {max: 1}\n", "127.0.0.1:1"))
		first, second := begin(t, r.visit()), r.visit()
		second.Client = leavingClient{at: time.Now().Add(110 * time.Millisecond)}
		time.AfterFunc(120*time.Millisecond, func() { first.Leave(mono.Now()) })
		if got := second.TakeSeat(); got != verdict.Gone {
			t.Errorf("got the verdict %+v, want Gone", got)
		}
		holds(t, second.Pool, 0, 0, 0)
	})
}
