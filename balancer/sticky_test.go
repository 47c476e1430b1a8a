package balancer

import (
	"math"
	"testing"
)

func TestUnboundedRingIgnoresLoad(t *testing.T) {
	p := newPool(t, Config{Balance: RingHash, Overload: math.Inf(1), Endpoints: hosts(3)}, Hooks{})
	first := lease(t, p, 7, nil, second(0))
	for i := range 50 {
		if l := lease(t, p, 7, nil, second(0)); l.Endpoint() != first.Endpoint() {
			t.Fatalf("the key moved with %d requests in flight", i+1)
		}
	}
}

func TestOverloadIsTheBound(t *testing.T) {
	p := newPool(t, Config{Balance: RingHash, Overload: 0.5, Endpoints: hosts(4)}, Hooks{})
	first := lease(t, p, 7, nil, second(0))
	for range 79 {
		lease(t, p, 7, nil, second(0))
	}
	if got := first.Endpoint().InFlight(); got != 30 {
		t.Errorf("the key's endpoint has %d of 80 requests, want 30", got)
	}
}

func TestFullEndpointKeepsItsClients(t *testing.T) {
	p := newPool(t, Config{Balance: RingHash, Overload: math.Inf(1), MaxConnections: 1, Endpoints: hosts(3)}, Hooks{})
	held, _ := p.LeaseOwner(7, false, second(0))
	pin := held.Pin()
	if _, miss := p.LeaseOwner(7, false, second(0)); miss != NoRoom {
		t.Errorf("the key got %v, want no_room", miss)
	}
	if _, miss := p.LeasePinned(pin, false, second(0)); miss != NoRoom {
		t.Errorf("the pin got %v, want no_room", miss)
	}
	held.Done(second(0))
	if l, miss := p.LeaseOwner(7, false, second(0)); miss != OK || !l.IsAt(pin) {
		t.Errorf("the key got %v at %v once there was room", miss, l.Endpoint())
	}
}

// pinned returns the address that pin leads to.
func pinned(t *testing.T, p *Pool, pin Pin) string {
	t.Helper()
	l, miss := p.LeasePinned(pin, false, second(0))
	if miss != OK {
		t.Fatal(miss)
	}
	l.Done(second(0))
	return l.Endpoint().Address()
}

// pins returns the pins of 200 new clients, with their addresses.
func pins(t *testing.T, p *Pool) map[Pin]string {
	t.Helper()
	all := map[Pin]string{}
	for range 200 {
		l := lease(t, p, 0, nil, second(0))
		all[l.Pin()] = l.Endpoint().Address()
		l.Done(second(0))
	}
	return all
}

func TestPinHoldsAtOtherGateways(t *testing.T) {
	zoned := hosts(4)
	zoned[0].Zone = "a"
	inAnotherZone := newPool(t, Config{Zone: "a", Endpoints: zoned}, Hooks{})
	grown := newPool(t, Config{Endpoints: hosts(8)}, Hooks{})
	for pin, want := range pins(t, newPool(t, Config{Endpoints: hosts(4)}, Hooks{})) {
		if got := pinned(t, grown, pin); got != want {
			t.Fatalf("new endpoints moved a client from %s to %s", want, got)
		}
		if got := pinned(t, inAnotherZone, pin); got != want {
			t.Fatalf("a zone moved a client from %s to %s", want, got)
		}
		if got := pinned(t, inAnotherZone, Pin{Seed: pin.Seed}); got != want {
			t.Fatalf("the seed alone leads to %s, want %s", got, want)
		}
	}
}

func TestClientsOfALostEndpointSpread(t *testing.T) {
	ends := hosts(5)
	p := newPool(t, Config{Endpoints: ends[:4]}, Hooks{})
	before := pins(t, p)
	ends[4].Priority = 1
	if err := p.Reconfigure(Config{Endpoints: ends[1:]}, second(0)); err != nil {
		t.Fatal(err)
	}
	heirs := map[string]bool{}
	for pin, was := range before {
		got := pinned(t, p, pin)
		if was == ends[0].Address {
			heirs[got] = true
		} else if got != was {
			t.Fatalf("a client moved from %s to %s", was, got)
		}
	}
	if len(heirs) != 3 || heirs[ends[4].Address] {
		t.Errorf("the clients went to %v, want the three endpoints that are no standby", heirs)
	}
}

func TestSeedTellsOnlyAPosition(t *testing.T) {
	positions := map[string]uint64{}
	others := newPool(t, Config{Endpoints: hosts(8)[4:]}, Hooks{})
	for pin, address := range pins(t, newPool(t, Config{Endpoints: hosts(4)}, Hooks{})) {
		if known, ok := positions[address]; ok && known != pin.Seed%4 {
			t.Fatalf("%s has the positions %d and %d", address, known, pin.Seed%4)
		}
		positions[address] = pin.Seed % 4
		if got, want := pinned(t, others, Pin{Seed: pin.Seed}), pinned(t, others, Pin{Seed: pin.Seed % 4}); got != want {
			t.Fatalf("among other endpoints, the seed leads to %s and its position to %s", got, want)
		}
	}
}
