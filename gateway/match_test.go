package gateway

import (
	"net/netip"
	"strconv"
	"strings"
	"testing"

	"weir/gateway/auth"
	"weir/gateway/request"
	"weir/gateway/request/blocklist"
	"weir/tls"
)

func TestMethodOverrideBypassesNoRoute(t *testing.T) {
	g := newGateway(t, withAcme+`pools:
  - {name: api, endpoints: [{address: "127.0.0.1:1"}]}
  - {name: other, endpoints: [{address: "127.0.0.1:2"}]}
routes:
  - {name: remove, match: {path: "/items/*", methods: [DELETE]}, pool: api, auth: {require: [key]}}
  - {name: edit, match: {path: /wiki, when: 'request.method == "PUT"'}, pool: api, allow: [10.0.0.1]}
  - {name: frozen, match: {path: /archive, methods: [PATCH]}, respond: {status: 405}}
  - {name: resend, match: {path: /mail, methods: [PUT]}, pool: api}
  - {name: send, match: {path: /mail, methods: [POST]}, pool: api}
  - {name: exact, match: {path: /exact, methods: [DELETE], exact_spelling: true}, pool: api, auth: {require: [key]}}
  - {name: apart, match: {path: /apart, methods: [DELETE]}, pool: other, auth: {require: [key]}}
  - {name: report, match: {path: /report, methods: [GET]}, pool: api, auth: {require: [key]}}
  - {name: approve, match: {path: /claim, methods: [approve]}, pool: api, auth: {require: [key]}}
  - {name: read, match: {path: /feed, methods: [GET]}, pool: api}
  - {name: post, match: {path: /feed}, pool: api, auth: {require: [key]}}
  - {name: v1, match: {path: "/v1/*"}, pool: api, rewrite: {strip_prefix: /v1, judge: new_path}}
  - {name: form, match: {path: /form, methods: [POST]}, pool: api}
  - {name: tunnel, match: {path: /tunnel, methods: [POST], exact_spelling: true}, pool: api}
  - {name: site, match: {when: '!(request.path in ["/form", "/tunnel"])'}, pool: api}
policies:
  - {name: resends, routes: [resend], dimensions: [ip], limit: 1}
  - {name: mails, routes: [send, resend], dimensions: [ip], limit: 1000}
`)
	f := func(want, line string, fields ...string) {
		t.Helper()
		s := g.Snapshot()
		head := line + " HTTP/1.1\r\n" + strings.Join(append(fields, "Host: a\r\n\r\n"), "\r\n")
		r, v := request.Parse(s.Rules, new(tls.Conn), head)
		if v.Refuses() {
			t.Fatal(v)
		}
		var a Admission
		v = s.Admit(r, auth.Entrance{}, &a)
		got := r.Route
		if !v.Refuses() && a.HasOtherRoutes() {
			got += ", uncached"
		}
		if v.Refuses() {
			got = strconv.Itoa(v.HTTPStatus())
		}
		if got != want {
			t.Errorf("%s %q: got %s, want %s", line, fields, got, want)
		}
	}
	const key = "X-Api-Key: " + acmesKey
	f("site", "POST /items/1")
	f("401", "POST /items/1", "X-HTTP-Method-Override: DELETE")
	f("401", "POST /Items/1", "x_http_method: delete")
	f("400", "POST /items/1", "X-Method-Override: GET", "X-HTTP-Method-Override: PUT, DELETE")
	f("401", "POST /items/1?a=b&_method=%64elete")
	f("401", "POST /items/1?a=%zz;_method=DELETE")
	f("site, uncached", "POST /items/1", "X-HTTP-Method-Override: DELETE", key)
	f("site", "POST /items/1", "X-HTTP-Method-Override: GET")
	f("site", "POST /items/1?_method=delete_draft")
	f("403", "POST /wiki?_method=PUT")
	f("403", "POST /archive?_method=PATCH")
	f("403", "POST /mail?_method=PUT")
	f("resend", "PUT /mail?_method=POST")
	f("403", "POST /v1/items/1?_method=DELETE")
	f("403", "POST /form?_method=DELETE")
	f("tunnel", "POST /tunnel?_method=DELETE")
	f("site", "POST /exact?_method=DELETE")
	f("site", "POST /apart?_method=DELETE")
	f("401", "GET /feed?_method=POST")
	f("401", "POST /feed?_method=GET")
	f("401", "GET /feed?_method=purge")
	f("401", "GET /feed", "X-HTTP-Method-Override: FLUSH")
	f("read", "GET /feed?_method=listItems")
	f("read", "GET /feed?_method=report.get")
	f("401", "POST /claim?_method=APPROVE")
	f("401", "POST /claim", "X-HTTP-Method-Override: approve")
	f("401", "POST /items/1?_method=DELETE;sort=link")
	f("401", "POST /report?_method=HEAD")

	for dimension, value := range map[string]string{"route": "remove", "method": "DELETE"} {
		g.Blocks.Set([]*blocklist.Block{must(blocklist.New(g.Snapshot().Rules, dimension, value))})
		f("403", "POST /items/1?_method=DELETE", key)
		f("site", "POST /items/1?_method=PUT", key)
	}
	g.Blocks.Set([]*blocklist.Block{must(blocklist.New(g.Snapshot().Rules, "method", "GET"))})
	f("403", "HEAD /")
	f("403", "POST /?_method=HEAD")
	f("site", "POST /")
}

