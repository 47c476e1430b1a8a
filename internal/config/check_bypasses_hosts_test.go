package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestRefusalOfAnotherHost(t *testing.T) {
	t.Chdir(t.TempDir())
	const staff = "{name: staff, match: {hosts: [a.test], path: '/staff/*'}, pool: p, allow: [10.0.0.1]}, "
	const site = "{name: site, pool: p}"
	for _, c := range []struct {
		routes    string
		isRefused bool
	}{
		{staff + site, true},
		{strings.Replace(staff, "hosts: [a.test], ", "", 1) + site, false},
		{staff + "{name: site, pool: p, match: {hosts: [a.test]}}", false},
		{staff + "{name: site, pool: p, match: {path: '/docs/*'}}", false},
		{staff + "{name: site, pool: p, allow: [10.0.0.1]}", false},
		{staff + "{name: site, respond: {}}", false},
		{staff + "{name: closed, match: {path: '/staff/*'}, respond: {status: 404}}, " + site, false},
	} {
		got := folder{"main.yaml": doorBase + "routes: [" + c.routes + "]"}.refusal(t)
		if strings.Contains(got.Error(), "remove `hosts` from staff") != c.isRefused {
			t.Errorf("%s: the errors are %v", c.routes, got)
		}
	}
}

func TestRefusalOfAnotherHostForAWholeSite(t *testing.T) {
	const want = "of the route ops through the route site (for example, GET /example, with a different Host header)"
	for _, path := range []string{"", ", path: '/*'"} {
		ops := twoPools + "  - {name: ops, match: {hosts: [ops.test]" + path + "}, pool: app, allow: [10.0.0.1]}\n"
		refusesUntil(t, ops+"  - {name: site, pool: app}", want)
		warnsNot(t, ops+"  - {name: site, pool: app, match: {hosts: [www.test]}}")
		warnsNot(t, ops+"  - {name: site, pool: app, allow: [10.0.0.1]}")
		warnsNot(t, ops+"  - {name: site, pool: other}")
		warnsNot(t, ops+"  - {name: health, pool: app, match: {path: /health}}")
	}
}

func TestRefusalOfAnotherHostBehindAnotherProxy(t *testing.T) {
	t.Chdir(t.TempDir())
	const file = "listeners: [{name: asked, address: '127.0.0.1:8000', decide: nginx}]\ntrusted_proxies: [127.0.0.1/32]\n" +
		"routes: [{name: staff, match: {hosts: [a.test], path: '/staff/*'}, allow: [10.0.0.1]}, "
	for last, isRefused := range map[string]bool{"{name: site}": true, "{name: rest, respond: {status: 404}}": false} {
		got := folder{"main.yaml": file + last + "]"}.refusal(t)
		if strings.Contains(got.Error(), "remove `hosts` from staff") != isRefused {
			t.Errorf("%s: the errors are %v", last, got)
		}
	}
}

func TestRefusalOfASecondHostOfTheSameSite(t *testing.T) {
	staff := func(name, hosts string) string {
		return "  - {name: " + name + ", match: {hosts: [" + hosts + "], path: '/staff/*'}, pool: app, allow: [10.0.0.1]}\n"
	}
	const site = "  - {name: site, match: {hosts: [www.test, m.test]}, pool: app}\n"
	refusesUntil(t, twoPools+staff("staff", "www.test")+site, "GET /staff/example on m.test): add that host to staff")
	warnsNot(t, twoPools+staff("staff", "www.test, m.test")+site)
	warnsNot(t, twoPools+staff("staff", "www.test")+staff("mobile", "m.test")+site)
	warnsNot(t, twoPools+staff("staff", "other.test")+site)
}

func TestRefusalOfARewriteIntoAnotherHostsApplication(t *testing.T) {
	const cms = "  - {name: cms, match: {hosts: [edit.test], path: '/cms/*'}, pool: app, allow: [10.0.0.1], rewrite: {strip_prefix: /cms}}\n"
	const media = "  - {name: media, match: {hosts: [www.test], path: '/media/*'}, pool: app, rewrite: {strip_prefix: /media, @}}\n"
	refusesUntil(t, twoPools+cms+media, "skip the allow list of the route cms", "judge: client_path")
}

func TestRefusalOfAnotherHostForAWildcard(t *testing.T) {
	const admin = `pools: [{name: shop, endpoints: [{address: "127.0.0.1:1"}]}]
routes:
  - {name: admin, match: {hosts: [www.shop.test], path: "/admin/*"}, allow: [10.0.0.0/8], pool: shop}
`
	const (
		tenants = `  - {name: tenants, match: {hosts: ["*.shop.test"], path: "/admin/*"}, pool: shop}` + "\n"
		shop    = `  - {name: shop, match: {hosts: ["*.shop.test"]}, pool: shop}` + "\n"
	)
	refusesUntil(t, admin+shop, "GET /admin/example on example.shop.test")
	warnsNot(t, admin+tenants+shop)
}

