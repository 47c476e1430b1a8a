package policy

import (
	"fmt"
	"maps"
	"net/netip"
	"strings"
	"testing"

	"weir/gateway/request"
	"weir/internal/base/mono"
	"weir/tls"
)

// charges lists the policies of an answer with what each has left.
func charges(a CheckAnswer) string {
	var all []string
	for _, d := range a.Decisions {
		all = append(all, fmt.Sprint(d.Policy, "=", d.Left))
	}
	return strings.Join(all, " ")
}

func TestCheckPaysEachCost(t *testing.T) {
	s := newRegistry(t, oneRoute+`policies:
  - {name: writes, limit: 12, window: 1h, cost: "request.method == 'GET' ? 1 : 5"}
  - {name: flat, limit: 100, window: 1h, cost: 2}
`).current.Load()
	post := map[string]string{"method": "POST"}
	for _, step := range []struct {
		q       CheckQuestion
		allowed bool
		want    string
	}{
		{CheckQuestion{ByCost: true, Metadata: post}, true, "flat=98 writes=7"},
		{CheckQuestion{ByCost: true}, true, "flat=96 writes=6"},
		{CheckQuestion{Tokens: 3, Metadata: post}, true, "flat=93 writes=3"},
		{CheckQuestion{ByCost: true, Metadata: post}, false, "flat=93 writes=3"},
	} {
		a := s.Check(step.q, toAll)
		expect(t, "allowed", a.Allowed, step.allowed)
		expect(t, "left", charges(a), step.want)
	}
}

// A check and a request from the same address and host spend from the same buckets.
func TestCheckCountsAddressesAsAListener(t *testing.T) {
	const yaml = oneRoute + `dimensions: [{name: net, from: "client_ip:24,48"}, {name: exact, from: client_ip}]
policies:
  - {name: ip, dimensions: [ip, host], limit: 10, window: 1h}
  - {name: net, dimensions: [net], limit: 10, window: 1h}
  - {name: exact, dimensions: [exact], limit: 10, window: 1h}
`
	for _, c := range []struct{ remote, name, value, want string }{
		{"192.0.2.1:1", "ip", "192.0.2.1", "exact=8 net=8 ip=8"},
		{"192.0.2.1:1", "ip", "::ffff:192.0.2.1", "exact=8 net=8 ip=8"},
		{"192.0.2.1:1", "ip", "192.0.2.1:443", "exact=8 net=8 ip=8"},
		{"192.0.2.1:1", "exact", "192.0.2.1", "exact=8 net=8 ip=8"},
		{"192.0.2.1:1", "net", "192.0.2.7", "exact=9 net=8 ip=9"},
		{"192.0.2.1:1", "net", "192.0.2.7/24", "net=8"},
		{"192.0.2.1:1", "ip", "somebody", "ip=9"},
		{"[2001:db8::1]:1", "ip", "2001:DB8:0::1", "exact=8 net=8 ip=8"},
		{"[2001:db8::1]:1", "ip", "[2001:db8::2]", "exact=9 net=8 ip=8"},
		{"[2001:db8::1]:1", "ip", "2001:db8:0:1::1", "exact=9 net=8 ip=9"},
	} {
		s := newRegistry(t, yaml).current.Load()
		r, _ := request.Parse(s.rules, &tls.Conn{Remote: netip.MustParseAddrPort(c.remote)}, "GET / HTTP/1.1\r\nHost: api.test\r\n\r\n")
		var b Bill
		b.Charge(s.ForRoute("all"), r, plain)
		b.Settle(mono.Now())
		a := s.Check(CheckQuestion{ByCost: true, Metadata: map[string]string{c.name: c.value, "host": "API.test:443"}}, toAll)
		expect(t, c.name+" "+c.value, charges(a), c.want)
	}
}

func TestCheckNamesItsPolicies(t *testing.T) {
	const yaml = `routes: [{name: other, match: {path: /other}, respond: {body: ok}}, {name: all, respond: {body: ok}}]
policies:
  - {name: root, limit: 10, window: 1h}
  - {name: child, parent: root, limit: 5}
  - {name: routed, routes: [other], limit: 10, window: 1h}
  - {name: posts, when: request.method == 'POST', limit: 10}
  - {name: by-ip, dimensions: [ip], limit: 10}
  - {name: idle, mode: "off", limit: 10}
`
	for _, c := range []struct{ names, endpoint, want, skipped string }{
		{"root root", "", "root=9", "map[]"},
		{"child", "", "root=9 child=4", "map[]"},
		{"routed", "", "routed=9", "map[]"},
		{"routed", "/", "", "map[routed:the endpoint does not match any of the policy's routes]"},
		{"posts by-ip idle", "", "", "map[by-ip:the request has no ip idle:the policy's mode is off posts:the policy's condition is false]"},
	} {
		s := newRegistry(t, yaml).current.Load()
		a := s.Check(CheckQuestion{ByCost: true, Policies: strings.Fields(c.names), Metadata: map[string]string{"endpoint": c.endpoint}}, toAll)
		expect(t, c.names, charges(a), c.want)
		expect(t, c.names, fmt.Sprint(a.Skipped), c.skipped)
		mustDo(t, s.CheckNames(strings.Fields(c.names)))
		expect(t, "a typo is an error", s.CheckNames([]string{"rot"}) != nil, true)
	}
}

func TestCheckOfTheUsageRoutePaysOnlyItsOwnPolicies(t *testing.T) {
	s := newRegistry(t, `routes: [{name: all, usage: true}]
dimensions: [{name: tenant, from: "header:x-tenant", trusted: false}]
usage: {by: [tenant]}
policies: [{name: everywhere, limit: 10, window: 1h}, {name: own, routes: [all], limit: 10, window: 1h}]
`).current.Load()
	expect(t, "left", charges(s.Check(CheckQuestion{ByCost: true, Metadata: map[string]string{"endpoint": "/"}}, toAll)), "own=9")
}

func TestCheckWithoutAnEstimateIsRefusedOnceTheLimitIsUsedUp(t *testing.T) {
	s := newRegistry(t, oneRoute+"policies: [{name: p, limit: 2, window: 1h, cost: 0, settle: response.status}]").current.Load()
	expect(t, "left", charges(s.Check(CheckQuestion{ByCost: true}, toAll)), "p=2")
	s.Check(CheckQuestion{Tokens: 2}, toAll)
	expect(t, "allowed", s.Check(CheckQuestion{ByCost: true}, toAll).Allowed, false)
}

func TestCheckReturnsTheFields(t *testing.T) {
	s := newRegistry(t, oneRoute+"headers: {legacy: true}\npolicies: [{name: p, limit: 10, window: 100s, cost: 2}]").current.Load()
	want := map[string]string{"RateLimit-Policy": `"p";q=10;w=100`, "RateLimit": `"p";r=8;t=20`,
		"X-RateLimit-Limit": "10", "X-RateLimit-Remaining": "8", "X-RateLimit-Reset": "20"}
	if got := s.Check(CheckQuestion{ByCost: true}, toAll).Fields; !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
