package gateway

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"weir/gateway/policy"
	"weir/gateway/request"
	"weir/internal/base/mono"
	"weir/tls"
)

const benchHead = " HTTP/1.1\r\nHost: api.example.com\r\nUser-Agent: wrk\r\nX-User: somebody\r\n\r\n"

// BenchmarkProxy is one request after the other over one connection, client and upstream in the same process: the time is
// mostly the kernel's and the scheduler's. Compare between builds, not with other gateways.
func BenchmarkProxy(b *testing.B) {
	g := newGateway(b, poolYAML("", plainUpstream(b, "HTTP/1.1 200 OK\r\nContent-Type: application/json\r\nContent-Length: 2\r\n\r\n{}"))+threePolicies)
	k := dial(b, g)
	request, end := []byte("GET /v1/items/42"+benchHead), []byte("{}")
	b.ReportAllocs()
	for b.Loop() {
		k.roundTrip(request, end)
	}
}

// BenchmarkRefuse is BenchmarkProxy for requests that are over a limit.
func BenchmarkRefuse(b *testing.B) {
	g := newGateway(b, poolYAML("", plainUpstream(b, "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n{}"))+threePolicies)
	k := dial(b, g)
	request, end := []byte("GET /limited/x"+benchHead), []byte("}\n")
	k.roundTrip(request, []byte("{}"))
	b.ReportAllocs()
	for b.Loop() {
		k.roundTrip(request, end)
	}
}

// manyPolicies is a configuration with n policies on routes of their own, and three more on the route that is asked.
func manyPolicies(n int) string {
	var routes, policies strings.Builder
	for i := range n {
		fmt.Fprintf(&routes, "  - {name: r%d, match: {path: '/r%d/*'}, pool: api}\n", i, i)
		fmt.Fprintf(&policies, "  - {name: other-%d, dimensions: [user], limit: 1000, routes: [r%d]}\n", i, i)
	}
	return "dimensions: [{name: user, from: 'header:x-user'}]\nroutes:\n" + routes.String() + "  - {name: all, pool: api}\npolicies:\n" + policies.String() + `
  - {name: everybody, limit: 100000000, routes: [all]}
  - {name: by-ip, dimensions: [ip], limit: 100000000, routes: [all]}
  - {name: by-user, dimensions: [user, route], limit: 100000000, routes: [all]}
`
}

// BenchmarkAdmit is the work before a pool is asked: routing, dimensions, three policies taken and settled. How many
// policies there are beside those three must not matter.
func BenchmarkAdmit(b *testing.B) {
	f := func(name, yaml string) {
		b.Run(name, func(b *testing.B) {
			g := newGateway(b, poolYAML("", "127.0.0.1:1")+yaml)
			s, conn := g.Snapshot(), &tls.Conn{Remote: netip.MustParseAddrPort("192.0.2.1:1")}
			r, _ := request.Parse(s.Rules, conn, "GET /v1/items/42"+benchHead)
			head, peer := r.Head, r.Peer
			var bill policy.Bill
			b.ReportAllocs()
			for b.Loop() {
				r.Reset()
				r.Rules, r.Head, r.Conn, r.Peer, r.Start = s.Rules, head, conn, peer, mono.Now()
				r.Identify()
				r.ReadTarget()
				m, _ := s.Match(r)
				if v := bill.Charge(m.Route.policies, r, nil); v.Refuses() {
					b.Fatal(v)
				}
				bill.Settle(r.Start)
				bill.Reset()
			}
		})
	}
	f("3 policies", manyPolicies(0))
	f("3 policies of 1000", manyPolicies(997))
}

// BenchmarkCompile is what a reload of a large configuration costs the gateway, beside reading the file.
func BenchmarkCompile(b *testing.B) {
	g := newGateway(b, poolYAML("", "127.0.0.1:1")+"routes: [{name: all, pool: api}]\n")
	conf := parse(b, poolYAML("", "127.0.0.1:1")+manyPolicies(997))
	for b.Loop() {
		if _, err := g.Compile(conf); err != nil {
			b.Fatal(err)
		}
	}
}

// BenchmarkHit is BenchmarkProxy for an answer that is stored.
func BenchmarkHit(b *testing.B) {
	g := newGateway(b, poolYAML("", plainUpstream(b, "HTTP/1.1 200 OK\r\nContent-Type: application/json\r\nCache-Control: max-age=600\r\nContent-Length: 2\r\n\r\n{}"))+
		strings.Replace(threePolicies, "{name: all, pool: api}", "{name: all, pool: api, cache: {enabled: true}}", 1))
	k := dial(b, g)
	request, end := []byte("GET /v1/items/42"+benchHead), []byte("{}")
	k.roundTrip(request, end)
	b.ReportAllocs()
	for b.Loop() {
		k.roundTrip(request, end)
	}
}

// chatRequest is the request of the json row in tests/bench: a conversation of 4 kB, with the model's name at its end.
func chatRequest() []byte {
	paragraph := strings.Repeat("The quick brown fox jumps over the lazy dog. ", 5) + `Is that so?\n`
	message := `{"role":"user","content":"` + strings.Repeat(paragraph, 4) + `"}`
	body := `{"messages":[` + strings.Repeat(message+",", 3) + message + `],"max_tokens":1024,"temperature":0.7,"model":"large"}`
	body += "\r\n\r\n" // plainUpstream answers after an empty line.
	return fmt.Appendf(nil, "POST / HTTP/1.1\r\nHost: a\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n%s", len(body), body)
}

// chatGateway has one limit, which counts by the given dimensions.
func chatGateway(tb testing.TB, dimensions string) *Gateway {
	return newGateway(tb, poolYAML("", plainUpstream(tb, "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n{}"))+`
dimensions: [{name: model, from: "json:model"}]
routes: [{name: all, pool: api}]
policies: [{name: rate, limit: 100000000, dimensions: [`+dimensions+`]}]`)
}

// BenchmarkJSON is BenchmarkProxy for chatRequest, without and with a json: dimension.
func BenchmarkJSON(b *testing.B) {
	for _, dimensions := range []string{"ip", "ip,model"} {
		b.Run(dimensions, func(b *testing.B) {
			k := dial(b, chatGateway(b, dimensions))
			request, end := chatRequest(), []byte("{}")
			b.ReportAllocs()
			for b.Loop() {
				k.roundTrip(request, end)
			}
		})
	}
}
