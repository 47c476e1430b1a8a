package caching

import (
	"fmt"
	"strings"
	"testing"

	"weir/gateway/cache"
	"weir/gateway/policy"
	"weir/gateway/pool"
	"weir/gateway/pool/load"
	"weir/gateway/request"
	"weir/gateway/transform"
	"weir/internal/config"
	"weir/internal/net/http1"
	"weir/internal/telemetry"
	"weir/limiter"
	"weir/tls"
)

// configure returns a configuration whose one route has these settings.
func configure(t testing.TB, dimensions, route string) (*config.Config, *request.Rules) {
	t.Helper()
	yaml := `listeners: [{name: web, address: '127.0.0.1:0'}]
pools: [{name: api, endpoints: [{address: '127.0.0.1:1'}]}]
trusted_proxies: [192.0.2.0/24]
` + dimensions + `
routes: [{name: all, pool: api, ` + route + "}]\n"
	c, err := config.Parse("test.yaml", []byte(yaml), func(string) (string, bool) { return "", false })
	if err != nil {
		t.Fatal(err)
	}
	rules, err := request.NewRules(c, limiter.Hasher{}, nil)
	if err != nil {
		t.Fatal(err)
	}
	return c, rules
}

// rig is one route with a cache. It plays the parts of pipeline and endpoint.
type rig struct {
	*Registry
	rules     *request.Rules
	transform *transform.Route
	route     *Route
	degraded  load.Features
	asked     int64 // how often the endpoint was
}

func newRig(t *testing.T, settings string) *rig {
	return newRigWith(t, "", "cache: {enabled: true"+settings+"}")
}

func newRigWith(t *testing.T, dimensions, route string) *rig {
	c, rules := configure(t, dimensions, route)
	g := &rig{Registry: NewRegistry(), rules: rules}
	store, err := g.Compile(c)
	if err != nil {
		t.Fatal(err)
	}
	g.Install(store, c)
	if g.transform, err = transform.Compile(&c.Routes[0], rules); err != nil {
		t.Fatal(err)
	}
	g.route = NewRoute(store, &c.Routes[0], rules, g.transform, nil, telemetry.NewHub())
	return g
}

func (g *rig) outgoing(target, lines string) *transform.Outgoing {
	r, _ := request.Parse(g.rules, new(tls.Conn), "GET "+target+" HTTP/1.1\r\nHost: a\r\n"+lines+"\r\n")
	return &transform.Outgoing{Route: g.transform, Request: r, Bill: new(policy.Bill),
		Visit: &pool.Visit{Request: r, Begun: r.Start, HeadAt: r.Start, Degraded: g.degraded}}
}

// get serves a request. The endpoint takes its Cache-Control from the parameter cc, and echoes Weir-Degraded as the body.
func (g *rig) get(target string) (fields, body string) { return g.serve(g.outgoing(target, "")) }

func (g *rig) serve(out *transform.Outgoing) (fields, body string) {
	var l Lookup
	defer l.Close()
	if found, _ := l.Find(g.route, out); found {
		return string(l.Answer.AppendFields(nil)), string(l.Answer.Body)
	}
	g.asked++
	control, _ := out.Request.Query("cc")
	body, _ = out.FieldValue("weir-degraded", 0)
	var h http1.Head
	h.BeginResponse(200, "OK")
	h.Add("Cache-Control", control)
	l.Received(g.Registry, out, &h)
	l.AddForwarded(&h)
	if l.Filling {
		l.Fill([]byte(body))
		l.Commit()
	}
	return string(h.Buf), body
}

// TestDivertingFields: a request that may stand for another passes the cache.
func TestDivertingFields(t *testing.T) {
	g := newRig(t, "")
	for _, name := range diverting.Drop {
		var l Lookup
		out := g.outgoing("/", name+": x\r\n")
		out.Request.Trusted = true
		l.Find(g.route, out)
		if got := l.Close(); got != "pass" {
			t.Errorf("%s: %s", name, got)
		}
	}
}

// TestStaleUnderLoad: what is past its time is served at once while load has that in force, nobody is asked.
func TestStaleUnderLoad(t *testing.T) {
	g := newRig(t, ", stale_under_load: 1h")
	f := func(path, status string, asked int64) {
		t.Helper()
		got, _ := g.get(path)
		if !strings.Contains(got, status) || g.asked != asked {
			t.Errorf("%s: %q, asked %d times, want %q, %d", path, got, g.asked, status, asked)
		}
	}
	const old, strict = "/a?cc=max-age=0,stale-if-error=1", "/b?cc=max-age=0,stale-if-error=1,must-revalidate"
	f(old, "fwd=uri-miss", 1)
	f(old, "fwd=stale", 2)
	if got := g.route.Explain(g.outgoing(old, "")); got != "miss" {
		t.Errorf("explained as %q", got)
	}
	g.degraded = load.Revalidation
	f(old, "detail=load", 2)
	f(strict, "fwd=uri-miss", 3)
	f(strict, "fwd=", 4)
	f("/new?cc=max-age=60", "fwd=uri-miss", 5)
	if _, body := g.get("/new?cc=max-age=60"); body != "revalidation" {
		t.Errorf("the endpoint was told %q", body)
	}
	if got := g.route.Explain(g.outgoing(old, "")); got != "stale" {
		t.Errorf("explained as %q", got)
	}
	g.degraded = 0
	f(old, "fwd=stale", 6)
}

// TestOutdatedIsBounded: clients that change much cannot have more told than fits, and the rest is counted.
func TestOutdatedIsBounded(t *testing.T) {
	g := newRig(t, "")
	for i := range 10_000 {
		g.gather([]cache.Purge{{Kind: cache.PurgeURL, Value: fmt.Sprint("http://a.example/", i)}})
	}
	size, frames := 0, g.TakeOutdated()
	for _, f := range frames {
		if size += len(f); len(f) > 1300 {
			t.Errorf("a frame of %d bytes", len(f))
		}
	}
	s, _ := g.Stats()
	if size > maxOutdated || size < maxOutdated/2 || s.Untold < 8000 {
		t.Errorf("%d bytes in %d frames, %d untold", size, len(frames), s.Untold)
	}
}
