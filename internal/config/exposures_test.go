package config

import (
	"slices"
	"strings"
	"testing"
)

func TestExposedSince(t *testing.T) {
	const (
		staff  = "- {name: staff, match: {path: '/staff/*'}, pool: p, allow: [10.0.0.1]}\n"
		public = "- {name: staff, match: {path: '/staff/*'}, pool: p}\n"
		onHost = "- {name: staff, match: {hosts: [a.test], path: '/staff/*'}, pool: p, allow: [10.0.0.1]}\n"
		rest   = "- {name: rest, pool: p}\n"
		sites  = "- {name: rest, match: {hosts: [a.test, b.test]}, pool: p}\n"
		other  = "- {name: other, match: {path: /other}, pool: p}\n"
		promo  = "- {name: promo, respond: {status: 200}, deny: [10.0.0.2]}\n"
		health = "- {name: health, match: {path: /staff/health}, pool: p}\n"
		sale   = "policies: [{name: sale, limit: 1, window: 1s}]\n"
	)
	single := func(routes string) folder { return folder{"main.yaml": doorBase + "routes:\n" + routes} }
	teams := func(first string) folder {
		return folder{"main.yaml": doorMain, "teams/a.yaml": first, "teams/z.yaml": "routes:\n" + rest}
	}
	for name, c := range map[string]struct {
		before, after folder
		want          []string
	}{
		"a single file loses an allow list":      {single(staff + rest), single(public + rest), []string{"route staff"}},
		"a single file loses a route":            {single(staff + rest), single(rest), []string{"route staff"}},
		"a route is no longer served":            {single(staff + other), single(other), nil},
		"a guard is added for one host":          {single(sites), single(onHost + sites), nil},
		"a route that hid the guard is reverted": {single(promo + health + staff), single(health + staff), nil},
		"a file is deleted":                      {teams("routes:\n" + staff + sale), teams("-"), []string{"route staff", "policy sale"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			before := c.before.mustLoadWithHoles(t)
			var got []string
			for _, e := range c.after.mustLoadWithHoles(t).ExposedSince(before) {
				got = append(got, e.Kind+" "+e.Name)
			}
			if !slices.Equal(got, c.want) {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}

func TestPoliciesThatNoLongerLimit(t *testing.T) {
	const forOne = `overrides: [{when: 'ip == "10.0.0.1"', mode: enforce}]`
	const routes = doorBase + "routes: [{name: login, match: {path: /login}, pool: p}, {name: rest, pool: p}]\n"
	policy := func(name, keys string) string {
		return "{name: " + name + ", limit: 5, dimensions: [ip], " + keys + "}, "
	}
	everywhere, onLogin := policy("all", ""), policy("few", "routes: [login]")
	for name, c := range map[string]struct {
		before, after string
		want          string
	}{
		"it is removed":         {everywhere, "", "the policy all no longer limits requests"},
		"it only counts":        {onLogin, policy("few", "routes: [login], mode: shadow"), "the policy few no longer limits the route login"},
		"it is narrowed":        {everywhere, policy("all", "routes: [login]"), "the policy all no longer limits the route rest"},
		"a similar one stays":   {everywhere + onLogin, everywhere, "the policy few no longer limits the route login"},
		"a narrower one is new": {everywhere, policy("search", `when: 'request.path == "/search"'`), "the policy all no longer limits requests"},
		"it is renamed":         {onLogin, policy("logins", "routes: [login]"), ""},
		"it is widened":         {onLogin, policy("few", ""), ""},
		"it is enforced for one client": {everywhere, policy("all", "mode: shadow, "+forOne),
			"the policy all now limits only the requests of its overrides with `mode: enforce`"},
		"its only enforcement ends": {policy("all", "mode: shadow, "+forOne), policy("all", "mode: shadow"), "the policy all no longer limits requests"},
		"it is rolled out":          {policy("all", "mode: shadow, "+forOne), everywhere, ""},
		"it never limited":          {policy("trial", "mode: shadow"), "", ""},
	} {
		t.Chdir(t.TempDir())
		before := folder{"main.yaml": routes + "policies: [" + c.before + "]"}.mustLoad(t)
		after := folder{"main.yaml": routes + "policies: [" + c.after + "]"}.mustLoad(t)
		if got := faultsOf(after.ExposedSince(before)).Error(); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestOnlyDeletedAndEmptyFilesAreLost(t *testing.T) {
	for text, isVanished := range map[string]bool{
		"-": true,
		"":  true,
		guardedTeam[:strings.Index(guardedTeam, "    auth")]: false,
		strings.Replace(guardedTeam, "deny:", "#", 1):        false,
	} {
		before := loadGuardedTeam(t)
		after := folder{"teams/a.yaml": text}.mustLoadWithHoles(t)
		if got := after.exposedByLostFiles(before); (got != nil) != isVanished || after.ExposedSince(before) == nil {
			t.Errorf("%q: got %v and %v", text, got, after.ExposedSince(before))
		}
	}
}

func TestLongListOfExposuresIsComplete(t *testing.T) {
	t.Chdir(t.TempDir())
	const rest = "  - {name: rest, pool: p}"
	before := folder{"main.yaml": doorBase + "routes:\n" + numberedRoutes(30, "{name: r#, match: {path: /r#}, pool: p, allow: [10.0.0.1]}") + rest}.mustLoad(t)
	all := folder{"main.yaml": doorBase + "routes:\n" + rest}.mustLoad(t).ExposedSince(before)
	if len(all) != 30 {
		t.Errorf("got %d exposures, want 30: %v", len(all), all)
	}
}

func TestGuardsThatARouteLoses(t *testing.T) {
	const token = "pool: p, auth: {require: [forward], " + service
	for _, c := range []struct{ before, after, want string }{
		{"pool: p, match: {listeners: [other]}", "pool: p, match: {listeners: [other, web]}", "because web now serves it"},
		{"pool: p, match: {listeners: [other]}", "pool: p, match: {listeners: [web]}", "because web now serves it"},
		{"pool: p, match: {listeners: [web]}", "pool: p, match: {listeners: [other, web]}", ""},
		{"respond: {status: 403}", "pool: p", "has lost its refusal"},
		{"respond: {status: 403}", "pool: p, allow: [10.0.0.1]", ""},
		{"respond: {status: 503}", "pool: p", ""},
		{token + ", unknown_customer: deny}", token + "}", "its refusal of unknown customers"},
		{token + ", default_plan: free}", token + "}", "its default plan"},
		{token + ", default_plan: free}", token + ", unknown_customer: deny}", ""},
		{token + ", optional: true, anonymous_plan: free}", token + ", optional: true}", "its plan for anonymous clients"},
		{"pool: p, allow: [10.0.0.1]", "redirect: {to: /new}", ""},
	} {
		t.Chdir(t.TempDir())
		with := func(keys string) *Config {
			return folder{"main.yaml": withListener("address: '127.0.0.1:1'") + "plans: [{name: free}]", "teams/a.yaml": "routes: [{name: a, " + keys + "}]"}.mustLoad(t)
		}
		before := with(c.before)
		if got := faultsOf(with(c.after).ExposedSince(before)); !strings.Contains(got.Error(), c.want) || len(got) != min(len(c.want), 1) {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

func TestListenerThatStopsRequiringCertificates(t *testing.T) {
	with := func(mode string) *Config {
		c := mustParse(t, openRoute)
		c.Listeners[0].TLS = true
		c.TLS.ClientAuth.Mode = mode
		return c
	}
	if got := with("request").ExposedSince(with("require")); len(got) != 1 || got[0].Kind != "listener" {
		t.Errorf("got %v", got)
	}
}

func TestConfigsThatWereNotLoaded(t *testing.T) {
	page := &Config{Routes: []Route{{Name: "down", Respond: &Respond{Status: 503}}}}
	if files := new(Config).ProtectedFiles(); files != nil {
		t.Errorf("got the protected files %v, want none", files)
	}
	loaded := mustParse(t, openRoute)
	edited := *loaded
	edited.Routes = slices.Concat(loaded.Routes, page.Routes)
	if len(loaded.ServersByRoute()) != 1 || len(edited.ServersByRoute()) != 2 {
		t.Errorf("got %v and %v", loaded.ServersByRoute(), edited.ServersByRoute())
	}
}

// exposedSince returns what weir reports of an edit, and what makes it keep a lost file.
func (c *Config) exposedSince(previous *Config) (all, vanished Faults) {
	return faultsOf(c.ExposedSince(previous)), faultsOf(c.exposedByLostFiles(previous))
}

func faultsOf(exposures []Exposure) (all Faults) {
	for _, e := range exposures {
		all = append(all, Fault{Message: e.Message})
	}
	return all
}
