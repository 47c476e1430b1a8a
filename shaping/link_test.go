package shaping

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"weir/internal/base/mono"
)

func TestLinkRate(t *testing.T) {
	before := map[string]linkBytes{"lo": {loopback: true}, "eth0": {received: 100, sent: 100}, "eth1": {received: 9000}}
	after := map[string]linkBytes{
		"lo":   {received: 5000, sent: 5000, loopback: true},
		"eth0": {received: 200, sent: 600},
		"eth1": {received: 8000}, // was reset
		"new":  {received: 7000},
	}
	f := func(l Link, want string) {
		t.Helper()
		if _, err := l.rate(before, mono.Time(time.Second)); err == nil {
			t.Error("the first reading has a rate")
		}
		if got := fmt.Sprint(l.rate(after, mono.Time(1500*time.Millisecond))); !strings.Contains(got, want) {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	f(Link{}, "1000 <nil>")
	f(Link{Loopback: true}, "10000 <nil>")
	f(Link{Interface: "eth0", Loopback: true}, "1000 <nil>")
	f(Link{Interface: "eth1"}, errFirst.Error())
	f(Link{Interface: "eth9"}, `interface "eth9" not found; available interfaces: eth0, eth1, lo, new`)
}

func TestNetworkCountsAsLoad(t *testing.T) {
	m, err := NewMeter(LoadConfig{Network: 1000, Global: true})
	if err != nil {
		t.Fatal(err)
	}
	s, err := NewShedder(ShedConfig{Threshold: 0.8, Rate: 0.1, Multipliers: [Bands]float64{Low: 1}})
	if err != nil {
		t.Fatal(err)
	}
	m.SetNetwork(Reading{Value: 1500})
	l := m.Tick(1, &Readings{})
	s.Tick(1, &l)
	if l.Own != 1.5 || l.Worst.String() != "network" || s.Share() == 0 {
		t.Errorf("%+v sheds %v", l, s.Share())
	}
}