func TestFurtherGuardsOfGeneratedRoutes(t *testing.T) {
	s := newGateway(t, withAcme+`pools:
  - {name: api, endpoints: [{address: "127.0.0.1:1"}]}
  - {name: other, endpoints: [{address: "127.0.0.1:2"}]}
x-api: &api {pool: api, encoded_slash: true}
routes:
  - {<<: *api, name: public, match: {path: "/app/public/*"}}
  - {<<: *api, name: apart, match: {path: "/app/apart/*"}, pool: other}
  - {<<: *api, name: item, match: {path: "~^/app/items/[^/]+$"}}
  - {<<: *api, name: app, match: {path: "/app/*"}, auth: {require: [key]}}
  - {<<: *api, name: free, match: {path: "/limited/free/*"}}
  - {<<: *api, name: limited, match: {path: "/limited/*"}}
  - {<<: *api, name: moved, match: {path: "/a/b/*"}, rewrite: {regex: "^(?:/+[^/]+){2}", to: /new}}
  - {<<: *api, name: office, match: {path: /office}, allow: [10.0.0.1]}
  - {<<: *api, name: most, match: {path: /most}, deny: [10.0.0.1]}
  - {<<: *api, name: narrow, match: {path: /narrow}, deny: [10.0.0.2], guards_of: [office]}
  - {<<: *api, name: wide, match: {path: /wide}, deny: [10.0.0.2], guards_of: [most]}
  - {<<: *api, name: one, match: {path: "~^/(end|broken)/[^/]+$"}}
  - {name: end, match: {path: "/end/*"}, respond: {status: 404}}
  - {name: broken, match: {path: "/broken/*"}, respond: {status: 500}}
  - {<<: *api, name: site}
policies: [{name: few, routes: [limited], limit: 1}]
`).Snapshot()
	s.Conf.HasGeneratedRoutes = true
	for path, want := range map[string]string{
		"/projects/group%2Fapp": "site",
		"/queues/%2F":           "site",
		"/app/public/a%2Fb":     "public",
		"/app/apart%2Fa":        "apart",
		"/a/b/c%2Fd":            "moved",
		"/app%2Fusers":          "401",
		"/app/public%2Fsecret":  "401",
		"/app/items/1%2Fowner":  "401",
		"/limited/free%2Fa":     "403",
		"/a%2Fb":                "400",
		"/end/a%2Fb":            "one",
		"/broken/a%2Fb":         "403",
		"/narrow":               "403",
		"/Narrow/":              "403",
		"/wide":                 "wide",
	} {
		r, _ := request.Parse(s.Rules, new(tls.Conn), "GET "+path+" HTTP/1.1\r\nHost: a\r\n\r\n")
		r.Client = netip.MustParseAddr("192.0.2.1")
		var a Admission
		v := s.Admit(r, auth.Entrance{}, &a)
		got := r.Route
		if v.Refuses() {
			got = strconv.Itoa(v.HTTPStatus())
		} else if a.HasOtherRoutes() {
			got += ", uncached"
		}
		if got != want {
			t.Errorf("%s: got %s, want %s", path, got, want)
		}
	}
}
