package lint

import (
	"strings"
	"testing"
	"time"

	"weir/internal/config"
)

// TestAdviceEndsItsWarning replaces the mistake in each file by the remedies, which the one warning must name.
func TestAdviceEndsItsWarning(t *testing.T) {
	const pool = "pools: [{name: p, demo: {}}]\n"
	route := func(keys string) string { return pool + "routes: [{name: a, pool: p, " + keys + "}]" }
	f := func(file, mistake string, remedies ...string) {
		t.Helper()
		got := Warnings(mustParse(t, strings.Replace(file, "@", mistake, 1)), time.Now())
		if len(got) != 1 {
			t.Errorf("%s\n got %v, want one warning", file, got)
		}
		for _, remedy := range remedies {
			if !strings.Contains(got.Error(), remedy) {
				t.Errorf("%v does not advise %s", got, remedy)
			}
			warnsNot(t, strings.Replace(file, "@", remedy, 1))
		}
	}
	for _, file := range []string{
		route("cache: {ttl: 1m, @}"),
		route("compress: {algorithms: [gzip], @}"),
		pool + "route_settings: {s: {cache: {ttl: 1m, @}}}\n" +
			"routes: [{name: a, use: [s], pool: p, match: {path: /a}}, {name: b, use: [s], pool: p}]",
	} {
		f(file, "", "enabled: true", "enabled: false")
	}
	warnsNot(t, openRoute+"cache: {max_size: 8MiB}\ncluster: {name: shop}")
	warnsNot(t, route("fallback: {on: [limited], respond: {body: later}}"))

	f(route("match: {@}"), "path: '~ ^/admin'", `path: "~^/admin"`)
	f(route("rewrite: {regex: ^/a, to: '/b@'}"), "?c=1", "%3F")
	f(route("rewrite: {regex: '@', to: /b}"), "^a")
	f(route("rewrite: {regex: '^/a/(.*)', to: /b, query: {set: [{name: id, value: '@'}]}}"), "$1")
	f(route("allow: [10.0.0.1], @"), "deny: [0.0.0.0/0]", "")
	f(route("match: {@}"), "hosts: [_]", "")
	f(route("response: {set: [{name: X-A, value: '@'}]}"), "$arg_page")
	f("routes: [{name: a, match: {path: '~^/a/(?P<slug>.*)'}, redirect: {to: '/b/@'}}]", "$slug", "${path.slug}")
	f(route("rewrite: {prefix: /@}"), "$1")
	f(route("request: {set: [{name: X-Real-IP, value: '@'}]}"), "${ip}", "${client_ip}")
	f(route("request: {set: [{name: X-Real-IP, value: '@'}]}"), "$remote_addr", "${client_ip}")
	f(route("match: {path: '~^/(.*)'}, rewrite: {query: {set: [{name: q, value: '@'}]}}"), "$1", "${path.1}")
	f("routes: [{name: a, redirect: {to: 'https://@/'}}]", "$host", "${host}")
	f("routes: [{name: a, match: {path: '~^/a/(.*)'}, redirect: {to: '/b/@'}}]", "$1", "${path.1}")
	f("routes: [{name: a, respond: {body: '@'}}]", "$remote_addr")
	warnsNot(t, route("request: {set: [{name: X-Price, value: '$1 for $hostname'}]}, rewrite: {prefix: /$batch}"))
}

func TestPatternsThatMatchNoPath(t *testing.T) {
	for want, patterns := range [][]string{
		{`^/a`, `\.php$`, `^(a|/b)`, `(?i)^/A( |%20)b$`, `^.*`, `\bx\b`},
		{` \.php$`, `^a`, `^/a\?b=`, `^/a$/b`, `^/café`, `^$`, `/a^`},
	} {
		for _, pattern := range patterns {
			got := Warnings(mustParse(t, "routes: [{name: a, respond: {}, match: {path: '~"+pattern+"'}}]"), time.Now())
			if len(got) != want {
				t.Errorf("%s: got %v, want %d warnings", pattern, got, want)
			}
		}
	}
}

