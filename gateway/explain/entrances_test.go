package explain

import (
	"bytes"
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
	"pgregory.net/rapid"

	"weir/gateway"
	"weir/gateway/policy"
	"weir/gateway/request/blocklist"
	"weir/internal/config"
	"weir/internal/customer"
	"weir/internal/telemetry"
	"weir/tls"
)

const issuerSecret = "0123456789abcdef0123456789abcdef"

// TestEntrancesAgreeWithTheModel asks a listener, forward auth, a check, explain and Envoy's service about the same requests.
func TestEntrancesAgreeWithTheModel(t *testing.T) {
	upstream := endpoint(t, http.StatusOK)
	seen := map[int]int{}
	rapid.Check(t, func(t *rapid.T) {
		w := drawWorld(t)
		e := openEntrances(t, w, upstream)
		defer e.close()
		for range 20 {
			q := drawRequest(t, w)
			expect := func(got map[string]int) {
				want := w.status(q)
				seen[want]++
				for entrance, status := range got {
					if status != want {
						t.Fatalf("%s answers %d to %+v, want %d", entrance, status, q, want)
					}
				}
			}
			q.isProxied = true
			expect(map[string]int{"the listener": e.listener(q), "explain": e.explain(q, "web"), "a check for the listener": e.check(q, false)})

			q.isProxied = false
			got := map[string]int{"forward auth": e.forwardAuth(q), "explain": e.explain(q, "traefik"), "a check with headers": e.check(q, false)}
			// Unlike a listener, a check proves its api_key also where no route asks for one.
			if slices.ContainsFunc(w.routesOf(q), func(r modelRoute) bool { return r.require != nil }) {
				got["a check with api_key"] = e.check(q, true)
			}
			expect(got)
			if want := q.address != w.blockedAddr && w.standing(q.customer, nil) == 200; e.envoy(q) != want {
				t.Fatalf("Envoy's service does not answer %v to %+v", want, q)
			}
		}
	})
	for _, status := range []int{200, 401, 403, 404, 429} {
		if seen[status] == 0 && !t.Failed() {
			t.Errorf("no request was to get %d: %v", status, seen)
		}
	}
}

func (w world) yaml(upstream string) string {
	var b strings.Builder
	fmt.Fprintf(&b, `
listeners:
  - {name: web, address: "127.0.0.1:1"}
  - {name: traefik, address: "127.0.0.1:2", decide: traefik}
  - {name: rls, address: "127.0.0.1:3", decide: rls}
trusted_proxies: [127.0.0.1/32]
auth: {failures: 1000, issuers: [{name: login, issuer: login, audience: api, secret: %[2]s}]}
pools: [{name: a, endpoints: [{address: %[1]q}]}, {name: b, endpoints: [{address: %[1]q}]}]
policies: [{name: monthly, dimensions: [customer], algorithm: quota, limit: 1000, window: month}]
plans: [{name: all}, {name: small, routes: [%[3]s]}, {name: spent, limits: {monthly: {limit: 0}}}]
rls: [{domain: d, rules: [{match: [customer, remote_address], policy: monthly}]}]
routes:
`, upstream, issuerSecret, strings.Join(w.smallPlan, ", "))
	for _, r := range w.routes {
		fmt.Fprintf(&b, "  - name: %s\n    match: {path: '%s', exact_spelling: %v}\n", r.name, cmp.Or(r.pattern, "/*"), r.exact)
		if r.pool == "" {
			b.WriteString("    respond: {status: 404}\n")
		} else {
			fmt.Fprintf(&b, "    pool: %s\n", r.pool)
		}
		if r.strips {
			b.WriteString("    rewrite: {strip_prefix: /admin}\n")
		}
		if r.officeOnly {
			fmt.Fprintf(&b, "    allow: [%s]\n", office)
		}
		if r.require != nil {
			fmt.Fprintf(&b, "    auth:\n      require: [%s]\n      optional: %v\n", strings.Join(r.require, ", "), r.optional)
		}
		if r.scope {
			b.WriteString("      scopes: [write]\n")
		}
	}
	return b.String()
}

// entrances is a gateway for a world, with a client for each listener.
type entrances struct {
	t       *rapid.T
	g       *gateway.Gateway
	clients map[string]*http.Transport
}

func openEntrances(t *rapid.T, w world, upstream string) *entrances {
	e := &entrances{t: t, g: gateway.New(gateway.Options{Hub: telemetry.NewHub(), Log: slog.New(slog.DiscardHandler)})}
	conf, err := config.Source{Name: "test.yaml", Text: []byte(w.yaml(upstream)), HasRun: true}.Load() // A world may have holes.
	e.must(err)
	s, err := e.g.Compile(conf)
	e.must(err)
	e.g.Install(s)

	var blocks []*blocklist.Block
	block := func(dimension, value string) {
		b, err := blocklist.New(s.Rules, dimension, value)
		e.must(err)
		blocks = append(blocks, b)
	}
	if w.blockedAddr != "" {
		block("ip", w.blockedAddr)
	}
	for name, c := range w.customers {
		e.g.Customers.PutCustomer(&customer.Customer{Name: name, Plan: c.plan, Suspended: c.suspended, Deleted: c.deleted})
		if c.blocked {
			block("customer", name)
		}
		if c.deleted {
			continue
		}
		for kind, spec := range map[string]customer.KeySpec{"good": {Scopes: []string{"write"}}, "unscoped": {}, "revoked": {Revoked: true}} {
			spec.Customer, spec.Hash = name, customer.HashOf(modelRequest{customer: name, key: kind}.apiKey())
			e.g.Customers.PutKey(spec)
		}
	}
	e.g.Blocks.Set(blocks)

	e.clients = map[string]*http.Transport{}
	for _, listener := range []string{"web", "traefik", "rls"} {
		e.clients[listener] = &http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) {
			near, far := net.Pipe()
			go e.g.ServeConn(&tls.Conn{Conn: far, Remote: netip.MustParseAddrPort("127.0.0.1:1")}, listener)
			return near, nil
		}}
	}
	e.clients["rls"].Protocols = new(http.Protocols)
	e.clients["rls"].Protocols.SetUnencryptedHTTP2(true)
	return e
}

