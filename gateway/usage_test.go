package gateway

import (
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"strings"
	"testing"
	"time"

	"weir/gateway/policy"
	"weir/gateway/request"
	"weir/internal/usage"
	"weir/tls"
)

const tenantPays = "dimensions: [{name: tenant, from: 'header:x-tenant', default: acme}]\nusage: {by: [tenant]%s}\n"

// booked adds the meter's counts to sums, and describes each row as policy:requests/refused/errors/units/bytes out.
func booked(g *Gateway, sums usage.Tally) string {
	sums.Add(g.Policies.Meter.Flush(nil, time.Now()))
	var rows []string
	for _, r := range sums.Rows() {
		if r.Errors > 0 {
			r.BytesOut = 0 // the length of an error's text is beside the point
		}
		if r.Payer == "tenant=acme" {
			rows = append(rows, fmt.Sprintf("%s:%d/%d/%d/%d/%d", r.Policy, r.Requests, r.Refused, r.Errors, r.Units, r.BytesOut))
		}
	}
	return strings.Join(rows, " ")
}

func TestUsageFollowsTheBill(t *testing.T) {
	up := endpoint(t, "http1", func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/fails":
			w.WriteHeader(500)
		case "/cut":
			w.Header().Set("Content-Length", "9")
		}
		io.WriteString(w, "hello")
	})
	const three = "{name: p, limit: 9, cost: 3}"
	for name, c := range map[string]struct{ usage, policies, address, path, want string }{
		"no policy":     {"", "", up, "/", ":1/0/0/1/5"},
		"equal costs":   {"", three + ", {name: q, limit: 9, cost: 3}", up, "/", ":1/0/0/3/5 p:1/0/0/3/5 q:1/0/0/3/5"},
		"only shadow":   {"", "{name: s, limit: 99, cost: 7, mode: shadow}", up, "/", ":1/0/0/1/5 s:1/0/0/7/5"},
		"highest cost":  {"", three + ", {name: q, limit: 9}, {name: s, limit: 9, cost: 7, mode: shadow}", up, "/", ":1/0/0/3/5 p:1/0/0/3/5 q:1/0/0/1/5 s:1/0/0/7/5"},
		"named policy":  {", units: q", three + ", {name: q, limit: 9}", up, "/", ":1/0/0/1/5 p:1/0/0/3/5 q:1/0/0/1/5"},
		"named, unused": {", units: q", "{name: q, limit: 9, when: 'tenant == \"other\"'}", up, "/", ":1/0/0/0/5"},
		"settled":       {"", "{name: p, limit: 99, cost: 50, settle: response.bytes}", up, "/", ":1/0/0/5/5 p:1/0/0/5/5"},
		"limited":       {"", three + ", {name: q, limit: 1, cost: 'size(tenant)'}", up, "/", ":0/1/0/0/0 q:0/1/0/0/0"},
		"server error":  {"", three, up, "/fails", ":1/0/1/3/0 p:1/0/1/3/0"},
		"cut off":       {"", three, up, "/cut", ":1/0/1/3/0 p:1/0/1/3/0"},
		"refunded":      {"", three, closedPort(t), "/", ":0/1/0/0/0"},
		"disabled":      {", enabled: false", three, up, "/", ""},
	} {
		g := newGateway(t, fmt.Sprintf(tenantPays, c.usage)+poolYAML("", c.address)+"routes: [{name: r, pool: api}]\npolicies: ["+c.policies+"]")
		booked(g, usage.Tally{}) // the first flush drops the meter's rows
		for _, rows := range []string{"new", "known"} {
			sendAndSettle(t, g, c.path, "", "")
			if got := booked(g, usage.Tally{}); got != c.want {
				t.Errorf("%s, with %s rows: got %q, want %q", name, rows, got, c.want)
			}
		}
	}
}

func sendAndSettle(t *testing.T, g *Gateway, path, fields, body string) {
	t.Helper()
	k := dial(t, g)
	fmt.Fprintf(k.c, "POST %s HTTP/1.1\r\nHost: a\r\nConnection: close\r\n%sContent-Length: %d\r\n\r\n%s", path, fields, len(body), body)
	io.Copy(io.Discard, k.c)
	k.c.Close()
	<-k.end
}

// The meter knows rows by hashes, and a request may take one of several ways to them. All must end in the row with its names.
func TestUsageAgainstNaiveSums(t *testing.T) {
	up := endpoint(t, "http1", func(_ http.ResponseWriter, r *http.Request) { io.Copy(io.Discard, r.Body) })
	g := newGateway(t, poolYAML("", up)+`
dimensions: [{name: tenant, from: 'header:x-tenant'}, {name: work, from: 'header:x-work'}]
usage: {by: [tenant]}
routes: [{name: a, match: {path: /a}, pool: api}, {name: b, match: {path: /b}, pool: api}]
policies:
  - {name: all, limit: 9999}
  - {name: work, limit: 9999, when: work != "", dimensions: [work], cost: size(work)}
  - {name: plan, limit: 9999, dimensions: [tenant], routes: [a]}
`)
	tenants, random, want, got := []string{"", "acme", "bolt", "late", "later"}, rand.New(rand.NewPCG(1, 2)), usage.Tally{}, usage.Tally{}
	g.Policies.Meter.SetPayers(3)
	var overflow uint64
	for i := range 300 {
		tenant, route, work, body := tenants[i%5], []string{"a", "b"}[random.IntN(2)], random.Int64N(3), ""
		if i < len(tenants) { // a payer is named at the end of its first request, which must not have lost its head by then
			body = strings.Repeat("x", 1<<20)
		}
		sendAndSettle(t, g, "/"+route, fmt.Sprintf("X-Tenant: %s\r\nX-Work: %s\r\n", tenant, "xx"[:work]), body)

		units := map[string]int64{"": max(1, work), "all": 1}
		if work > 0 {
			units["work"] = work
		}
		if route == "a" {
			units["plan"] = 1
		}
		if strings.HasPrefix(tenant, "late") {
			tenant, overflow = usage.Overflow, overflow+1
		}
		for policy, n := range units {
			key := usage.Key{Payer: usage.NewPayer(map[string]string{"tenant": tenant}), Route: route, Policy: policy}
			want.Add([]usage.Row{{Key: key, Counts: usage.Counts{Requests: 1, Units: n}}})
		}
	}
	booked(g, got)
	if !maps.EqualFunc(got, want, func(a, b usage.Counts) bool { return a.Requests == b.Requests && a.Units == b.Units }) {
		t.Errorf("got %v\nwant %v", got.Rows(), want.Rows())
	}
	if _, n := g.Policies.Meter.Stats(); n != overflow {
		t.Errorf("%d requests overflowed, want %d", n, overflow)
	}
}

