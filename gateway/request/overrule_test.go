package request

import (
	"net/netip"
	"os"
	"testing"

	"weir/internal/config"
	"weir/internal/telemetry"
	"weir/limiter"
	"weir/tls"
)

func TestAKeyOverrulesWhatTheClientChooses(t *testing.T) {
	byKey := Caller{Name: "small", Plan: "free", KeyID: "k1", Proof: ByKey}
	for _, c := range []struct {
		name, from string
		caller     Caller
		want       string
	}{
		{"customer", "header:x-as", Caller{}, "acme"},
		{"customer", "header:x-as", byKey, "small"},
		{"customer", "query:as", byKey, "small"},
		{"customer", `expr:request.headers["x-as"]`, byKey, "small"},
		{"customer", "expr:sent", byKey, "small"},
		{"customer", "host", byKey, "shop.test"},
		{"customer", "header:x-as", Caller{Proof: Anonymous}, "acme"},
		{"customer", "header:x-as", Caller{Name: "ann", Proof: ByToken}, "acme"},
		{"plan", "header:x-as", byKey, "acme"},
		{"tenant", "header:x-as", byKey, "acme"},
	} {
		yaml := "listeners: [{name: web, address: ':1'}]\nroutes: [{name: a, respond: {}}]\n" +
			"dimensions: [{name: sent, from: 'header:x-as'}, {name: " + c.name + ", from: '" + c.from + "'}]"
		conf, err := config.Parse("test", []byte(yaml), os.LookupEnv)
		if err != nil {
			t.Fatal(err)
		}
		rules, err := NewRules(conf, limiter.Hasher{}, new(telemetry.Counter))
		if err != nil {
			t.Fatal(err)
		}
		r, _ := Parse(rules, &tls.Conn{Remote: netip.MustParseAddrPort("192.0.2.1:1")}, "GET /?as=acme HTTP/1.1\r\nHost: shop.test\r\nX-As: acme\r\n\r\n")
		r.Route = "a"
		r.Dimension(rules.Index(c.name)) // a route's condition may have read it before the proof
		r.SetCaller(c.caller)
		if got, _ := r.Dimension(rules.Index(c.name)); got != c.want {
			t.Errorf("%s from %s for %+v: %q, want %q", c.name, c.from, c.caller, got, c.want)
		}
		if contradicts := c.want != "acme" && c.from != "host"; r.ContradictsKey() != contradicts {
			t.Errorf("%s from %s for %+v contradicts the key: %v", c.name, c.from, c.caller, !contradicts)
		}
	}
}
