package alertrules

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"weir/gateway/pool"
)

func summaries(r *Rules) (all []string) {
	for _, c := range r.found {
		all = append(all, c.Summary)
	}
	return all
}

func TestAPoolThatWakesUpIsNotFullForItsOldWaits(t *testing.T) {
	var r Rules
	queue := pool.QueueView{Pool: "p", Limit: 4, Waited: 9}
	r.fullPools([]pool.QueueView{queue}, time.Minute)
	r.found = nil
	r.fullPools(nil, time.Minute) // The pool is idle.
	r.fullPools([]pool.QueueView{queue}, time.Minute)
	if len(r.found) != 0 {
		t.Errorf("without a new wait, got %v, want nothing", summaries(&r))
	}
	queue.Waited++
	r.fullPools([]pool.QueueView{queue}, time.Minute)
	if len(r.found) != 1 {
		t.Errorf("after a new wait, got %v, want one condition", summaries(&r))
	}
}

func TestFullPools(t *testing.T) {
	refused := map[string]map[string]uint64{"queue_full": {"low": 1}}
	for _, c := range []struct {
		name  string
		queue pool.QueueView
		want  string
	}{
		{name: "local with room", queue: pool.QueueView{Limit: 4, InFlight: 3}},
		{
			name:  "local after a wait",
			queue: pool.QueueView{Limit: 4, Waited: 1},
			want:  "pool p is full: its concurrency limit is 4, with 0 waiting",
		},
		{
			name:  "the gateway has no spare permit, but the fleet has",
			queue: pool.QueueView{Limit: 2, InFlight: 2, Waited: 9, Fleet: &pool.FleetView{Limit: 20, InFlight: 5, Waiting: 1}},
		},
		{
			name:  "the fleet is full, and the gateway holds nothing",
			queue: pool.QueueView{Fleet: &pool.FleetView{Limit: 20, InFlight: 19, Waiting: 40}},
			want:  "pool p is full: the fleet's concurrency limit is 20, with 40 waiting",
		},
		{
			name:  "the fleet has refused a request",
			queue: pool.QueueView{Refused: refused, Fleet: &pool.FleetView{Limit: 20}},
			want:  "pool p is full: the fleet's concurrency limit is 20, with 0 waiting",
		},
		{name: "the fleet's limit is not known yet", queue: pool.QueueView{Fleet: &pool.FleetView{}}},
	} {
		c.queue.Pool = "p"
		var r Rules
		r.fullPools([]pool.QueueView{c.queue}, time.Minute)
		if got := fmt.Sprint(summaries(&r)); got != "["+c.want+"]" {
			t.Errorf("%s: got %s, want [%s]", c.name, got, c.want)
		}
	}
}

func TestUnsharedPermitsAreReportedOnceForEachReason(t *testing.T) {
	queues := []pool.QueueView{{Pool: "local"}, {Pool: "well", Fleet: &pool.FleetView{}}}
	for i := range 1000 {
		fleet := &pool.FleetView{Problems: []string{"Gateway b is older."}}
		queues = append(queues, pool.QueueView{Pool: fmt.Sprint("p", i), Fleet: fleet})
	}
	queues[2].Fleet.Problems = []string{"Gateway b is older.", "Gateway c has other settings", "Gateway d is silent"}
	queues[3].Fleet.Problems = []string{"Gateway b is older.", "Gateway d is silent"}
	var r Rules
	r.unsharedPermits(queues, time.Minute)
	want := []string{
		"Gateway b is older. This affects the pools p0, p1, p2 and 997 more",
		"Gateway c has other settings. This affects the pool p0",
		"Gateway d is silent. This affects the pools p0 and p1",
	}
	if got := summaries(&r); !slices.Equal(got, want) {
		t.Fatalf("got %q, want %q", got, want)
	}
	first, second := r.found[0], r.found[1]
	if first.After != time.Minute {
		t.Errorf("the alert begins after %v", first.After)
	}
	if first.Labels["cause"] == second.Labels["cause"] {
		t.Error("two reasons would count as one alert")
	}
}
