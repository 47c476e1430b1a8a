package pool

import (
	"testing"
	"time"

	"weir/shaping/overload"
)

func TestOverloadViewGivesTheReason(t *testing.T) {
	const ms = time.Millisecond
	f := func(s overload.Status, v QueueView, want string) {
		t.Helper()
		if got := overloadView(s, &v, 100); got.Text != want || got.State != string(s.State) {
			t.Errorf("got %+v, want %q", got, want)
		}
	}
	open := overload.Status{State: overload.Open}
	const notLimited = "Not limited: the servers show no sign of overload."
	f(open, QueueView{Limit: 64, HardLimit: 64, InFlight: 63}, notLimited)
	f(open, QueueView{Limit: 3, InFlight: 3, Fleet: &FleetView{Limit: 64, InFlight: 9}}, notLimited)
	f(open, QueueView{Limit: 64, InFlight: 64}, "Limited to 64 requests at once by connections.max.")
	f(open, QueueView{Fleet: &FleetView{Limit: 100, InFlight: 98, Waiting: 7}},
		"Limited to 100 requests at once by backpressure.concurrency.max.")
	f(overload.Status{State: overload.Starting}, QueueView{Limit: 20},
		"Starting with a limit of 20 requests at once, which grows while the servers keep up.")
	f(overload.Status{State: overload.Testing, Usual: 100 * ms, Crowded: 450 * ms}, QueueView{Limit: 12},
		"Testing a limit of 12 requests at once, because responses slowed from 100 ms to 450 ms.")
	f(overload.Status{State: overload.Testing}, QueueView{Limit: 12},
		"Testing a limit of 12 requests at once, because requests piled up at the servers.")
	f(overload.Status{State: overload.Limiting, Usual: ms / 4, Crowded: 1500 * ms}, QueueView{Limit: 2, Fleet: &FleetView{Limit: 25}},
		"Limited to 25 requests at once, after responses slowed from 0.25 ms to 1.5 s.")
	f(overload.Status{State: overload.Limiting, Crowded: 80 * ms, Exempt: []uint32{1, 2}}, QueueView{Limit: 8},
		"Limited to 8 requests at once, after responses slowed to 80 ms. 2 path groups are exempt.")
	f(overload.Status{State: overload.Stalled}, QueueView{Limit: 1}, "Limited to 1 request at a time until the servers answer again.")
	f(overload.Status{State: overload.Refusing}, QueueView{Limit: 20}, "Limited to 20 requests at once, because the servers refuse more.")

	if got := overloadView(overload.Status{}, &QueueView{Limit: 20}, 100); got != nil {
		t.Errorf("got %+v without a status", got)
	}
}
