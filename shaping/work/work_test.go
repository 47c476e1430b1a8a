package work

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
	"time"

	"weir/internal/base/mono"
	"weir/shaping"
)

func at(seconds float64) mono.Time { return mono.Time(seconds * float64(time.Second)) }

func begin(m *Meter, flow uint64, name string, now mono.Time) Hold {
	h, isNew := m.Begin(shaping.Class{Flow: flow}, now)
	if isNew {
		h.Name([]byte(name))
	}
	return h
}

func text(s Summary) string {
	out := fmt.Sprintf("%.2f:", s.Permits)
	for _, t := range s.Tenants {
		out += fmt.Sprintf(" %s %.2f", t.Name, t.Permits)
	}
	return out
}

func TestLongRequestsCountWhileTheyRun(t *testing.T) {
	var m Meter
	streams := []Hold{begin(&m, 1, "streams", 0), begin(&m, 1, "streams", 0)}
	for second := range 30 {
		short := begin(&m, 2, "calls", at(float64(second)))
		short.End(at(float64(second) + 0.5))
		short.End(at(float64(second) + 0.9))
		m.Tick(at(float64(second + 1)))
	}
	if got, want := text(m.Summary()), "2.50: streams 2.00 calls 0.50"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	streams[0].End(at(30))
	streams[1].End(at(30))
	for second := 31; second <= 40; second++ {
		m.Tick(at(float64(second)))
	}
	if got := text(m.Summary()); got != "0.00:" {
		t.Errorf("ten idle seconds later: %s", got)
	}
}

func TestFloodOfNamesDoesNotHideAHeavyTenant(t *testing.T) {
	var m Meter
	for i := range 10_000 {
		now := at(float64(i) / 1000)
		made := begin(&m, uint64(100+i), "made-up", now)
		m.Tick(now)
		if i >= 5000 && i%5 == 0 {
			heavy := begin(&m, 1, "heavy", now)
			heavy.End(now.Add(time.Millisecond))
		}
		made.End(now.Add(time.Millisecond))
	}
	s := m.Tick(at(10))
	if got := text(s.Heaviest(1)); got != "1.10: heavy 0.10" || len(s.Tenants) != Listed {
		t.Errorf("got %s of %d tenants", got, len(s.Tenants))
	}
}

func TestTenantsBeyondTheTableCountInTheTotal(t *testing.T) {
	var m Meter
	for i := range 2 * tracked {
		begin(&m, uint64(i), "tenant", 0)
	}
	if got := text(m.Tick(at(1)).Heaviest(1)); got != "12.80: tenant 0.10" {
		t.Error(got)
	}
}

func TestPauseOfTheGatewayIsNoWork(t *testing.T) {
	var m Meter
	h := begin(&m, 1, "tenant", 0)
	h.End(at(30))
	if got := m.Tick(at(30)).Permits; got > 0.2 {
		t.Errorf("one request counts as %.2f permits", got)
	}
}

func TestNames(t *testing.T) {
	var m Meter
	m.SetNaming("public")
	begin(&m, 1, "a"+strings.Repeat("é", MaxName), 0)
	if got, want := m.Tick(at(1)).Tenants[0].Name, "a"+strings.Repeat("é", MaxName/2-1)+"\uFFFD"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	m.SetNaming("secret")
	if before, after := m.Summary(), m.Tick(at(2)); len(before.Tenants)+len(after.Tenants) > 0 {
		t.Errorf("a name that has become secret is still shown: %v, %v", before, after)
	}
	begin(&m, 1, "#hash", at(2))
	if got := m.Tick(at(3)).Tenants[0].Name; got != "#hash" {
		t.Errorf("the new name is %q", got)
	}
}

func TestIsHeavy(t *testing.T) {
	class := func(flow uint64, b shaping.Band, weight uint16) shaping.Class {
		return shaping.Class{Flow: flow, Band: b, Weight: weight}
	}
	s := Summary{Tenants: []Tenant{
		{Class: class(1, shaping.Critical, 1), Permits: 100},
		{Class: class(2, shaping.Low, 10), Permits: 20},
		{Class: class(3, shaping.Low, 1), Permits: 10},
		{Class: class(4, shaping.Low, 1), Permits: 5},
	}}
	for c, want := range map[shaping.Class]bool{
		class(2, shaping.Low, 10):   false, // its weight entitles it
		class(3, shaping.Low, 1):    true,  // the critical tenant can't be shed in its place
		class(4, shaping.Low, 1):    true,
		class(5, shaping.Low, 1):    false,
		class(5, shaping.Normal, 1): true, // nobody is known to do more
	} {
		if got := s.IsHeavy(c); got != want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
	var alike Summary
	for i := range Listed {
		alike.Tenants = append(alike.Tenants, Tenant{Class: shaping.Class{Flow: uint64(i)}, Permits: 1})
	}
	if !alike.IsHeavy(shaping.Class{Flow: 999}) {
		t.Error("among many equal tenants, one that is not listed is spared")
	}
}

func TestLanesAddUp(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(32))
	var m Meter
	for i := range uint64(40) {
		for range 1 + i/39 {
			begin(&m, i, fmt.Sprint("tenant-", i), 0)
		}
	}
	s := m.Tick(at(1))
	if got, want := text(s.Heaviest(1)), "4.10: tenant-39 0.20"; got != want || len(s.Tenants) != Listed {
		t.Errorf("got %s of %d tenants, want %s of %d", got, len(s.Tenants), want, Listed)
	}
}

func TestCountGivesEventsPerSecond(t *testing.T) {
	var m Meter
	for second := range 12 {
		now := mono.Time(time.Duration(second+1) * time.Second)
		m.Tick(now)
		for flow, n := range []int{30, 2} {
			for range n {
				m.Count(shaping.Class{Flow: uint64(flow)}, now, func() []byte { return []byte{'a' + byte(flow)} })
			}
		}
	}
	s := m.Summary()
	if s.Permits != 32 || len(s.Tenants) != 2 || s.Tenants[0].Name != "a" || s.Tenants[0].Permits != 30 {
		t.Errorf("got %+v, want 32 events a second, 30 of them by a", s)
	}
}
