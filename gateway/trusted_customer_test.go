package gateway

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"weir/gateway/auth"
	"weir/gateway/policy"
	"weir/gateway/relay/tunnel"
	"weir/gateway/request"
	"weir/internal/customer"
	"weir/tls"
)

const proxyAddress = "192.0.2.1"

var behindAProxy = fmt.Sprintf(`trusted_proxies: [%s]
dimensions: [{name: customer, from: "header:x-tenant", trusted: true}]
routes:
  - {name: keyed, match: {path: /keyed}, respond: {}, auth: {require: [key], default_plan: free}}
  - {name: optional, match: {path: /optional}, respond: {}, auth: {require: [key], optional: true, anonymous_plan: free, default_plan: free}}
  - {name: open, respond: {}}
policies: [{name: rate, dimensions: [customer], limit: 3, window: 1h}]
plans:
  - {name: free, limits: {rate: {limit: 5}}}
  - {name: gold, limits: {rate: {limit: 50}}}
  - {name: narrow, routes: [keyed], limits: {rate: {limit: 7}}}
customers:
  - {name: acme, plan: free, keys: [{sha256: '%x'}]}
  - {name: big, plan: gold}
  - {name: small, plan: narrow}
  - {name: late, plan: gold, suspended: true}
`, proxyAddress, customer.HashOf(acmesKey))

// admitFrom admits a GET with header fields, which are separated by "; ".
func admitFrom(s *Snapshot, address, path, fields string, by auth.Entrance) (*request.Request, int) {
	conn := &tls.Conn{Remote: netip.AddrPortFrom(netip.MustParseAddr(address), 1)}
	head := strings.ReplaceAll("GET "+path+" HTTP/1.1; Host: a; "+fields+"; ; ", "; ", "\r\n")
	r, v := request.Parse(s.Rules, conn, head)
	if !v.Refuses() {
		v = s.Admit(r, by, new(Admission))
	}
	if v.Refuses() {
		return r, v.HTTPStatus()
	}
	return r, 200
}

// termsOf describes whom a request counts for, and whose terms it has.
func termsOf(r *request.Request) string {
	key, _ := r.Dimension(r.Rules.Index("customer"))
	plan, _ := r.Dimension(r.Rules.Index("plan"))
	owner := ""
	if r.Caller.Customer != nil {
		owner = r.Caller.Customer.Name
	}
	return fmt.Sprintf("key=%s customer=%s plan=%s proven=%s", key, owner, plan, r.Caller.Name)
}

