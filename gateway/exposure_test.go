package gateway

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"regexp"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"weir/gateway/auth"
	"weir/gateway/request"
	"weir/internal/config"
	"weir/internal/match/route"
	"weir/internal/telemetry"
	"weir/tls"
)

// doorRoute has one value from each list of doorChoices.
type doorRoute [6]string

const doorCondition = `when: '"x-alpha" in request.headers', `

// doorChoices has the choices for a public route, and those for a route that protects the application's /admin.
var doorChoices = map[bool][len(doorRoute{})][]string{
	false: {
		{"", "hosts: [a.test], ", "hosts: [b.test], ", "hosts: [a.test, b.test], ", "hosts: ['*.test'], "},
		{"", "", "methods: [GET], ", "methods: [GET, POST], "},
		{"", "", "", "listeners: [web], ", "headers: [{name: X-Beta}], ", doorCondition},
		{
			"path: '/*'}", "path: '/*'}", "path: '/v1/*'}, rewrite: {strip_prefix: /v1}", "path: '/v1/*'}, rewrite: {strip_prefix: /v1, judge: new_path}",
			"path: '/v1/*'}, rewrite: {regex: '^/v[12]/(.*)', to: '/$1', judge: client_path}", "path: '/*'}, rewrite: {strip_prefix: /v1}",
		},
		{"pool: p", "pool: p", "pool: q", "split: [{pool: p, weight: 1}, {pool: q, weight: 1}]", "redirect: {to: 'https://c.test/'}", "respond: {status: 404}"},
		{""},
	},
	true: {
		{"", "hosts: [a.test], ", "hosts: [a.test, b.test], "},
		{"", "", "", "methods: [GET], ", "methods: [POST], "},
		{"", "", "listeners: [inner], ", "headers: [{name: X-Beta}], ", doorCondition},
		{
			"path: '/admin/*'}", "path: '/admin/*'}", "path: '/admin/{id}'}", "path: '~^/admin/'}", "path: '/v1/admin/*'}, rewrite: {strip_prefix: /v1}",
			"path: '/admin/*'}, rewrite: {method: POST}",
		},
		{"pool: p", "pool: p", "pool: q"},
		{", use: staff"},
	},
}

var doorFields = []string{"", "X-Beta: 1\r\n", "X-Alpha: 1\r\n"}

type namedRoute struct {
	name    int
	isGuard bool
	parts   doorRoute
}

func drawRoute(t *rapid.T, name int, isGuard bool) namedRoute {
	r := namedRoute{name: name, isGuard: isGuard}
	for i, choices := range doorChoices[isGuard] {
		r.parts[i] = rapid.SampledFrom(choices).Draw(t, "part")
	}
	return r
}

func drawEdit(t *rapid.T, routes []namedRoute, newName int) []namedRoute {
	routes = slices.Clone(routes)
	at := rapid.IntRange(0, len(routes)-1).Draw(t, "route")
	switch rapid.IntRange(0, 4).Draw(t, "edit") {
	case 0:
		return slices.Delete(routes, at, at+1)
	case 1:
		return slices.Insert(routes, at+1, drawRoute(t, newName, false))
	case 2:
		moved := routes[at]
		return append(slices.Delete(routes, at, at+1), moved)
	}
	part := rapid.IntRange(0, len(doorRoute{})-1).Draw(t, "changed")
	routes[at].parts[part] = rapid.SampledFrom(doorChoices[routes[at].isGuard][part]).Draw(t, "value")
	return routes
}

const proxyListeners = "listeners: [{name: web, address: ':8000'}, {name: inner, address: '127.0.0.1:8001'}]\n"

func doorYAML(listeners string, routes []namedRoute) string {
	var text strings.Builder
	text.WriteString(listeners + `pools: [{name: p, endpoints: [{address: '127.0.0.1:1'}]}, {name: q, endpoints: [{address: '127.0.0.1:2'}]}]
route_settings: {staff: {allow: [10.0.0.1]}}
routes:
- {name: status, use: staff, match: {path: /status}, respond: {body: ok}}
`)
	for _, r := range routes {
		p := r.parts
		if strings.HasPrefix(p[4], "re") { // It redirects or responds.
			p[3], _, _ = strings.Cut(p[3], ", rewrite")
		}
		if strings.Contains(p[2], "inner") { // Its listener alone protects it.
			p[5] = ""
		}
		fmt.Fprintf(&text, "- {name: r%d, match: {%s%s%s%s, %s%s}\n", r.name, p[0], p[1], p[2], p[3], p[4], p[5])
	}
	return text.String()
}

