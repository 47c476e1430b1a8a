package caching

import (
	"net/netip"
	"strings"
	"testing"

	"weir/gateway/transform"
)

const userDimensions = `dimensions:
  - {name: api_key, from: "header:x-api-key"}
  - {name: known_key, from: "header:x-api-key", values: [ann], default: other}
  - {name: tier, from: 'expr: request.headers["x-api-key"].substring(0, 1)'}
  - {name: bearer, from: 'expr: request.headers["authorization"].substring(7)'}
  - {name: user, from: "cookie:session"}
  - {name: lang, from: "cookie:lang"}
  - {name: consent, from: "cookie:cookie_consent"}
  - {name: trace, from: "header:x-b3-traceid", trusted: true}
  - {name: org, from: "header:x-org"}
  - {name: tenant, from: "header:x-tenant", trusted: true}
  - {name: visitor, from: "header:cf-connecting-ip", trusted: true}`

// Who gets the response that was made for the first of two requests.
const (
	nobody    = "nobody"
	firstOnly = "only the first client"
	both      = "both clients"
)

// sharing asks for a page with max-age=60 as two clients, and says who gets a hit.
func (g *rig) sharing(first, second func() *transform.Outgoing) string {
	g.serve(first())
	g.serve(first())
	if g.asked == 2 {
		return nobody
	}
	if g.serve(second()); g.asked == 2 {
		return firstOnly
	}
	return both
}

func TestWhoSharesAResponse(t *testing.T) {
	const (
		setsOrg = `, request: {set: [{name: X-For, value: "${org}"}]}`
		setsIDs = `, request: {set: [{name: X-For, value: "${ip} ${client_ip} ${request_id}"}]}`
	)
	for _, test := range []struct{ cache, route, first, second, want string }{
		{"", "", "X-Api-Key: ann", "X-Api-Key: bob", nobody},
		{"", "", "X-Auth-Token: ann", "", nobody},
		{"", "", "Cookie: a=ann", "", nobody},
		{"", "", "", "X-Api-Key: bob|Cookie: a=bob|Authorization: bob", both},
		{"", "", "Idempotency-Key: 1", "Idempotency-Key: 2", both},
		{"", ", request: {remove: [x-api-key, cookie]}", "X-Api-Key: ann|Cookie: a=ann", "", both},
		{"", ", request: {set: [{name: Authorization, value: ours}]}", "X-User: ann", "X-User: bob", nobody},
		{"shared: true", ", request: {set: [{name: Authorization, value: ours}]}", "Authorization: ann", "", both},
		{"", ", request: {set: [{name: X-Api-Key, value: ours}]}", "X-Api-Key: ann", "", both},

		{"shared: true", "", "X-Api-Key: ann", "X-Api-Key: bob", both},
		{"shared: true", "", "Authorization: ann", "", nobody},
		{"shared: true", "", "Cookie: a=ann", "", nobody},
		{"ignore_cookies: true", "", "Cookie: a=ann", "Cookie: a=bob", both},
		{"ignore_cookies: true", "", "X-Api-Key: ann", "", nobody},

		{"key: [api_key]", "", "X-Api-Key: ann", "X-Api-Key: bob", firstOnly},
		{"key: [api_key]", "", "X-Api-Key: app|X-User-Token: ann", "", nobody},
		{"key: [api_key]", "", "X-Api-Key: app|Cookie: a=ann", "", nobody},
		{"key: [known_key]", "", "X-Api-Key: bob", "X-Api-Key: eve", nobody},
		{"key: [tier]", "", "X-Api-Key: ann", "X-Api-Key: amy", nobody},
		{"key: [org]", "", "X-Api-Key: ann|X-Org: ann", "X-Org: ann", nobody},
		{"key: [bearer]", "", "Authorization: Bearer ann", "Authorization: Bearer bob", firstOnly},

		{"key: [user]", "", "Cookie: _ga=1; session=ann", "Cookie: _ga=1; session=bob", firstOnly},
		{"key: [user]", "", "Cookie: _ga=1|Cookie: session=ann", "Cookie: session=ann", both},
		{"key: [user]", "", "Cookie: sid=ann", "", nobody},
		{"key: [user]", "", "Cookie: session=1; auth=ann", "", nobody},
		{"key: [user]", "", "Cookie: session=1; session=ann", "", nobody},
		{"key: [user]", "", "Cookie: session=1; PHPSESSID=ann", "", nobody},
		{"key: [consent]", "", "Cookie: cookie_consent=yes; uid=ann", "", nobody},
		{"key: [lang]", "", "Cookie: lang=en", "Cookie: lang=de", firstOnly},
		{"key: [lang]", "", "Cookie: lang=en; sid=ann", "", nobody},

		{"", setsOrg, "X-Org: acme", "X-Org: bolt", firstOnly},
		{"", setsIDs, "X-Org: acme", "X-Org: bolt", both},
		{"", `, response: {set: [{name: X-For, value: "${org}"}]}`, "X-Org: acme", "X-Org: bolt", both},
		{"", "", "X-Tenant: acme", "X-Tenant: bolt", firstOnly},
		{"", "", "X-B3-TraceId: 1", "X-B3-TraceId: 2", both},
		{"", "", "CF-Connecting-IP: 192.0.2.1", "CF-Connecting-IP: 192.0.2.2", both},
	} {
		for _, isTrusted := range []bool{true, false} {
			g := newRigWith(t, userDimensions, "cache: {enabled: true, "+test.cache+"}"+test.route)
			client := func(address, fields string) func() *transform.Outgoing {
				return func() *transform.Outgoing {
					lines := strings.TrimPrefix(strings.ReplaceAll(fields+"|", "|", "\r\n"), "\r\n")
					out := g.outgoing("/?cc=max-age=60", lines)
					out.Request.Trusted = isTrusted
					out.Request.Client = netip.MustParseAddr(address)
					return out
				}
			}
			got := g.sharing(client("198.51.100.1", test.first), client("198.51.100.2", test.second))
			if got != test.want {
				t.Errorf("cache: {%s}%s, trusted proxy %t: after %q and %q, a hit goes to %s, want %s",
					test.cache, test.route, isTrusted, test.first, test.second, got, test.want)
			}
		}
	}
}
