package policy

import (
	"strings"
	"testing"
	"time"

	"weir/gateway/request/cost"
	"weir/internal/base/mono"
	"weir/internal/net/http1"
)

// answer charges a request, and gives it a whole JSON response.
func answer(g *Registry, body string, fields ...string) *Bill {
	b, _ := plain.charge(g)
	var h http1.Head
	h.Add("Content-Type", "application/json")
	for _, field := range fields {
		name, value, _ := strings.Cut(field, ": ")
		h.Add(name, value)
	}
	b.Begin(200, &h)
	b.Keep([]byte(body))
	return b
}

func TestUnsettled(t *testing.T) {
	config := func(settle string) string {
		return oneRoute + "policies: [{name: p, algorithm: quota, limit: 100, window: month, settle: '" + settle + "'}]"
	}
	g := newRegistry(t, config("response.json.n"))
	f := func(later time.Duration, want string) {
		t.Helper()
		got := ""
		for _, u := range g.Unsettled(mono.Now().Add(later)) {
			got += u.Cause
		}
		expect(t, later.String(), got, want)
	}
	answer(g, `{"n":1}`).End(0)
	f(0, "")
	answer(g, `{"n":"a secret"}`).End(0)
	f(0, "the expression did not return a cost (status 200)")
	answer(g, "", "Content-Encoding: gzip").End(0)
	f(30*time.Second, "the response is compressed (status 200)")
	f(5*time.Minute, "")

	answer(g, `{}`).End(0)
	answer(g, `{"n":1}`).End(0)
	reload(t, g, config("response.json.n"))
	f(0, "n is missing (status 200)")
	f(30*time.Second, "")

	answer(g, `{}`).End(0)
	reload(t, g, config("response.json.m"))
	f(0, "")
	answer(g, `{}`).End(0)
	reload(t, g, oneRoute)
	f(0, "")
}

// When large values have used up the memory, small ones are still read.
func TestKeptMemory(t *testing.T) {
	g := newRegistry(t, oneRoute+"policies: [{name: p, limit: 100, window: 100h, cost: 3, settle: size(response.json.n)}]")
	large := `{"n": [1,` + strings.Repeat(" ", 100<<10) + `2]}`
	b := answer(g, large)
	expect(t, "counted", g.kept.Load() > 100<<10, true)
	b.Reset()
	expect(t, "given back", g.kept.Load(), 0)

	g.kept.Store(cost.MaxKept)
	answer(g, large).End(0)
	expect(t, "after a large value", left(t, g, "p", plain), 94)
	answer(g, `{"n": [1]}`).End(0)
	expect(t, "after a small one", left(t, g, "p", plain), 93)
	expect(t, "bytes kept", g.kept.Load(), cost.MaxKept)
}
