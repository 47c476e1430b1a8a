package balancer

import (
	"context"
	"errors"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"
)

// leased returns the addresses that a hundred requests go to.
func leased(p *Pool) string {
	seen := map[string]bool{}
	for i := range uint64(100) {
		if lease, miss := p.Lease(mix(i), nil, second(1)); miss == OK {
			seen[lease.Endpoint().Address()] = true
			lease.Done(second(1))
		}
	}
	return strings.Join(slices.Sorted(maps.Keys(seen)), " ")
}

func TestNameThatIsGoneLosesItsAddresses(t *testing.T) {
	hooks := Hooks{Resolve: func(context.Context, string) ([]netip.Addr, time.Duration, error) { return nil, 0, nil }}
	c := Config{
		Endpoints: []EndpointConfig{{Address: "app:80", Weight: 1}},
		Resolved:  map[string][]netip.Addr{"app": {netip.MustParseAddr("10.0.0.1")}},
	}
	p := newPool(t, c, hooks)
	check := func(when, addresses string, stale bool) {
		t.Helper()
		if got, lookup := leased(p), p.Stats().Lookups[0]; got != addresses || lookup.Stale != stale {
			t.Errorf("%s: %q and %+v, want %q and stale: %v", when, got, lookup, addresses, stale)
		}
	}
	check("before Run", "10.0.0.1:80", false)
	for _, outage := range []error{&net.DNSError{IsTimeout: true}, &net.DNSError{IsTemporary: true}, errors.New("refused")} {
		p.resolved(p.answers["app"], nil, outage, second(0))
		check("in an outage", "10.0.0.1:80", true)
	}
	p.resolved(p.answers["app"], nil, &net.DNSError{IsNotFound: true}, second(0))
	check("without the name", "", false)
	if err := p.Reconfigure(c, second(0)); err != nil {
		t.Fatal(err)
	}
	check("after a reload with the old answer", "", false)
	p.resolved(p.answers["app"], []netip.Addr{netip.MustParseAddr("10.0.0.2")}, nil, second(0))
	check("with the name back", "10.0.0.2:80", false)
}

func TestStandbysTakeOverInOrder(t *testing.T) {
	for balance := range Balance(len(balanceNames)) {
		c := Config{Balance: balance, Panic: 0.5, Endpoints: []EndpointConfig{
			{Address: "10.0.0.1:80", Weight: 1, Priority: 10},
			{Address: "10.0.0.2:80", Weight: 1, Priority: 10},
			{Address: "10.0.0.3:80", Weight: 1, Priority: 10},
			{Address: "10.0.0.4:80", Weight: 1, Priority: 20},
			{Address: "10.0.0.5:80", Weight: 1, Priority: 30},
		}}
		p := newPool(t, c, Hooks{})
		for failed, want := range map[int]string{
			0: "10.0.0.1:80 10.0.0.2:80 10.0.0.3:80",
			2: "10.0.0.3:80",
			3: "10.0.0.4:80", // two of five are healthy, and that is no panic
			4: "10.0.0.5:80",
		} {
			p.mu.Lock()
			for i, e := range p.members {
				e.unhealthy = i < failed
			}
			p.rebuildLocked(second(0))
			p.unlock()
			if got := leased(p); got != want {
				t.Errorf("%v with %d failed: %q, want %q", balance, failed, got, want)
			}
		}
	}
}
