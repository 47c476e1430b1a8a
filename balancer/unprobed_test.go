package balancer

import (
	"errors"
	"testing"
)

func TestNewEndpointWaitsForItsFirstProbe(t *testing.T) {
	c := Config{Endpoints: hosts(1), Active: testActive(), Panic: 0.5}
	p := newPool(t, c, Hooks{Probe: noProbe})
	expect := func(when string, want int) {
		t.Helper()
		used := map[*Endpoint]bool{}
		for range 100 {
			used[exchange(t, p, Success, second(1))] = true
		}
		if len(used) != want {
			t.Errorf("%s, %d endpoints get requests, want %d", when, len(used), want)
		}
	}
	expect("before any probe", 1)
	p.probed(member(t, p, 0), c.Active.Key, nil, second(0))
	c.Endpoints = hosts(4)
	if err := p.Reconfigure(c, second(0)); err != nil {
		t.Fatal(err)
	}
	expect("with three new endpoints", 1)
	for range c.Active.Fall {
		p.probed(member(t, p, 0), c.Active.Key, errors.New("down"), second(0))
	}
	expect("once the only proven endpoint is down", 3)
	p.probed(member(t, p, 1), c.Active.Key, nil, second(0))
	p.probed(member(t, p, 2), c.Active.Key, nil, second(0))
	expect("once two new endpoints have passed", 2)
}

func TestFirstEndpointsStartTogether(t *testing.T) {
	c := Config{Endpoints: hosts(3), Active: testActive()}
	p := newPool(t, c, Hooks{Probe: noProbe})
	p.probed(member(t, p, 0), c.Active.Key, nil, second(0))
	used := map[*Endpoint]bool{}
	for range 100 {
		used[exchange(t, p, Success, second(1))] = true
	}
	if len(used) != 3 {
		t.Errorf("after the first probe, %d endpoints get requests, want 3", len(used))
	}
}