func TestPayersAcrossReloads(t *testing.T) {
	const conf = `
dimensions: [{name: tenant, from: 'header:x-tenant'}, {name: team, from: 'expr:request.headers["x-tenant"]'}]
routes: [{name: r, match: {path: /}, respond: {status: 200}}]
policies: [{name: p, limit: 999, dimensions: [tenant]}, {name: q, limit: 999, dimensions: [team]}]
usage: `
	const key, otherKey = "0123456789abcdef0123456789abcdef", "fedcba9876543210fedcba9876543210"
	hashed := func(key string) string {
		return string(usage.NewScheme(nil, nil, key).AppendHash([]byte("tenant="), "acme"))
	}
	g := newGateway(t, conf+"{}")
	for _, c := range []struct {
		usage, payer string
		places       int
	}{
		{"{by: [tenant]}", "tenant=acme", 1},
		{"{by: [tenant], payers: 99}", "tenant=acme", 1},
		{"{by: [team]}", "team=acme", 2},
		{"{by: [tenant, team]}", "team=acme\ttenant=acme", 3},
		{"{by: [tenant], hash: [tenant], hash_key: " + key + "}", hashed(key), 4},
		{"{by: [tenant], hash: [tenant], hash_key: " + otherKey + "}", hashed(otherKey), 5},
	} {
		reload(t, g, conf+c.usage)
		sendAndSettle(t, g, "/unknown", "X-Tenant: acme\r\n", "")
		sendAndSettle(t, g, "/", "X-Tenant: acme\r\n", "")
		sums, payer := usage.Tally{}, usage.Payer(c.payer)
		booked(g, sums)
		places, _ := g.Policies.Meter.Stats()
		if sums[usage.Key{Payer: payer}].Refused != 1 || sums[usage.Key{Payer: payer, Route: "r"}].Requests != 1 || places != c.places {
			t.Errorf("%s: %d places, and %v", c.usage, places, sums.Rows())
		}
	}
}

func TestUsageOfChecks(t *testing.T) {
	g := newGateway(t, fmt.Sprintf(tenantPays, "")+"policies: [{name: p, limit: 9, window: 1h}]")
	for _, tokens := range []int64{6, 0, 6} {
		g.Snapshot().Check(policy.CheckQuestion{Key: "k", Tokens: tokens})
	}
	if got := booked(g, usage.Tally{}); got != ":1/1/0/6/0 p:1/1/0/6/0" {
		t.Errorf("got %q", got)
	}
}

func TestUsageOfARunningTunnel(t *testing.T) {
	up, sums := endpoint(t, "http1", echoSocket(make(chan string, 1))), usage.Tally{}
	g := newGateway(t, fmt.Sprintf(tenantPays, "")+poolYAML("", up)+
		"routes: [{name: r, pool: api}]\npolicies: [{name: p, limit: 99, cost: 3}, {name: q, limit: 99, cost: 50, settle: response.bytes}]")
	c, r := upgraded(t, front(t, g), "/", "websocket")
	echoed(t, c, r, "hello")
	eventually(t, func() bool { return booked(g, sums) == ":1/0/0/3/7 p:1/0/0/3/7 q:1/0/0/0/7" })
	c.Close()
	eventually(t, func() bool { return booked(g, sums) == ":1/0/0/7/7 p:1/0/0/3/7 q:1/0/0/7/7" })
}

func TestUsageOfAStreamingBatch(t *testing.T) {
	g := newGateway(t, fmt.Sprintf(tenantPays, "")+poolYAML("", "127.0.0.1:1")+
		"routes: [{name: r, pool: api}]\npolicies: [{name: p, limit: 99, cost: request.json.n}]")
	s := g.Snapshot()
	r, _ := request.Parse(s.Rules, new(tls.Conn), "POST /"+benchHead)
	m, _ := s.Match(r)
	s.AdmitBody(r, []byte(`[{"n":3},{"n":4}]`), &Admission{Match: m})
	var bill policy.Bill
	bill.Open(s.Policies, r)
	bill.Charge(m.Route.policies, r, nil)
	sums := usage.Tally{}
	f := func(want string) {
		t.Helper()
		if got := booked(g, sums); got != ":"+want+" p:"+want {
			t.Errorf("got %q, want %q in both rows", got, want)
		}
	}
	bill.Progress(0, 5)
	f("2/0/0/7/5")
	bill.Progress(0, 8)
	f("2/0/0/7/8")
	bill.Record(&usage.Counts{Requests: 1, BytesOut: 9})
	f("2/0/0/7/9")
}
