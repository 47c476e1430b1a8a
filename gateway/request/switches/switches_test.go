package switches

import (
	"fmt"
	"log/slog"
	"math"
	"strings"
	"testing"
	"time"

	"weir/gateway/request"
	"weir/internal/base/mono"
	"weir/internal/config"
	"weir/limiter"
)

func compile(t *testing.T, switches string, old *Set) *Set {
	t.Helper()
	const file = "listeners: [{name: web, address: ':80'}]\nroutes: [{name: shop, respond: {body: x}}, {name: blog, respond: {body: x}}]\nswitches: "
	c, err := config.Parse("test", []byte(file+switches), func(string) (string, bool) { return "", false })
	if err != nil {
		t.Fatal(err)
	}
	rules, err := request.NewRules(c, limiter.Hasher{}, nil)
	if err != nil {
		t.Fatal(err)
	}
	return Compile(c, rules, old)
}

// header returns Weir-Switches for a caller of the route shop.
func header(s *Set, key string) string {
	r := &request.Request{Facts: request.Facts{Rules: s.rules}}
	r.SetDimension(s.rules.Key, key)
	s.ForRoute("shop").Decide(r)
	return string(r.Switches)
}

func TestShares(t *testing.T) {
	s := compile(t, "[{name: b, share: 50%, by: key}, {name: a, share: 20%, by: key}]", nil)
	raised := compile(t, "[{name: a, share: 21%, by: key}]", nil)
	const callers = 20000
	seen := map[string]float64{}
	for i := range callers {
		h := header(s, fmt.Sprint(i))
		if seen[h]++; strings.HasPrefix(h, "a") && header(raised, fmt.Sprint(i)) != "a" {
			t.Fatalf("a larger share lost caller %d", i)
		}
	}
	for h, want := range map[string]float64{"": 0.4, "a": 0.1, "b": 0.4, "a,b": 0.1} {
		if got := seen[h] / callers; math.Abs(got-want) > 0.01 {
			t.Errorf("%v of callers get %q, want %v", got, h, want)
		}
	}
	if got := fmt.Sprint(seen); got != "map[:7974 a:1968 a,b:2022 b:8036]" {
		t.Errorf("the formula changed, which moves callers in an upgrade: %s", got)
	}
}

func TestStatesAgreeWithTheHeader(t *testing.T) {
	s := compile(t, "[{name: a}, {name: b, state: off}, {name: c, routes: [blog]}, {name: d, share: 0%}, {name: e, share: 50%, by: key}]", nil)
	for i := range 20 {
		key := strings.Repeat("k", i)
		states, _ := s.States(map[string]string{"key": key, "route": "shop"})
		h := header(s, key)
		if len(states) != 5 || h != "a" && (h != "a,e" || key == "") {
			t.Errorf("caller %q: %q, %v", key, h, states)
		}
		for name, state := range states {
			if state.On != strings.Contains(h, name) {
				t.Errorf("caller %q gets %q, but %s is %v", key, h, name, state)
			}
		}
	}
	if _, err := s.States(map[string]string{"usr": "1"}); err == nil {
		t.Error("an unknown dimension is accepted")
	}
}

func TestLoad(t *testing.T) {
	var s *Set
	var now mono.Time
	for i, step := range []struct {
		load  float64
		ticks int // of 100 ms
		want  string
	}{
		{0.79, 100, "a,b"}, {1, 4, "a,b"}, {0, 1, "a,b"}, {1, 4, "a,b"}, {0.8, 2, "b"},
		{0.73, 100, "b"}, {0.7, 49, "b"}, {0.75, 1, "b"}, {0.7, 49, "b"}, {0.7, 2, "a,b"}, {2, 6, "b"},
	} {
		s = compile(t, "[{name: a, off_above: 0.8}, {name: b}]", s) // a reload changes nothing
		for range step.ticks {
			now = now.Add(100 * time.Millisecond)
			s.Tick(now, step.load, slog.New(slog.DiscardHandler))
		}
		if got := header(s, ""); got != step.want || s.Stats()[0].Degraded != (got == "b") {
			t.Errorf("step %d: %q, %v; want %q", i, got, s.Stats(), step.want)
		}
	}
	if header(compile(t, "[{name: a}]", s), "") != "a" {
		t.Error("the switch stays off without off_above")
	}
}
