package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestRollbackToAFormerPool(t *testing.T) {
	const (
		admin    = "{name: admin, match: {hosts: [a.test], path: '/admin/*'}, pool: p, allow: [10.0.0.1]}, "
		site     = "{name: site, match: {hosts: [a.test]}, pool: p}, "
		alias    = "{name: alias, match: {hosts: [b.test]}, pool: p}, "
		fallback = "{name: alias, pool: p}, "
	)
	onGreen := strings.NewReplacer("pool: p", "pool: green").Replace
	internal := strings.NewReplacer("'}", "', listeners: [inner]}", ", allow: [10.0.0.1]", "").Replace(admin)
	onAllHosts := strings.Replace(admin, "hosts: [a.test], ", "", 1)
	for name, c := range map[string]struct{ before, after, want string }{
		"a site that rolls back alone": {admin + site, onGreen(admin) + site, "no longer use the same pool"},
		"a rollback":                   {admin + site, admin + site, ""},
		"a rollback of two sites":      {admin + site + alias, admin + site + alias, ""},
		"a rollback for all hosts":     {onAllHosts + fallback, onAllHosts + fallback, ""},
		"an internal rollback":         {internal + site + alias, internal + site + alias, ""},
	} {
		t.Chdir(t.TempDir())
		load := func(routes string) *Config {
			return folder{"main.yaml": twoPoolsAndListeners, "teams/a.yaml": "routes: [" + routes + "]"}.mustLoad(t)
		}
		previous := load(onGreen(c.before))
		active := load(c.after)
		all, _ := active.exposedSince(previous)
		if !strings.Contains(all.Error(), c.want) || len(all) != min(len(c.want), 1) {
			t.Errorf("%s: got %v", name, all)
		}
		if lasting, _ := active.exposedSince(active); lasting != nil {
			t.Errorf("%s: no reload can clear %v", name, lasting)
		}
	}
}

func TestPoolOfACanaryThatWasRolledBack(t *testing.T) {
	for _, pools := range [][2]string{{"p", "green"}, {"green", "p"}} { // The smaller name stands for the application.
		named := strings.NewReplacer("OLD", pools[0], "NEW", pools[1]).Replace
		const (
			ops    = "{name: ops, match: {hosts: [a.test], path: '/ops/*', listeners: [inner]}, pool: OLD}, "
			canary = "{name: site, match: {hosts: [a.test]}, split: [{pool: OLD, weight: 9}, {pool: NEW, weight: 1}]}, "
			site   = "{name: site, match: {hosts: [a.test]}, pool: OLD}, "
			beta   = "{name: beta, match: {hosts: [b.test]}, pool: NEW}, "
		)
		steps := []string{canary, canary + beta, site + beta}
		t.Chdir(t.TempDir())
		var all []Faults
		var active *Config
		for _, routes := range steps {
			next := folder{"main.yaml": twoPoolsAndListeners, "teams/a.yaml": named("routes: [" + ops + routes + "]")}.mustLoad(t)
			if active != nil {
				opened, _ := next.exposedSince(active)
				all = append(all, opened)
			}
			active = next
		}
		if all[0] != nil || len(all[1]) != 1 || !strings.Contains(all[1].Error(), "the route beta ") {
			t.Errorf("%v, %v: got %v", pools, steps, all)
		}
	}
}

func TestRollbackOfManySites(t *testing.T) {
	t.Chdir(t.TempDir())
	var active *Config
	for _, pool := range []string{"p", "green", "p"} {
		var sites strings.Builder
		for n := range 2000 {
			fmt.Fprintf(&sites, "- {name: admin%d, match: {hosts: [s%[1]d.test], path: '/admin/*'}, pool: %s, allow: [10.0.0.1]}\n", n, pool)
			fmt.Fprintf(&sites, "- {name: site%d, match: {hosts: [s%[1]d.test]}, pool: %s}\n", n, pool)
		}
		next := folder{"main.yaml": withGreenPool(doorMain), "teams/a.yaml": "routes:\n" + sites.String()}.mustLoad(t)
		if active != nil {
			if all, _ := next.exposedSince(active); all != nil { // Too many comparisons would cause a warning.
				t.Errorf("the move to %s: got %v", pool, all)
			}
		}
		active = next
	}
}

