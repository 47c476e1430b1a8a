package balancer

import "testing"

func TestEndpointsThatOtherGatewaysFillComeLast(t *testing.T) {
	const first, other = "10.0.0.1:80", "10.0.0.2:80"
	for _, balance := range allBalances {
		c := Config{Balance: balance, MaxConnections: 1, Endpoints: []EndpointConfig{{Address: first, Weight: 1}}}
		peer := newPool(t, c, Hooks{})
		c.Endpoints = append(c.Endpoints, EndpointConfig{Address: other, Weight: 1})
		p := newPool(t, c, Hooks{})

		peer.Lease(0, nil, second(1))
		counts := map[uint64]int{}
		peer.InFlight(counts)
		p.SetElsewhere(counts)
		if got := leased(p); got != other {
			t.Errorf("%v: requests go to %q", balance, got)
		}
		held, _ := p.Lease(0, nil, second(1))
		if got := leased(p); got != first {
			t.Errorf("%v: with no other room, requests go to %q", balance, got)
		}
		held.Done(second(1))
		p.SetElsewhere(nil)
		if got := leased(p); got != first+" "+other {
			t.Errorf("%v: once the peer's request has ended, requests go to %q", balance, got)
		}
	}
}

func TestUsableLeavesOutDrainedEndpoints(t *testing.T) {
	p := newPool(t, Config{Endpoints: []EndpointConfig{{Address: "10.0.0.1:80", Weight: 1}, {Address: "10.0.0.2:80", Weight: 1}}}, Hooks{})
	before := p.Usable(second(1))
	p.SetDrains(map[string]bool{"10.0.0.1:80": true})
	if after := p.Usable(second(1)); before != 2 || after != 1 {
		t.Errorf("%d endpoints are usable, and then %d", before, after)
	}
}

func TestUnreachableEndpointIsUsableOnlyAfterASuccess(t *testing.T) {
	p := newPool(t, Config{Endpoints: []EndpointConfig{{Address: "10.0.0.1:80", Weight: 1}}}, Hooks{})
	for i, c := range []struct {
		outcome Outcome
		want    int
	}{{Unreachable, 0}, {Success, 1}} {
		now := second(float64(100 * i))
		lease, _ := p.Lease(0, nil, now)
		lease.Report(c.outcome, 0, now)
		lease.Done(now)
		if got := p.Usable(now + second(60)); got != c.want {
			t.Errorf("a minute after outcome %d, %d endpoints are usable", c.outcome, got)
		}
	}
}