func (e *entrances) must(err error) {
	if err != nil {
		e.t.Fatal(err)
	}
}

func (e *entrances) close() {
	for _, client := range e.clients {
		client.CloseIdleConnections()
	}
	e.g.Drain(context.Background())
	e.g.Close()
}

func (q modelRequest) apiKey() string {
	if q.key == "" {
		return ""
	}
	return "a-long-enough-key-" + q.customer + "-" + q.key
}

func (q modelRequest) header() http.Header {
	h := http.Header{}
	if q.key != "" {
		h.Set("X-Api-Key", q.apiKey())
	}
	if q.token == "" {
		return h
	}
	secret, scope := issuerSecret, "write"
	switch q.token {
	case "forged":
		secret = "another"
	case "unscoped":
		scope = "read"
	}
	encode := base64.RawURLEncoding.EncodeToString
	claims := fmt.Appendf(nil, `{"iss":"login","aud":"api","sub":%q,"scope":%q,"exp":%d}`, q.customer, scope, time.Now().Add(time.Hour).Unix())
	text := encode([]byte(`{"alg":"HS256"}`)) + "." + encode(claims)
	mac := hmac.New(sha256.New, []byte(secret))
	mac.Write([]byte(text))
	h.Set("Authorization", "Bearer "+text+"."+encode(mac.Sum(nil)))
	return h
}

func (e *entrances) send(listener, method, path string, h http.Header, body []byte) (status int, answer []byte) {
	req, err := http.NewRequestWithContext(e.t.Context(), method, "http://api.test"+path, bytes.NewReader(body))
	e.must(err)
	req.Header = h
	resp, err := e.clients[listener].RoundTrip(req)
	e.must(err)
	defer resp.Body.Close()
	answer, err = io.ReadAll(resp.Body)
	e.must(err)
	return resp.StatusCode, answer
}

func (e *entrances) listener(q modelRequest) int {
	h := q.header()
	h.Set("X-Forwarded-For", q.address)
	status, _ := e.send("web", "GET", q.path, h, nil)
	return status
}

func (e *entrances) forwardAuth(q modelRequest) int {
	h := q.header()
	h.Set("X-Forwarded-For", q.address)
	h.Set("X-Forwarded-Method", "GET")
	h.Set("X-Forwarded-Host", "api.test")
	h.Set("X-Forwarded-Uri", q.path)
	status, _ := e.send("traefik", "GET", "/", h, nil)
	return status
}

func (e *entrances) explain(q modelRequest, listener string) int {
	x, err := Request(e.g, e.g.Snapshot(), Question{URL: q.path, Header: q.header(), Remote: q.address, Listener: listener})
	e.must(err)
	if x.Verdict == "pass" && x.Answer == "respond 404" {
		return 404
	}
	return cmp.Or(x.Status, 200)
}

// check sends the key in its own field, or among the headers.
func (e *entrances) check(q modelRequest, inField bool) int {
	question := policy.CheckQuestion{ByCost: true, Metadata: map[string]string{"endpoint": q.path, "ip": q.address}, Headers: map[string]string{}}
	if q.isProxied {
		question.Listener = "web"
	}
	if inField {
		question.APIKey, question.EmptyCredential = q.apiKey(), q.key == ""
		q.key = ""
	}
	for name, values := range q.header() {
		question.Headers[name] = values[0]
	}
	switch answer := e.g.Snapshot().Check(question); {
	case answer.Refusal.Refuses():
		return answer.Refusal.HTTPStatus()
	case !answer.Allowed:
		return 429
	}
	return 200
}

// envoy reports whether the rate limit service allows the customer at that address.
func (e *entrances) envoy(q modelRequest) bool {
	field := func(number protowire.Number, parts ...[]byte) []byte {
		return protowire.AppendBytes(protowire.AppendTag(nil, number, protowire.BytesType), bytes.Join(parts, nil))
	}
	entry := func(key, value string) []byte { return field(1, field(1, []byte(key)), field(2, []byte(value))) }
	message := append(field(1, []byte("d")), field(2, entry("customer", q.customer), entry("remote_address", q.address))...)
	body := append([]byte{0, 0, 0, 0, byte(len(message))}, message...)
	_, answer := e.send("rls", "POST", "/envoy.service.ratelimit.v3.RateLimitService/ShouldRateLimit", http.Header{"Content-Type": {"application/grpc"}}, body)
	const codeAt, ok = 6, 1 // after the frame's head and the tag of overall_code
	if len(answer) <= codeAt {
		e.t.Fatalf("the service answers %q", answer)
	}
	return answer[codeAt] == ok
}
