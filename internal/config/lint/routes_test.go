package lint

import (
	"strings"
	"testing"
	"time"

	"weir/internal/config"
)

func TestTooManyRoutesToAuditNeedNoWarning(t *testing.T) {
	warnsNot(t, twoPools+numberedRoutes(1100, "{name: r#, match: {path: '/r#/*'}, pool: app, allow: [10.0.0.1], rewrite: {strip_prefix: /r#}}"))
}

func TestWarningsOfTiedRoutes(t *testing.T) {
	const head = `
listeners: [{name: web, address: "127.0.0.1:1"}, {name: inner, address: "127.0.0.1:2"}]
pools: [{name: p, endpoints: [{address: "127.0.0.1:3"}]}]
routes:
  - {name: ops, match: {path: "/ops/*", listeners: [inner]}, pool: p, rewrite: {strip_prefix: /ops}}
  - `
	for route, want := range map[string]string{
		"{name: b, match: {path: /ops/b, listeners: [inner]}, respond: {}}":        "no request reaches the route b",
		"{name: b, match: {path: /ops/b}, respond: {}}":                            "",
		"{name: b, match: {path: '/v1/*'}, pool: p, rewrite: {strip_prefix: /v1}}": "",
	} {
		c, err := config.Parse("test.yaml", []byte(head+route), func(string) (string, bool) { return "", false })
		if err != nil {
			t.Fatal(err)
		}
		if got := Warnings(c, time.Now()); !strings.Contains(got.Error(), want) || want == "" && got != nil {
			t.Errorf("%s: got %v, want %q", route, got, want)
		}
	}
	const want = "skip the listeners of the route ops through the route b (for example, GET /example at the listener web)"
	if got := faultsIn(head + "{name: b, pool: p}"); !strings.Contains(got.Error(), want) {
		t.Errorf("got %v, want %q", got, want)
	}
}