func TestClosedPathsAndTheirNeighbors(t *testing.T) {
	const skip = "requests can skip"
	f := func(want string, routes ...string) {
		t.Helper()
		const pools = "pools: [{name: a, endpoints: [{address: '10.0.0.1:80'}]}, {name: b, endpoints: [{address: '10.0.0.2:80'}]}]\n"
		text := pools + "routes: [{" + strings.Join(routes, "}, {") + "}]"
		got := refusalOf(text)
		if want != skip {
			got = Warnings(mustParse(t, text), time.Now())
		}
		if len(got) != min(1, len(want)) || !strings.Contains(got.Error(), want) {
			t.Errorf("%v\n got %v, want %q", routes, got, want)
		}
	}
	closed := func(path string) string { return "name: closed, respond: {status: 403}, match: {path: '" + path + "'}" }
	const (
		site   = "name: site, pool: a"
		search = "name: search, pool: b, match: {path: /search}"
		v1     = "name: v1, match: {path: /v1/*}, rewrite: {strip_prefix: /v1}, pool: "
	)
	f("", closed("/admin/*"), v1+"b", site)
	f(skip, closed("/admin/*"), v1+"a", site)
	f(skip, closed("/admin/*"), v1+"a")
	f(skip, "name: health, match: {path: /admin/health}, pool: b", closed("/admin/*"), v1+"a")

	f("also closes /search, which the route site", closed("~^/search/"), site)
	f("also closes /search, which the route search", closed("~^/search/.*"), search)
	f("also closes /search, which the route search", closed("/search/"), search)
	f("also closes /search, which the route pages", closed("/search/*"), "name: pages, pool: a, match: {path: '~^/(search|about)$'}")
	f("no request reaches the route search", closed("/search/*"), search)
	f("", search, closed("~^/search/"), site)
	f("", closed("~^/search/.+"), site)
	f("", closed("/search/*"), site)
}

func TestAdviceForFirstMistakes(t *testing.T) {
	redirect := func(to string) string {
		return "routes: [{name: a, match: {path: '~^/(.*)'}, redirect: {to: '" + to + "'}}]"
	}
	location := func(path string) string { return "routes: [{name: a, respond: {}, match: {path: '" + path + "'}}]" }
	host := func(value string) string {
		return "routes: [{name: a, respond: {}, request: {set: [{name: Host, value: '" + value + "'}]}}]"
	}
	for _, c := range [][2]string{
		{"policies: [{name: a, limit: 1, scope: global}]", "did you mean cluster?"},
		{host("${host}"), "remove this header"},
		{host("$http_host"), "remove this header"},
		{host("$proxy_host"), "rewrite: {host: api.internal}"},
		{redirect("/${path.2}"), "has no group"},
		{redirect("${request_uri}"), "write ${uri}"},
		{location("~* php$"), `use "~(?i)php$"`},
		{location("^~ /img/"), `use "/img/*"`},
		{location("= /a"), "use /a"},
		{location("^/b/(.*)"), `use "~^/b/(.*)"`},
		{location("/t?beta=1"), "match.query"},
		{redirect("/${1}"), "use ${path.1}"},
		{redirect("https://${path.1}/"), "cannot be part of the host"},
		{redirect("//a.test:${path.1}"), "cannot be part of the host"},
		{redirect("https://a${path.1}.test"), "cannot be part of the host"},
		{"error_pages: [{file: nowhere.html}]", "nowhere.html"},
		{"error_pages: [{status: [200], file: doc.go}]", "from 400 to 599"},
		{"error_pages: [{file: doc.go}, {status: [429], file: doc.go}]", "move it to the end"},
	} {
		_, err := config.Source{Name: "test", Text: []byte("listeners: [{name: web, address: ':8000'}]\n" + c[0])}.Load()
		if err == nil || !strings.Contains(err.Error(), c[1]) {
			t.Errorf("%s: got %v, want %s", c[0], err, c[1])
		}
	}
}
