package lint

import (
	"strings"
	"testing"
	"time"

	"weir/internal/config"
)

func warningsWith(t *testing.T, more string) string {
	t.Helper()
	c, err := config.Source{Text: []byte(`
dimensions: [{name: whole, from: client_ip}, {name: net, from: "client_ip:24,56"}]
` + more)}.Load()
	if err != nil {
		t.Fatalf("%s: %v", more, err)
	}
	var all []string
	for _, w := range Warnings(c, time.Now()) {
		all = append(all, w.Message)
	}
	return strings.Join(all, "\n")
}

func expectWarning(t *testing.T, text, want string) {
	t.Helper()
	if got := warningsWith(t, text); !strings.Contains(got, want) || (want == "") != (got == "") {
		t.Errorf("%s\nwarns %q, want %q", text, got, want)
	}
}

const demoPool = "pools: [{name: api, demo: {}}]\n"

func TestLiteralsThatNeverMatch(t *testing.T) {
	for when, want := range map[string]string{
		`ip in ["10.0.0.1", "10.0.0.0/8"]`:                        `cidr(ip, "10.0.0.0/8")`,
		`"10.0.0.1/32" != ip`:                                     `write "10.0.0.1"`,
		`ip == "10.0.*"`:                                          `cidr(ip, `,
		`ip == "2001:db8:1:2::7"`:                                 `cidr(ip, "2001:db8:1:2::/64")`,
		`ip == "2001:db8:1:2::/64"`:                               `cidr(ip, "2001:db8:1:2::/64")`,
		`host == "::1"`:                                           `write "[::1]"`,
		`host.endsWith(":8080")`:                                  "match.listeners",
		`cidr("2001:db8::7/128").containsIP(ip)`:                  `cidr(ip, "2001:db8::/64")`,
		`whole == "2001:DB8::7"`:                                  `write "2001:db8::7"`,
		`net == "10.1.2.3"`:                                       `cidr(net, "10.1.2.0/24")`,
		`request.path.startsWith("/a") || request.path == "/b/*"`: `request.path.startsWith("/b/")`,
		`path.startsWith("/users/{id}")`:                          `path.startsWith("/users/")`,
		`path == "*.php"`:                                         `path.endsWith(".php")`,
		`path == "/*/health"`:                                     `path.matches()`,
		`host == "api.*"`:                                         `host.startsWith("api.")`,
		`path == "/a?b=1"`:                                        `write "/a"`,
		`path == "login"`:                                         `write "/login"`,
		`request.host == "Shop.test:8443"`:                        `write "shop.test"`,
		`host == "*.shop.test"`:                                   `host.endsWith(".shop.test")`,
		`request.method in ["GET", "post"]`:                       `write "POST"`,

		`ip in ["10.0.0.1", "2001:db8::", ""] || cidr(ip, "2001:db8::/96") || ip.startsWith("10.")`:      "",
		`whole == "2001:db8::7" || cidr(whole, "2001:db8::7") || net == "10.1.2.0/24"`:                   "",
		`path in ["/a", "*"] || path.endsWith(".php") || "/a/b".startsWith(path) || path.contains("/*")`: "",
		`host in ["shop.test", "[::1]"] || method.lowerAscii() == "post"`:                                "",
	} {
		expectWarning(t, oneListener+demoPool+"routes: [{name: all, pool: api}]\npolicies: [{name: p, limit: 1, when: '"+when+"'}]", want)
	}
}

func TestSettingsThatDoLessThanTheySeemTo(t *testing.T) {
	route := func(keys string) string {
		return oneListener + demoPool + "routes: [{name: all, pool: api, " + keys + "}]"
	}
	expectWarning(t, route(`match: {when: 'request.method == "post"'}`), `write "POST"`)
	expectWarning(t, route("")+`
policies: [{name: p, limit: 1, reset_when: 'method == "post" && response.status == 200'}]`, `write "POST"`)
	expectWarning(t, route("rewrite: {query: {remove: [a, utm_*]}}"), "utm_* removes only")
	expectWarning(t, route("response: {remove: [x-debug-*]}"), "x-debug-* removes only")
	expectWarning(t, route(`rewrite: {regex: '^/a/(.*)', to: '/b/\1'}`), "write ${1}")

	countingBy := func(dimension string) string {
		return "listeners: [{name: web, address: '127.0.0.1:8000', limits: {ipv6_prefix: 56}}]\n" + demoPool +
			"routes: [{name: all, pool: api}]\npolicies: [{name: p, limit: 1, dimensions: [" + dimension + "]}]"
	}
	expectWarning(t, countingBy("ip"), "client_ip:32,56")
	expectWarning(t, countingBy("net"), "")
}

func TestLiteralsOfAPathParameter(t *testing.T) {
	for literal, want := range map[string]string{"bigco": "", "BigCo": `write "bigco"`} {
		text := `listeners: [{name: web, address: "127.0.0.1:8000"}]
dimensions: [{name: org, from: "path:org"}]
routes: [{name: orgs, match: {path: "/orgs/{org}/*"}, respond: {}}]
policies: [{name: p, dimensions: [org], limit: 1, when: org == "` + literal + `"}]`
		c, err := config.Source{Text: []byte(text)}.Load()
		if err != nil {
			t.Fatal(err)
		}
		if got := (linter{c}).neverMatches(c.Policies[0].When); !strings.Contains(got, want) || (want == "") != (got == "") {
			t.Errorf("%s: warns %q, want %q", literal, got, want)
		}
	}
}
