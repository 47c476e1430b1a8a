package translate

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"weir/internal/config"
	"weir/internal/config/bundle"
)

const twoListeners = weirClass + `
---
kind: ConfigMap
metadata: {namespace: shop, name: parameters}
data:
  config.yaml: |
    route_settings:
      gzip: {compress: {enabled: true}, cache: {enabled: true}}
      patient: {timeout: 60s, request: {add: [{name: X-Real-IP, value: "${client_ip}"}]}}
      uploads: {body: 1GiB, timeout: 5m}
      urgent: {priority: high}
      office: {allow: [192.0.2.0/24]}
      sso: {auth: {require: [forward], forward: {url: "http://127.0.0.1:1"}}}
      lenient: {auth: {require: [forward], forward: {url: "http://127.0.0.1:1", on_outage: open}}}
      named: {auth: {require: [forward], forward: {url: "http://127.0.0.1:1", customer: X-User}}}
      cached: {auth: {require: [forward], forward: {url: "http://127.0.0.1:1", cache: 1h}}}
      keyed: {auth: {require: [key]}}
      admin: {auth: {scopes: [admin]}}
      maybe: {auth: {require: [key], optional: true}}
      waiver: {auth: {optional: true}}
      browsers: {cors: {origins: ["https://a.example"], credentials: true}}
      located: {rewrite: {fix_location: true}}
      strict: {encoded_slash: false}
---
kind: Gateway
metadata: {namespace: shop, name: app}
spec:
  gatewayClassName: weir
  infrastructure: {parametersRef: {group: "", kind: ConfigMap, name: parameters}}
  listeners: [{name: open, port: 80, protocol: HTTP}, {name: staff, port: 81, protocol: HTTP}]
---
{kind: Service, metadata: {namespace: shop, name: app}, spec: {ports: [{port: 80}, {port: 81}]}}`

// served is what weir makes of one rule and its Policies.
type served struct {
	*config.Route // the rule's first route

	t        *testing.T
	config   *config.Config
	statuses map[string]string // by the object's kind or, for a Policy, by its name: p0, p1 and so on
}

const toApp = "backendRefs: [{name: app, port: 80}], "

// serve translates a rule such as "HTTPRoute: timeouts: …", and Policies such as "Gateway/staff: body: 1MiB".
func serve(t *testing.T, rule string, policies ...string) *served {
	t.Helper()
	kind, rule, _ := strings.Cut(rule, ":")
	if !strings.Contains(rule, "Redirect") && !strings.Contains(rule, "backendRefs") {
		rule = toApp + rule
	}
	documents := []string{twoListeners, fmt.Sprintf(
		"{kind: %s, metadata: {namespace: shop, name: app}, spec: {parentRefs: [{name: app}], rules: [{name: one, %s}]}}", kind, rule)}
	for i, policy := range policies {
		target, spec, _ := strings.Cut(policy, ":")
		documents = append(documents, fmt.Sprintf(
			"{kind: Policy, metadata: {namespace: shop, name: p%d}, spec: {targetRefs: [{name: app, kind: %s}], %s}}",
			i, strings.Replace(target, "/", ", sectionName: ", 1), spec))
	}
	c := newCluster(t, documents...)
	result := c.settle()
	if len(result.Fleets) != 1 {
		t.Fatal(c.describe(result, false))
	}
	file := "{" + podSettings.ReplaceAllString(string(c.filesOf(result.Fleets[0])[bundle.Main]), "") + "}"
	loaded, err := config.Source{Name: "config.yaml", Text: []byte(file), GeneratedRoutes: true}.Load()
	c.must(err)
	s := &served{Route: &loaded.Routes[0], t: t, config: loaded, statuses: map[string]string{}}
	for _, object := range result.Statuses {
		s.statuses[object.GetName()] = describeStatus(object)
		s.statuses[object.GetObjectKind().GroupVersionKind().Kind] = describeStatus(object)
	}
	return s
}

// is compares some values, as fmt prints them.
func (s *served) is(want string, got ...any) {
	s.t.Helper()
	if text := strings.TrimSpace(fmt.Sprintln(got...)); text != want {
		s.t.Errorf("got %s, want %s\n%s%s", text, want, s.statuses[kindHTTPRoute], s.statuses[kindPolicy])
	}
}

// says expects a text in a status. With "", the status must report nothing.
func (s *served) says(object, want string) {
	s.t.Helper()
	if got := s.statuses[object]; !strings.Contains(got, want) || (want == "" && strings.Contains(got, "=")) {
		s.t.Errorf("want %q in the status:\n%s", want, got)
	}
}