func doorRequest(s *Snapshot, listener, method, host, path, field string) *request.Request {
	r, _ := request.Parse(s.Rules, new(tls.Conn), method+" "+path+" HTTP/1.1\r\nHost: "+host+"\r\n"+field+"\r\n")
	r.Listener = listener
	return r
}

// outsiderReaches returns the pools and the path to which the gateway sends a request from an unknown address.
func outsiderReaches(s *Snapshot, r *request.Request) (pools []string, sent string) {
	var a Admission
	if v := s.Admit(r, auth.Entrance{}, &a); v.Refuses() || a.Route.Targets == nil {
		return nil, ""
	}
	return applicationsOf(a.Route.Conf, nil), string(a.Route.Transform.NewPath(r.NormalPath))
}

// outsiderRequests yields a description and a request for each way in which an outsider may ask for /admin/x.
func outsiderRequests(s *Snapshot) iter.Seq2[string, *request.Request] {
	return func(yield func(string, *request.Request) bool) {
		for _, method := range []string{"GET", "POST", "DELETE"} {
			for _, host := range []string{"a.test", "b.test", "c.test", "other"} {
				for _, path := range []string{"/admin/x", "/Admin/x", "/v1/admin/x", "/v1/Admin/x"} {
					for _, field := range doorFields {
						if !yield(fmt.Sprintf("%s %s%s %q", method, host, path, field), doorRequest(s, "web", method, host, path, field)) {
							return
						}
					}
				}
			}
		}
	}
}

// adminRequests returns, by pool, the outsiders' requests that reach /admin/x there.
func adminRequests(s *Snapshot) map[string][]string {
	found := map[string][]string{}
	for description, r := range outsiderRequests(s) {
		pools, sent := outsiderReaches(s, r)
		for _, pool := range pools {
			if route.Loosen(sent) == "/admin/x" {
				found[pool] = append(found[pool], description)
			}
		}
	}
	return found
}

var exampleRequest = regexp.MustCompile(`\(for example, (\S+) (\S+)(?: on (\S+))? at the listener (\w+)(, with the header X-Beta)?(?:, with a different Host header)?\)`)

// checkExamples fails unless s forwards the example request of each message, and returns their number.
func checkExamples(t *rapid.T, s *Snapshot, messages config.Faults) int {
	examples := exampleRequest.FindAllStringSubmatch(messages.Error(), -1)
	for _, example := range examples {
		field := ""
		if example[5] != "" {
			field = "X-Beta: 1\r\n"
		}
		m, v := s.Match(doorRequest(s, example[4], example[1], cmp.Or(example[3], "other"), example[2], field))
		if v.Refuses() || m.Route.Targets == nil {
			t.Fatalf("the gateway doesn't forward %s", example[0])
		}
	}
	return len(examples)
}

// hasMaintenancePage reports whether a redirect for all paths takes every request of a protected route.
func hasMaintenancePage(s *Snapshot) bool {
	for i, page := range s.Conf.Routes {
		if page.Redirect == nil || page.Match.Path != "/*" || page.Match.Listeners != nil {
			continue
		}
		for j := i + 1; j < len(s.Conf.Routes); j++ {
			r := &s.Conf.Routes[j]
			isProtected := r.Allow != nil || r.Match.Listeners != nil
			forwards := r.Redirect == nil && r.Respond == nil
			if isProtected && forwards && s.Table.Covers(i, j) {
				return true
			}
		}
	}
	return false
}

// doorEdit is a random edit, with the warnings about it.
type doorEdit struct {
	routes        []namedRoute // The first one is protected.
	before, after *Snapshot
	reported      config.Faults
}