func TestExposuresAreFoundAmongManyRoutes(t *testing.T) {
	var others strings.Builder
	for i := range 1500 {
		fmt.Fprintf(&others, "  - {name: r%d, match: {path: '/r%[1]d/*'}, pool: b}\n", i)
		fmt.Fprintf(&others, "  - {name: t%d, match: {path: '/t%[1]d/*', hosts: [a.test], listeners: [inner]}, pool: c}\n", i)
	}
	const base = `
listeners: [{name: web, address: ':8000'}, {name: inner, address: '127.0.0.1:8001'}]
pools:
  - {name: a, endpoints: [{address: '10.0.0.1:80'}]}
  - {name: b, endpoints: [{address: '10.0.0.1:80'}]}
  - {name: c, endpoints: [{address: '10.0.0.2:80'}]}
routes:
`
	const shop = "  - {name: shop, match: {path: '/shop/*'}, pool: b}\n"
	staff := func(condition string) string {
		return "  - {name: staff, match: {path: '/shop/staff/*'" + condition + "}, pool: a, allow: [10.0.0.1]}\n"
	}
	t.Chdir(t.TempDir())
	for want, routes := range map[string]string{
		"GET /shop/STAFF/example at the listener web":                          staff("") + shop + others.String(),
		"GET /shop/staff/example at the listener web, with a different Host":   staff(", hosts: [a.test]") + shop + others.String(),
		"GET /shop/staff/example at the listener inner, with a different Host": others.String() + staff(", hosts: [a.test], listeners: [inner]") + shop,
	} {
		if got := (folder{"main.yaml": base + routes}).refusal(t); !strings.Contains(got.Error(), want) {
			t.Errorf("no error says %q: %.500v", want, got)
		}
	}
}

func TestRefusalOfAnotherHostPastARouteThatLeadsElsewhere(t *testing.T) {
	const staff = twoPools + "  - {name: staff, match: {hosts: [a.test], path: '/staff/*'}, pool: app, allow: [10.0.0.1]}\n"
	for site, want := range map[string]string{
		"  - {name: site, pool: app}":                                   "GET /STAFF/example, with a different Host header",
		"  - {name: site, pool: app, match: {hosts: [a.test, m.test]}}": "GET /STAFF/example on m.test",
	} {
		elsewhere := func(action string) string {
			return staff + "  - {name: elsewhere, match: {path: '/staff/*'}, " + action + "}\n" + site
		}
		refusesUntil(t, elsewhere("redirect: {to: 'https://a.test/staff/'}"), want)
		refusesUntil(t, elsewhere("respond: {body: moved}"), want)
		refusesUntil(t, elsewhere("pool: other"), want)
		warnsNot(t, elsewhere("respond: {status: 404}"))
	}
}

func TestRefusalOfAnAliasThatRewritesTheHost(t *testing.T) {
	const staff = twoPools + "  - {name: staff, match: {hosts: [a.test], path: '/staff/*'}, pool: app, allow: [10.0.0.1]}\n"
	const alias = "  - {name: alias, match: {hosts: [b.test]}, pool: app, rewrite: {host: a.test}}\n"
	refusesUntil(t, staff+alias, "through the route alias (for example, GET /staff/example on b.test)")
	refusesUntil(t, strings.Replace(staff, ", path: '/staff/*'", "", 1)+strings.Replace(alias, "a.test", "'a.test:80'", 1), "GET /example on b.test")
	warnsNot(t, staff+strings.Replace(alias, "[b.test]", "[b.test], path: '/staff/*'", 1))
	warnsNot(t, strings.Replace(staff, "a.test", "a.test, b.test", 1)+alias)
	warnsNot(t, staff+"  - {name: closed, match: {hosts: [b.test], path: '/staff/*'}, respond: {status: 404}}\n"+alias)
	warnsNot(t, staff+strings.Replace(alias, "pool: app", "pool: other", 1))
	warnsNot(t, staff+strings.Replace(alias, "[b.test]", "[b.test], path: '/docs/*'", 1))
}

func TestDefaultSiteMayCloseThePathThatEachSiteProtects(t *testing.T) {
	const admin = "{name: admin, match: {hosts: [a.test, www.a.test], path: '/admin/*'}, pool: p, allow: [10.0.0.1]}, "
	const site = "{name: site, match: {hosts: [a.test, www.a.test]}, pool: p}"
	const rest = "routes: [{name: closed, match: {path: '/admin/*'}, respond: {status: 404}}, {name: rest, pool: p}]"
	folder{"main.yaml": doorMain, "teams/a.yaml": "routes: [" + admin + site + "]", "teams/z.yaml": rest}.expectWarning(t, "")
}