// guards describes what a request must pass, in order.
func (s *served) guards() string {
	var all []string
	for _, name := range append(s.GuardsOf, s.Name) {
		r := s.config.Routes[slices.IndexFunc(s.config.Routes, func(r config.Route) bool { return r.Name == name })]
		if r.Allow != nil {
			all = append(all, strings.Join(*r.Allow, " "))
		}
		if a := r.Auth; a != nil {
			text := strings.Join(slices.Concat(a.Require, a.Scopes), "+")
			if a.Optional || (a.Forward != nil && a.Forward.OnOutage == "open") {
				text += "?"
			}
			all = append(all, text)
		}
	}
	return strings.Join(all, ", ")
}

func TestTheMostSpecificSettingWins(t *testing.T) {
	s := serve(t, "HTTPRoute:", "Gateway: use: [patient], priority: low", "HTTPRoute: use: [uploads, urgent]")
	s.is("5m0s 1GiB high [{X-Real-IP ${client_ip}}]", s.Timeout, s.Body, s.Priority.Default, s.Request.Add)
	s.says("p0", "")

	s = serve(t, "HTTPRoute:", "Gateway: body: 1, timeout: 1s, buffer_requests: true", "Gateway/open: body: 2, timeout: 2s",
		"HTTPRoute: body: 3", "HTTPRoute/one: body: 4KiB", "HTTPRoute/one: body: 5")
	s.is("4KiB 2s true", s.Body, s.Timeout, *s.BufferRequests)

	s = serve(t, "HTTPRoute:", "Gateway: use: [patient]", "HTTPRoute: use: [patient], timeout: 7s")
	s.is("7s 1", s.Timeout, len(s.Request.Add))

	s = serve(t, "HTTPRoute: timeouts: {request: 3s}", "HTTPRoute: timeout: 7s")
	s.is("3s true", s.Timeout, s.EncodedSlash)

	s = serve(t, `HTTPRoute: filters: [{type: CORS, cors: {allowOrigins: ["*"]}}]`, "Gateway: use: [browsers, strict]")
	s.is("[*] false false", s.CORS.Origins, s.CORS.Credentials, s.EncodedSlash)

	s = serve(t, "HTTPRoute: filters: [{type: RequestRedirect, requestRedirect: {scheme: https}}]", "Gateway: use: [gzip]")
	s.says(kindHTTPRoute, "")
}

func TestEveryTargetsGuardsApply(t *testing.T) {
	for _, tc := range []struct{ gateway, route, want string }{
		{"use: [office]", "allow: [0.0.0.0/0]", "192.0.2.0/24, 0.0.0.0/0"},
		{"allow: [10.0.0.0/8], body: 1", "allow: [10.0.0.1], use: [office]", "10.0.0.0/8, 192.0.2.0/24, 10.0.0.1"},
		{"use: [office, keyed]", "use: [office, keyed]", "192.0.2.0/24, key"},
		{"use: [keyed]", "use: [admin]", "key+admin"},
		{"use: [sso]", "use: [admin, keyed]", "forward, key+admin"},
		{"use: [sso]", "use: [lenient]", "forward, forward?"},
		{"use: [sso]", "use: [cached]", "forward, forward"},
		{"use: [maybe]", "use: [keyed]", "key?, key"},

		// The last guard names the customer.
		{"use: [keyed]", "use: [maybe]", "key?, key"},
		{"use: [keyed]", "use: [named]", "forward, key"},
		{"use: [keyed]", "use: [sso]", "forward, key"},
	} {
		s := serve(t, "HTTPRoute:", "Gateway: "+tc.gateway, "HTTPRoute: "+tc.route)
		s.is(tc.want, s.guards())
	}
	s := serve(t, "HTTPRoute:", "Gateway: deny: [10.0.0.1]", "HTTPRoute: deny: [10.0.0.2]")
	s.is("[10.0.0.1 10.0.0.2]", *s.Deny)

	s = serve(t, "HTTPRoute:", "Gateway: use: [keyed]", "HTTPRoute: use: [waiver]")
	s.is("500", s.Respond.Status)
	s.says("p0", "")
	s.says("p1", "answers 500")
}

func TestPolicyOnOneListener(t *testing.T) {
	s := serve(t, "HTTPRoute:", "Gateway/staff: use: [office], limits: [{name: a, limit: 1}]")
	staff := s.config.Routes[1]
	s.is("[port-80] <nil>", s.Match.Listeners, s.Allow)
	s.is("[port-81] [192.0.2.0/24] ["+staff.Name+"]", staff.Match.Listeners, *staff.Allow, s.config.Policies[0].Routes)
	s.says("p0", "")

	s = serve(t, "HTTPRoute:", "Gateway/staff: allow: [nobody]")
	s.is("shop_app_80 500", s.Pool, s.config.Routes[1].Respond.Status)
	serve(t, "HTTPRoute:", "Gateway/gone: use: [office]").says("p0", "TargetNotFound")
}