func TestTrustedProxyNamesTheCustomer(t *testing.T) {
	const stranger = "198.51.100.1"
	const withKey = "X-Api-Key: " + acmesKey
	untrusted := strings.Replace(behindAProxy, ", trusted: true", "", 1)
	withDefault := strings.Replace(behindAProxy, "trusted: true", "trusted: true, default: big", 1)
	for _, c := range []struct{ name, yaml, from, path, fields, want string }{
		{"a known name", behindAProxy, proxyAddress, "/", "X-Tenant: big", "key=big customer=big plan=gold proven="},
		{"an unknown name", behindAProxy, proxyAddress, "/", "X-Tenant: new", "key=new customer= plan= proven="},
		{"a suspended customer", behindAProxy, proxyAddress, "/", "X-Tenant: late", "403"},
		{"a direct client", behindAProxy, stranger, "/", "X-Tenant: big", "key= customer= plan= proven="},
		{"an untrusted dimension", untrusted, proxyAddress, "/", "X-Tenant: big", "key=big customer= plan= proven="},
		{"the default", withDefault, stranger, "/", "X-Tenant: big", "key=big customer= plan= proven="},
		{"a route with auth", behindAProxy, proxyAddress, "/keyed", "X-Tenant: big", "401"},
		{"another customer's key", behindAProxy, proxyAddress, "/keyed", "X-Tenant: big; " + withKey, "key=acme customer=acme plan=free proven=acme"},
		{"a key beside a suspended name", behindAProxy, proxyAddress, "/keyed", "X-Tenant: late; " + withKey, "key=acme customer=acme plan=free proven=acme"},
		{"a direct client's key", behindAProxy, stranger, "/keyed", withKey, "key=acme customer=acme plan=free proven=acme"},
		{"optional auth", behindAProxy, proxyAddress, "/optional", "X-Tenant: big", "key=big customer=big plan=gold proven="},
		{"a plan that excludes a route with auth", behindAProxy, proxyAddress, "/optional", "X-Tenant: small", "403"},
		{"that plan on an open route", behindAProxy, proxyAddress, "/", "X-Tenant: small", "key=small customer=small plan=narrow proven="},
	} {
		t.Run(c.name, func(t *testing.T) {
			r, status := admitFrom(newGateway(t, c.yaml).Snapshot(), c.from, c.path, c.fields, auth.Entrance{})
			got := termsOf(r)
			if status != 200 {
				got = fmt.Sprint(status)
			}
			if got != c.want {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}

func TestProxysCustomerAppliesToAUserThatIsNoCustomer(t *testing.T) {
	yaml := strings.Replace(behindAProxy, "require: [key], default_plan", "require: [forward], forward: {url: 'http://127.0.0.1:9/'}, default_plan", 1)
	r, status := admitFrom(newGateway(t, yaml).Snapshot(), proxyAddress, "/keyed", "X-Tenant: big", auth.Entrance{Customer: "ann"})
	if got, want := termsOf(r), "key=big customer=big plan=gold proven=ann"; status != 200 || got != want {
		t.Errorf("got %d and %q, want %q", status, got, want)
	}
}

func TestChecksNameATrustedCustomer(t *testing.T) {
	s := newGateway(t, behindAProxy).Snapshot()
	for _, c := range []struct {
		name     string
		question policy.CheckQuestion
		want     string
	}{
		{"metadata", policy.CheckQuestion{Metadata: fields{"customer": "big"}}, "big 50"},
		{"a header", policy.CheckQuestion{Headers: fields{"X-Tenant": "big"}}, "big 50"},
		{"an unknown name", policy.CheckQuestion{Metadata: fields{"customer": "new"}}, " 3"},
		{"a suspended customer", policy.CheckQuestion{Metadata: fields{"customer": "late"}}, "403"},
		{"a key", policy.CheckQuestion{APIKey: acmesKey, Metadata: fields{"customer": "big"}}, "acme 5"},
		{"a route with auth", policy.CheckQuestion{Headers: fields{"X-Tenant": "big"}, Metadata: fields{"endpoint": "/keyed"}}, "401"},
		{"an excluded route", policy.CheckQuestion{Metadata: fields{"customer": "small", "endpoint": "/optional"}}, "403"},
	} {
		a := s.Check(c.question)
		got := fmt.Sprint(a.Caller.CustomerName(), " ", a.Limit)
		if a.Refusal.Refuses() {
			got = fmt.Sprint(a.Refusal.HTTPStatus())
		}
		if got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

func TestStreamOfATrustedCustomerEndsWithItsSuspension(t *testing.T) {
	for _, path := range []string{"/", "/optional"} {
		g := newGateway(t, behindAProxy)
		r, _ := admitFrom(g.Snapshot(), proxyAddress, path, "X-Tenant: big", auth.Entrance{})
		var saved request.Saved
		saved.Save(r)
		judge := func() tunnel.Ending {
			restored := &request.Request{Facts: request.Facts{Peer: new(request.PeerText)}}
			restored.Restore(&saved, g.Snapshot().Rules)
			return g.Snapshot().judgeStream(restored, "web")
		}
		if got := judge(); got != tunnel.NotEnded {
			t.Errorf("%s: the stream ended without a reason: %v", path, got)
		}
		reload(t, g, strings.Replace(behindAProxy, "name: big,", "name: big, suspended: true,", 1))
		if got := judge(); got != tunnel.Revoked {
			t.Errorf("%s after the suspension: got %v, want %v", path, got, tunnel.Revoked)
		}
	}
}
