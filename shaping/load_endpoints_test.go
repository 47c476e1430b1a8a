package shaping

import (
	"errors"
	"testing"
	"time"

	"weir/internal/base/mono"
)

func TestEndpointsSignal(t *testing.T) {
	m, err := NewMeter(LoadConfig{Endpoints: 0.5, InFlight: InFlightAuto, Global: true})
	if err != nil {
		t.Fatal(err)
	}
	now, leads := mono.Time(0), false
	for _, step := range []struct {
		name            string
		endpoints       Reading
		inFlight, peers float64
		own             float64
		leads           bool
	}{
		{name: "calm", endpoints: Reading{Value: 0.25}, own: 0.5},
		{name: "overloaded", endpoints: Reading{Value: 0.75}, own: 1.5, leads: true},
		{name: "peers echo the same load", endpoints: Reading{Value: 0.5}, peers: 1.5, own: 1, leads: true},
		{name: "reports stop", endpoints: Unread(errors.New("none")), inFlight: 0.25, own: 0.25, leads: true},
		{name: "the queue is worse", endpoints: Reading{Value: 0.4375}, inFlight: 1, own: 1},
		{name: "calm again", endpoints: Reading{Value: 0.25}, own: 0.5},
	} {
		now = now.Add(100 * time.Millisecond)
		m.SetEndpoints(step.endpoints)
		l := m.Tick(now, &Readings{InFlight: {Value: step.inFlight}, Peers: {Value: step.peers}})
		leads = l.EndpointsLead(0.8, leads)
		if l.Own != step.own || leads != step.leads {
			t.Errorf("%s: load %v, endpoints lead: %v", step.name, l.Own, leads)
		}
	}
}