func TestStatusNamesTheCulprit(t *testing.T) {
	const rewrite = "HTTPRoute: filters: [{type: URLRewrite, urlRewrite: {path: {replaceFullPath: /a}}}]"
	s := serve(t, rewrite, "Gateway: use: [located]", "HTTPRoute: body: 1")
	s.says("p0", "Accepted=False Invalid: rule one of the HTTPRoute shop/app answers 500")
	s.says("p1", "")
	s.says(kindHTTPRoute, "Location header: the setting comes from")

	s = serve(t, "HTTPRoute: "+setHeader("X", `"a\nb"`), "Gateway: use: [patient]")
	s.says("p0", "")
	s.says(kindHTTPRoute, "rule one: RequestHeaderModifier: ")

	s = serve(t, "HTTPRoute:", "Gateway: use: [sso]", "HTTPRoute: use: [admin]")
	s.says("p0", "")
	s.says("p1", "answers 500: auth.scopes")
	serve(t, "HTTPRoute:", "HTTPRoute: timeout: "+strings.Repeat("0", 64)+"1s").says("p0", "longer than 64")

	// A slip in a Policy that protects nothing costs no request.
	s = serve(t, "HTTPRoute:", "HTTPRoute: body: 50m", "Service: balance: ring_hash")
	s.is("shop_app_80 <nil> p2c", s.Pool, s.Body, s.config.Pools[0].Balance)
	s.says("p0", `the Policy is ignored: body: "50m" is not a valid size: use 50MiB`)
	s.says("p1", "the Policy is ignored: hash_on: is missing")
	s.says(kindHTTPRoute, "shop/p0 is ignored")

	s = serve(t, "HTTPRoute:", "HTTPRoute: limits: [{name: a, limit: 1, scope: strict}]")
	s.says("p0", "requires Redis: change the Policy, or ask")
}

func setHeader(name, value string) string {
	return fmt.Sprintf("filters: [{type: RequestHeaderModifier, requestHeaderModifier: {set: [{name: %s, value: %s}]}}]", name, value)
}

func TestHeaderFiltersFromNginx(t *testing.T) {
	for rule, host := range map[string]string{
		setHeader("host", "inner.test:8080"):  "inner.test:8080",
		setHeader("Host", "$host"):            "",
		setHeader("Connection", "keep-alive"): "",
		setHeader("Upgrade", "$http_upgrade"): "",

		"backendRefs: [{name: app, port: 80, " + setHeader("Host", "a") + "}]": "a",
	} {
		s := serve(t, "HTTPRoute: "+rule)
		s.is(host, s.Rewrite.Host)
		s.says(kindHTTPRoute, "")
	}
	serve(t, "HTTPRoute: "+setHeader("Host", "$service_name")).says(kindHTTPRoute, "api.internal:8080\n")
	serve(t, "HTTPRoute: backendRefs: [{name: app, port: 80}, {name: app, port: 80, "+setHeader("Host", "a")+"}]").
		says(kindHTTPRoute, "the same Host header")
}

func TestBalancingAndAffinity(t *testing.T) {
	s := serve(t, "HTTPRoute:", "Service: balance: ring_hash, hash_on: ip", "Service: balance: random, affinity_cookie: {}")
	pool := s.config.Pools[0]
	s.is("ring_hash ip true", pool.Balance, pool.HashOn, pool.AffinityCookie != nil)

	s = serve(t, "HTTPRoute: sessionPersistence: {absoluteTimeout: 2h, cookie: {name: s, path: /, lifetimeType: Permanent}}",
		"Service: affinity_cookie: {same_site: none}")
	s.is("{s 2h0m0s none}", *s.config.Pools[0].AffinityCookie)
	s.says(kindHTTPRoute, "")
	serve(t, "HTTPRoute: sessionPersistence: {cookie: {name: a b}}").says(kindHTTPRoute, "not a valid cookie name")
	serve(t, "HTTPRoute: sessionPersistence: {cookie: {path: /cart}}").says(kindHTTPRoute, "ignores cookie.path")
}

func TestSessionFieldsOfOlderCRDs(t *testing.T) {
	for _, kind := range []string{kindHTTPRoute, kindGRPCRoute} {
		for fields, want := range map[string]string{
			"sessionName: s": "{s 0s lax}",
			"sessionName: s, absoluteTimeout: 2h, cookieConfig: {lifetimeType: Permanent}": "{s 2h0m0s lax}",
		} {
			s := serve(t, kind+": sessionPersistence: {"+fields+"}")
			s.says(kind, "")
			s.is("&"+want, s.config.Pools[0].AffinityCookie)
		}
	}
}

func TestZeroRetriesMeanOneAttempt(t *testing.T) {
	s := serve(t, "HTTPRoute: retry: {attempts: 0, codes: [500]}")
	s.is("1", *s.Retry.Attempts)
}
