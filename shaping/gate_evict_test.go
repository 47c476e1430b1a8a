package shaping

import (
	"fmt"
	"testing"
	"time"

	"weir/internal/base/mono"
)

func TestEvict(t *testing.T) {
	g := NewGate(GateConfig{Limit: 1, MaxLength: 10, MaxWait: time.Hour})
	seat, _ := g.TryEnter()
	var waiters []*waiter
	for i, c := range []Class{{Band: Low}, {Band: Normal}, {Band: Normal}, {Band: Normal, Flow: 1, Weight: 2}, {Band: High}} {
		w, _, _ := g.enqueue(&Ask{Class: c, Due: mono.Never, Origin: i}, 0)
		waiters = append(waiters, w)
	}
	if got, want := fmt.Sprint(g.Origins()), "[0 2 1 3 4]"; got != want {
		t.Errorf("the order of eviction is %s, want %s", got, want)
	}
	g.Evict(map[any]bool{0: true, 1: true, 2: true, 4: true})
	seat.Leave(Ignore, 0, 0)
	for i, want := range []Refusal{Evicted, Evicted, Evicted, OK, Evicted} {
		if got := <-waiters[i].answer; got != want {
			t.Errorf("request %d got %v, want %v", i, got, want)
		}
	}
	if s := g.Stats(); s.Waiting != 0 || s.Refused != (GateStats{}).Refused {
		t.Errorf("got %+v, want an empty queue that has refused nothing", s)
	}
}
