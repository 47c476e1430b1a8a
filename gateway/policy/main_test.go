package policy

import (
	"log/slog"
	"net/netip"
	"testing"

	"go.uber.org/goleak"

	"weir/gateway/request"
	"weir/gateway/verdict"
	"weir/internal/base/mono"
	"weir/internal/config"
	"weir/internal/telemetry"
	"weir/limiter"
	"weir/tls"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// parse reads a configuration; a listener called web is there already.
func parse(t testing.TB, yaml string) *config.Config {
	t.Helper()
	const web = "listeners: [{name: web, address: '127.0.0.1:0'}]\n"
	c, err := config.Parse("test.yaml", []byte(web+yaml), func(string) (string, bool) { return "", false })
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func mustDo(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

const oneRoute = "routes: [{name: all, respond: {body: ok}}]\n"

func compile(t testing.TB, g *Registry, yaml string) (*Set, error) {
	c := parse(t, yaml)
	rules, err := request.NewRules(c, limiter.NewHasher([16]byte{}), g.hub.ExpressionErrors())
	mustDo(t, err)
	return g.Compile(c, rules)
}

func reload(t testing.TB, g *Registry, yaml string) {
	t.Helper()
	s, err := compile(t, g, yaml)
	mustDo(t, err)
	_, err = g.LoadQuotas(t.Context(), s)
	mustDo(t, err)
	g.Install(s)()
}

func newRegistry(t testing.TB, yaml string) *Registry {
	t.Helper()
	g := NewRegistry(telemetry.NewHub(), slog.New(slog.DiscardHandler), nil)
	t.Cleanup(g.Close)
	reload(t, g, yaml)
	return g
}

// call is a request to the route "all", and its client.
type call struct {
	method, path string
	fields       map[string]string
	gone         bool
}

func newCall(method, path string) *call { return &call{method: method, path: path} }

func (c *call) Gone() bool { return c.gone }

func (c *call) request(g *Registry) *request.Request {
	head := c.method + " " + c.path + " HTTP/1.1\r\nHost: test.local\r\n"
	for name, v := range c.fields {
		head += name + ": " + v + "\r\n"
	}
	r, _ := request.Parse(g.current.Load().rules, &tls.Conn{Remote: netip.MustParseAddrPort("192.0.2.1:1")}, head+"\r\n")
	toAll(r)
	return r
}

func toAll(r *request.Request) { r.Route = "all" }

func (c *call) plan(g *Registry) []use {
	return g.current.Load().ForRoute("all").plan(nil, c.request(g))
}

func (c *call) charge(g *Registry) (*Bill, verdict.Verdict) {
	b := new(Bill)
	return b, b.Charge(g.current.Load().ForRoute("all"), c.request(g), c)
}

func (c *call) serve(g *Registry) (passed bool) {
	b, v := c.charge(g)
	b.Settle(mono.Now())
	return !v.Refuses()
}

// plain is a request without header fields.
var plain = newCall("GET", "/")

func spend(g *Registry, n int, fields map[string]string) {
	for range n {
		(&call{method: "GET", path: "/", fields: fields}).serve(g)
	}
}

// left returns what a policy has left for c.
func left(t *testing.T, g *Registry, name string, c *call) int64 {
	t.Helper()
	for _, u := range c.plan(g) {
		if u.p.Name == name {
			return g.current.Load().peek(u, 0, mono.Now()).Left
		}
	}
	t.Fatalf("policy %s does not apply", name)
	return 0
}

func expect[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("%s: got %v, want %v", what, got, want)
	}
}