func drawDoorEdit(t *rapid.T, g *Gateway, listeners string) doorEdit {
	compile := func(routes []namedRoute) *Snapshot {
		text := doorYAML(listeners, routes)
		t.Log(text)
		c, err := config.Source{Name: "test.yaml", Text: []byte(text), HasRun: true}.Load() // Most of these files have holes.
		if err != nil {
			t.Fatal(err)
		}
		s, err := g.Compile(c)
		if err != nil {
			t.Fatal(err)
		}
		if hasMaintenancePage(s) {
			t.Skip("the comparison looks behind maintenance pages, and requests don't")
		}
		return s
	}
	routes := []namedRoute{drawRoute(t, 0, true)}
	for name := range rapid.IntRange(1, 3).Draw(t, "routes") {
		routes = append(routes, drawRoute(t, name+1, rapid.IntRange(0, 5).Draw(t, "guard") == 5))
	}
	edited := routes
	for n := range rapid.IntRange(1, 2).Draw(t, "edits") {
		edited = drawEdit(t, edited, 10+n)
	}
	e := doorEdit{routes: routes, before: compile(routes), after: compile(edited)}
	for _, x := range e.after.Conf.ExposedSince(e.before.Conf) {
		e.reported = append(e.reported, config.Fault{Message: x.Message})
	}
	t.Log("reported: ", e.reported)
	return e
}

// The search for exposures makes up its requests. This test checks that it misses none of those that the gateway lets through.
func TestReloadReportsEveryExposure(t *testing.T) {
	t.Parallel()
	g := New(Options{Hub: telemetry.NewHub(), Log: slog.New(slog.DiscardHandler)})
	t.Cleanup(g.Close)
	rapid.Check(t, func(t *rapid.T) {
		e := drawDoorEdit(t, g, proxyListeners)
		pool := strings.TrimPrefix(e.routes[0].parts[4], "pool: ")
		open := adminRequests(e.before)
		wasOpen := open[pool] != nil || len(open) > 0 && len(e.before.Conf.Applications()) > 0 // A canary's pools run one application.
		if opened := adminRequests(e.after)[pool]; !wasOpen && opened != nil && e.reported == nil {
			t.Fatalf("these requests newly reach the pool %s, and nothing is reported: %v", pool, opened)
		}
		checkExamples(t, e.after, e.reported)
	})
}

// Each error about an exposure names a request that the gateway would really forward.
func TestErrorsShowRealRequests(t *testing.T) {
	t.Parallel()
	g := New(Options{Hub: telemetry.NewHub(), Log: slog.New(slog.DiscardHandler)})
	t.Cleanup(g.Close)
	checked := 0
	rapid.Check(t, func(t *rapid.T) {
		e := drawDoorEdit(t, g, proxyListeners)
		_, err := config.Source{Name: "test.yaml", Text: []byte(doorYAML(proxyListeners, e.routes))}.Load()
		faults, _ := errors.AsType[config.Faults](err)
		checked += checkExamples(t, e.before, faults)
	})
	if checked == 0 {
		t.Error("no error had an example")
	}
}

// With forward auth, another proxy chooses the servers. Any request that a protected route no longer keeps out is exposed.
func TestReloadReportsEveryExposureToAnotherProxy(t *testing.T) {
	t.Parallel()
	listeners := strings.Replace(proxyListeners, "':8000'", "':8000', decide: traefik", 1) + "trusted_proxies: [127.0.0.1/32]\n"
	g := New(Options{Hub: telemetry.NewHub(), Log: slog.New(slog.DiscardHandler)})
	t.Cleanup(g.Close)
	rapid.Check(t, func(t *rapid.T) {
		e := drawDoorEdit(t, g, listeners)
		wasDenied := map[string]bool{}
		for description, r := range outsiderRequests(e.before) {
			wasDenied[description] = e.before.Admit(r, auth.Entrance{Decides: true}, new(Admission)).Detail == deniedAtRoute.Detail
		}
		for description, r := range outsiderRequests(e.after) {
			var a Admission
			passes := !e.after.Admit(r, auth.Entrance{Decides: true}, &a).Refuses() && !a.Route.turnsAway()
			if passes && wasDenied[description] && e.reported == nil {
				t.Fatalf("the proxy may now forward %s, and nothing is reported", description)
			}
		}
	})
}