func TestOldVersionThatStaysReachable(t *testing.T) {
	const (
		admin    = "{name: admin, match: {hosts: [a.test], path: '/admin/*'}, pool: p, allow: [10.0.0.1]}, "
		v1       = "{name: v1, match: {path: '/v1/*'}, rewrite: {strip_prefix: /v1, judge: new_path}, pool: green}, "
		closed   = "{name: closed, match: {path: '/v1/admin/*'}, respond: {status: 404}}, "
		site     = "{name: site, match: {hosts: [a.test]}, pool: p}, "
		billing  = "{name: billing, match: {hosts: [a.test], path: '/billing/admin/*'}, pool: p, allow: [10.0.0.1]}, "
		service  = "{name: service, match: {hosts: [a.test], path: '/billing/*'}, pool: green}, "
		redirect = "{name: gone, match: {hosts: [a.test]}, redirect: {to: 'https://b.test/'}}, "
	)
	onP := strings.NewReplacer("pool: green", "pool: p").Replace
	onGreen := strings.NewReplacer("pool: p", "pool: green").Replace
	internal := strings.Replace(billing, "'}, pool: p, allow: [10.0.0.1]", "', listeners: [inner]}, pool: p", 1)
	opaque := strings.Replace(billing, "pool:", "rewrite: {regex: '^/(billing|bills)/(.*)', to: '/$2'}, pool:", 1)
	mount := strings.Replace(site, "]}, pool: p", "], path: '/app/*'}, rewrite: {strip_prefix: /app}, pool: green", 1)
	mounted := strings.NewReplacer("/admin/", "/app/admin/", "pool:", "rewrite: {strip_prefix: /app}, pool:").Replace(admin)
	opaqueSite := strings.NewReplacer("name: billing", "name: site", "/admin/*", "/*", ", allow: [10.0.0.1]", "").Replace(opaque)
	allPaths := strings.Replace(site, "]}", "], path: '/*'}", 1)
	admin2 := strings.Replace(admin, "name: admin", "name: staff", 1)
	belowApp := strings.NewReplacer("path: '/", "path: '/app/").Replace
	withMethods := func(list string) string { return strings.Replace(admin, "'}", "', methods: ["+list+"]}", 1) }
	readOnly := strings.Replace(site, "]}", "], methods: [GET]}", 1)
	fallback := strings.Replace(site, "a.test", "'*.test'", 1)
	wholeHost := strings.NewReplacer(", path: '/admin/*'", "").Replace
	public := strings.Replace(admin, ", allow: [10.0.0.1]", "", 1)
	main := twoPoolsAndListeners
	deployed := strings.NewReplacer("green.test:80", "127.0.0.1:9", "127.0.0.1:9", "127.0.0.1:10").Replace(main)
	onBoth := strings.NewReplacer("a.test", "a.test, b.test").Replace
	conditional := strings.Replace(admin, "'}", "', headers: [{name: X-Staff, regex: '^y(es)?$'}]}", 1)
	refusal := strings.Replace(admin, "pool: p, allow: [10.0.0.1]", "respond: {status: 404}", 1)
	keyed := strings.Replace(site, "pool: p", "pool: p, auth: {require: [key]}", 1)
	type step struct{ main, routes string }
	for name, c := range map[string]struct {
		steps []step
		want  string
	}{
		"its pool takes over the servers":   {[]step{{main, admin + v1}, {deployed, admin + v1}}, "GET /v1/admin/example"},
		"the path is refused there":         {[]step{{main, admin + closed + v1}, {deployed, admin + closed + v1}}, ""},
		"it stays behind":                   {[]step{{main, admin + onP(v1)}, {main, onGreen(admin) + onP(v1)}}, "no longer use the same pool (for example, GET /v1/admin/example"},
		"it stays behind a refusal":         {[]step{{main, admin + onP(v1)}, {main, onGreen(admin) + closed + onP(v1)}}, ""},
		"the path is gone for good":         {[]step{{main, admin + site}, {main, site}, {main, strings.Replace(site, "a.test", "a.test, b.test", 1)}}, ""},
		"a service is split off":            {[]step{{main, billing + site}, {main, billing + service + site}}, "no longer use the same pool (for example, GET /billing/ADMIN/example"},
		"a service without protected paths": {[]step{{main, admin + site}, {main, admin + service + site}}, ""},
		"a service below a stripped prefix": {
			[]step{{main, internal + site}, {main, internal + strings.Replace(service, "pool:", "rewrite: {strip_prefix: /billing}, pool:", 1) + site}},
			"GET /billing/admin/example on a.test at the listener web",
		},
		"a site beside an opaque regex":  {[]step{{main, opaque}, {main, opaque + site}}, "site can now reach the application's /admin/*"},
		"an edit beside an opaque regex": {[]step{{main, opaque + site}, {main, opaque + strings.Replace(site, "name: site", "name: web", 1)}}, ""},
		"a site moves below a prefix":    {[]step{{main, admin + site}, {main, admin + mount}}, "GET /app/admin/example"},
		"a site moves to the root": {
			[]step{{main, mounted + onP(mount)}, {main, strings.Replace(admin, "/admin/", "/app/admin/", 1) + site}},
			"the route site can now reach the application's /admin/* without the access controls of the route admin",
		},
		"a site and its guard move to the root": {[]step{{main, mounted + onP(mount)}, {main, admin + site}}, ""},
		"a guard is narrowed":                   {[]step{{main, admin + site}, {main, strings.Replace(admin, "/*", "/{id}", 1) + site}}, "GET /admin/example/example"},
		"a guard is widened":                    {[]step{{main, billing + site}, {main, strings.Replace(billing, "/admin/", "/", 1) + site}}, ""},
		"a site and its guard roll back":        {[]step{{main, admin + site}, {main, belowApp(admin) + belowApp(allPaths)}, {main, admin + belowApp(admin2) + allPaths}}, ""},
		"a parameter is renamed": {
			[]step{{main, strings.Replace(admin, "/*", "/{id}", 1) + site}, {main, strings.Replace(admin, "/*", "/:user", 1) + site}}, "",
		},
		"an opaque regex gets another prefix": {
			[]step{{main, opaque + opaqueSite}, {main, opaque + strings.Replace(opaqueSite, "'/billing/*", "'/bills/*", 1)}}, "GET /bills/admin/example",
		},
		"a guard gets methods":            {[]step{{main, admin + site}, {main, withMethods("POST") + site}}, "GET /admin/example"},
		"a guard gets more methods":       {[]step{{main, withMethods("POST") + site}, {main, withMethods("POST, PUT") + site}}, ""},
		"a guard gets the site's methods": {[]step{{main, admin + readOnly}, {main, withMethods("GET, POST") + readOnly}}, ""},
		"a protected host gets methods": {
			[]step{{main, wholeHost(admin) + fallback}, {main, wholeHost(withMethods("GET")) + fallback}}, "POST /example",
		},
		"a site gains a method that its guard lacks": {
			[]step{{main, withMethods("GET") + readOnly}, {main, withMethods("GET") + site}}, "POST /admin/example",
		},
		"a site that was open for that method":        {[]step{{main, withMethods("POST") + site}, {main, onBoth(withMethods("POST") + site)}}, ""},
		"a site beside a guard with a condition":      {[]step{{main, conditional}, {main, conditional + site}}, "GET /admin/example"},
		"a redirect replaces the guard":               {[]step{{main, admin + site}, {main, strings.Replace(redirect, "]}", "], path: '/admin/*'}", 1) + site}}, "GET /ADMIN/example"},
		"a protected site with a refusal gets a host": {[]step{{main, refusal + keyed}, {main, refusal + onBoth(keyed)}}, "on b.test"},
		"a refusal's site gets a host for staff":      {[]step{{main, refusal + site}, {main, refusal + site + strings.Replace(wholeHost(admin2), "a.test", "b.test", 1)}}, ""},
		"a new protected service":                     {[]step{{main, site}, {main, onGreen(billing) + site}}, ""},
		"it comes back elsewhere with its guard":      {[]step{{main, admin + site}, {main, redirect}, {main, onGreen(admin + site)}}, ""},
		"a site moves behind a redirect": {
			[]step{{main, redirect + admin + site}, {main, redirect + admin + onGreen(site)}}, "no longer use the same pool",
		},
		"a closed site opens again": {
			[]step{{main, admin + site}, {main, strings.Replace(site, "pool:", "allow: [10.0.0.1], pool:", 1)}, {main, site}},
			"has lost its allow list",
		},
		"the site comes back":    {[]step{{main, admin + site}, {main, redirect}, {main, admin + site}}, ""},
		"the path was published": {[]step{{main, admin}, {main, public}, {main, public + onP(v1)}}, ""},
	} {
		t.Chdir(t.TempDir())
		var active *Config
		var all Faults
		for _, s := range c.steps {
			next := folder{"main.yaml": s.main, "teams/a.yaml": "routes: [" + s.routes + "]"}.mustLoadWithHoles(t)
			if active != nil {
				all, _ = next.exposedSince(active)
			}
			active = next
		}
		if !strings.Contains(all.Error(), c.want) || len(all) != min(len(c.want), 1) {
			t.Errorf("%s: got %v", name, all)
		}
	}
}
