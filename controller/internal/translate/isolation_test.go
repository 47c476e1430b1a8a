package translate

import (
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"weir/internal/config"
	"weir/internal/config/bundle"
	"weir/internal/config/lint"
)

const sharedGateway = weirClass + `
---
kind: ConfigMap
metadata: {namespace: edge, name: parameters}
data:
  config.yaml: |
    route_settings: {slow: {timeout: 5m}, fast: {timeout: 1s}, cached: {cache: {enabled: true}}}
---
kind: Gateway
metadata: {namespace: edge, name: public}
spec:
  gatewayClassName: weir
  infrastructure: {parametersRef: {group: "", kind: ConfigMap, name: parameters}}
  allowedListeners: {namespaces: {from: All}}
  listeners: [{name: http, port: 80, protocol: HTTP, allowedRoutes: {namespaces: {from: All}}}]
---
{kind: Service, metadata: {namespace: bad, name: app}, spec: {ports: [{port: 80}]}}`

const goodTeam = `{kind: Service, metadata: {namespace: good, name: app}, spec: {ports: [{port: 80}]}}
---
kind: HTTPRoute
metadata: {namespace: good, name: app}
spec:
  parentRefs: [{namespace: edge, name: public}]
  hostnames: [good.example.com]
  rules: [{backendRefs: [{name: app, port: 80}]}]
---
kind: Policy
metadata: {namespace: good, name: app}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: app}]
  body: 1MiB
  limits: [{name: all, limit: 5, window: 1m}]`

func badRoute(name, rule string) string {
	return fmt.Sprintf(`{kind: HTTPRoute, metadata: {namespace: bad, name: %s},
  spec: {parentRefs: [{namespace: edge, name: public}], hostnames: [bad.example.com], rules: [{backendRefs: [{name: app, port: 80}], %s}]}}`, name, rule)
}

func badPolicy(name, kind, spec string) string {
	return fmt.Sprintf(`{kind: Policy, metadata: {namespace: bad, name: %s}, spec: {targetRefs: [{kind: %s, name: app}], %s}}`, name, kind, spec)
}

func repeat(n int, document func(i int) string) string {
	documents := make([]string, n)
	for i := range documents {
		documents[i] = document(i)
	}
	return strings.Join(documents, "\n---\n")
}

// viewOf returns the lines of the configuration and the statuses that belong to a namespace. It also checks that the next pass
// would change neither.
func (c *cluster) viewOf(namespace string) string {
	result := c.settle()
	if len(result.Fleets) != 1 {
		c.t.Fatalf("the Gateway has no configuration:\n%s", c.describe(result, false))
	}
	var view strings.Builder
	for line := range strings.Lines(string(c.filesOf(result.Fleets[0])[bundle.Main])) {
		if strings.Contains(line, `"name":"`+namespace+"_") {
			view.WriteString(strings.TrimRight(line, ",\n") + "\n")
		}
	}
	for _, object := range result.Statuses {
		if object.GetNamespace() == namespace {
			view.WriteString(describeStatus(object))
		}
	}
	later := *c // Once they are stored, statuses are missing from the next view.
	later.objects = slices.Clone(c.objects)
	later.store(result)
	later.expectNoChange(result)
	return view.String()
}

// The bad team is the older one, so it wins every tie.
func TestABadObjectAffectsOnlyItsTeam(t *testing.T) {
	const status500 = `"respond":{"status":500,`
	route := badRoute("app", "")
	header := func(name, value string) string {
		return fmt.Sprintf(`filters: [{type: RequestHeaderModifier, requestHeaderModifier: {set: [{name: %s, value: %q}]}}]`, name, value)
	}
	noise := func() string {
		var text strings.Builder
		for range 2000 {
			text.WriteString(rand.Text())
		}
		return text.String()
	}
	limits := func(n int) string {
		items := repeat(n, func(i int) string { return fmt.Sprintf("{name: l%d, limit: 1}", i) })
		return "limits: [" + strings.ReplaceAll(items, "\n---\n", ",") + "]"
	}
	want := newCluster(t, sharedGateway, goodTeam).viewOf("good")
	if !strings.Contains(want, `"pool":"good_app_80"`) || strings.Contains(want, "False") {
		t.Fatalf("the good team is not served:\n%s", want)
	}

	for name, tc := range map[string]struct {
		objects []string
		want    []string
	}{
		"a Host header": {[]string{badRoute("app", header("Host", "a b"))}, []string{status500, "is not a valid host"}},
		"a line break":  {[]string{badRoute("app", header("X", "a\r\nB: c"))}, []string{status500, "control character"}},
		"a regular expression": {
			[]string{badRoute("app", `matches: [{path: {type: RegularExpression, value: "a)|(b"}}, {path: {value: /a}}]`)},
			[]string{status500, "not a valid regular expression"},
		},
		"a host name": {[]string{strings.Replace(route, "bad.example", strings.Repeat("a", 64), 1)}, []string{"1 to 63 bytes"}},
		"an unknown filter": {
			[]string{badRoute("app", `filters: [{type: ExternalAuth, externalAuth: {protocol: HTTP, backendRef: {name: app}}}]`)},
			[]string{status500, "ExternalAuth is not supported"},
		},
		"a field from the future": {[]string{badRoute("app", `requireLogin: true`)}, []string{status500, "spec.rules[0].requireLogin"}},
		"another team's Service": {
			[]string{strings.Replace(route, "{name: app, port", "{namespace: good, name: app, port", 1)}, []string{status500, "RefNotPermitted"},
		},
		"a dimension":             {[]string{route, badPolicy("p", "HTTPRoute", `limits: [{name: a, limit: 1, dimensions: [x]}]`)}, []string{status500, `"x"`}},
		"another team's limit":    {[]string{route, badPolicy("p", "HTTPRoute", `limits: [{name: a, parent: good_app_all}]`)}, []string{status500, "parent"}},
		"another team's counts":   {[]string{route, badPolicy("p", "HTTPRoute", `limits: [{name: a, limit: 1, former_names: [good_app_all]}]`)}, []string{status500}},
		"another team's routes":   {[]string{route, badPolicy("p", "HTTPRoute", `limits: [{name: a, limit: 1, routes: []}]`)}, []string{status500}},
		"a missing target":        {[]string{badPolicy("p", "HTTPRoute", `limits: [{name: a, limit: 1}]`)}, []string{"TargetNotFound"}},
		"unknown settings":        {[]string{route, badPolicy("p", "HTTPRoute", `use: [nothing]`)}, []string{status500, "which has: cached, fast, slow"}},
		"conflicting settings":    {[]string{route, badPolicy("p", "HTTPRoute", `use: [slow, fast]`)}, []string{status500, "conflicting values for timeout: use only one of slow, fast"}},
		"a file":                  {[]string{route, badPolicy("p", "HTTPRoute", `allow: ["file:/etc/hosts"]`)}, []string{status500, "is not an IP address"}},
		"a variable":              {[]string{route, badPolicy("p", "HTTPRoute", `timeout: "${POD_NAME:-5s}"`)}, []string{"is not a valid duration"}},
		"a list without a value":  {[]string{route, badPolicy("p", "HTTPRoute", `allow: null, body: 1`)}, []string{status500, "allow: is empty"}},
		"an empty section":        {[]string{route, badPolicy("p", "HTTPRoute", `stream: {}`)}, []string{"ignored: stream: is empty"}},
		"another team's settings": {[]string{route, badPolicy("p", "HTTPRoute", `use: [Policy_good_app]`)}, []string{status500}},
		"addresses that multiply": {
			[]string{
				badRoute("app", "matches: ["+strings.Repeat("{},", 1000)+"]"),
				repeat(5, func(i int) string {
					return badPolicy(fmt.Sprint("p", i), "HTTPRoute", "deny: ["+strings.Repeat("10.0.0.1,", 1000)+"]")
				}),
			},
			[]string{"configuration is full"},
		},
		"permits": {[]string{route, badPolicy("p", "Service", `connections: {max: 0}`)}, []string{status500, "connections.max"}},
		"too many limits on a rule": {
			[]string{route, repeat(3, func(i int) string { return badPolicy(fmt.Sprint("p", i), "HTTPRoute", limits(16)) })},
			[]string{status500, "more than 32"},
		},
		"too many limits on a Gateway": {
			[]string{route, repeat(76, func(i int) string { return badPolicy(fmt.Sprint("p", i), "HTTPRoute", limits(16)) })},
			[]string{status500, "can have 1200 limits"},
		},
		"overrides that multiply": {
			[]string{route, badPolicy("p", "HTTPRoute", fmt.Sprintf("limits: [{name: a, limit: 100, overrides: [%[1]s]}, {name: b, parent: a, overrides: [%[2]s]}]",
				strings.Repeat(`{when: "true", limit: 10},`, 40), strings.Repeat(`{when: "true", limit: 10%},`, 40)))},
			[]string{status500, "can have 1200 limits"},
		},
		"more errors than weir reports at once": {
			[]string{repeat(1100, func(i int) string { return badRoute(fmt.Sprint("r", i), header("Host", "a b")) })}, []string{status500},
		},
		"a full Secret": {
			[]string{repeat(40, func(i int) string { return badRoute(fmt.Sprint("r", i), header("X", noise())) })},
			[]string{`"name":"bad_r0_Rule0"`, "configuration is full"},
		},
		"the pods' own port": {
			[]string{`{kind: ListenerSet, metadata: {namespace: bad, name: set},
  spec: {parentRef: {namespace: edge, name: public}, listeners: [{name: a, port: 19001, protocol: HTTP}, {name: b, port: 80, protocol: HTTPS}]}}`},
			[]string{"PortUnavailable", "ProtocolConflict"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			documents := []string{sharedGateway, strings.Join(tc.objects, "\n---\n"), goodTeam}
			if diff := cmp.Diff(want, newCluster(t, documents...).viewOf("good")); diff != "" {
				t.Errorf("the good team is affected:\n%s", diff)
			}
			view := newCluster(t, documents...).viewOf("bad")
			for _, text := range tc.want {
				if !strings.Contains(view, text) {
					t.Errorf("the bad team does not see %s:\n%.3000s", text, view)
				}
			}
		})
	}
}

// The owner's setting lets any issuer grant a scope, which weir rejects only on a route that uses it.
func TestAnUnsafeSettingAffectsOnlyTheTeamThatUsesIt(t *testing.T) {
	gateway := strings.Replace(sharedGateway, "    route_settings: {", `    auth:
      issuers:
        - {name: a, issuer: "https://a.test", audience: api}
        - {name: b, issuer: "https://b.test", audience: api, prefix: b/}
    route_settings: {scoped: {auth: {require: [jwt], scopes: [admin]}}, `, 1)
	want := newCluster(t, gateway, goodTeam).viewOf("good")
	c := newCluster(t, gateway, badRoute("app", ""), badPolicy("p", "HTTPRoute", "use: [scoped]"), goodTeam)
	if diff := cmp.Diff(want, c.viewOf("good")); diff != "" {
		t.Errorf("the good team's view has changed:\n%s", diff)
	}
	if got := c.viewOf("bad"); !strings.Contains(got, `"respond":{"status":500,`) || !strings.Contains(got, "any issuer") {
		t.Errorf("the bad team's route doesn't fail with the reason:\n%s", got)
	}
}

func TestTeamsTextIsNotExpanded(t *testing.T) {
	for _, text := range []string{"${HOME}", "$${HOME}", "$$${HOME:-x}", "${ip}", "file:/etc/passwd", `\u0024{HOME}`, "a$"} {
		rule := fmt.Sprintf(`matches: [{headers: [{name: X, value: %[1]q}], queryParams: [{name: q, value: %[1]q}]}]`, text)
		policy := badPolicy("p", "HTTPRoute", fmt.Sprintf(`limits: [{name: a, limit: 1, when: %q}]`, fmt.Sprintf("request.host == r'%s'", text)))
		c := newCluster(t, sharedGateway, badRoute("app", rule), policy)
		result := c.settle()

		// The pod's own settings name files that this machine lacks.
		file := "{" + podSettings.ReplaceAllString(string(c.filesOf(result.Fleets[0])[bundle.Main]), "") + "}"
		loaded, err := config.Parse("config.yaml", []byte(file), func(string) (string, bool) { return "expanded", true })
		c.must(err)
		match := loaded.Routes[0].Match
		got := []string{match.Headers[0].Value, match.Query[0].Value, loaded.Policies[0].When}
		if diff := cmp.Diff([]string{text, text, "request.host == r'" + text + "'"}, got); diff != "" {
			t.Error(diff)
		}
	}
}

func TestGeneratedConfigurationHasNoWarnings(t *testing.T) {
	key := filepath.Join(t.TempDir(), "key")
	policy := badPolicy("p", "HTTPRoute", "limits: [{name: a, limit: 1}]")
	c := newCluster(t, sharedGateway, goodTeam, badRoute("app", "matches: [{path: {value: /app}}]"), policy)
	c.must(os.WriteFile(key, []byte("c2hhcmVkLWJ5LXRoZS1nYXRld2F5cy1vZi1hLXRlc3Q="), 0o600))
	file := regexp.MustCompile(`file:/[^"]*`).ReplaceAll(c.filesOf(c.settle().Fleets[0])[bundle.Main], []byte("file:"+key))
	loaded, err := config.Parse("config.yaml", file, func(string) (string, bool) { return "10.0.0.1", true })
	c.must(err)
	loaded.HasGeneratedRoutes = true
	if warnings := lint.Warnings(loaded, epoch); len(warnings) > 0 || len(loaded.Policies) == 0 {
		t.Errorf("with %d policies, the warnings are:\n%v", len(loaded.Policies), warnings)
	}
}

func TestProgrammedFollowsThePods(t *testing.T) {
	c := newCluster(t, sharedGateway, goodTeam)
	expect := func(result *Result, want string) {
		t.Helper()
		for _, object := range result.Statuses {
			if g, ok := object.(*gatewayv1.Gateway); ok {
				condition := meta.FindStatusCondition(g.Status.Conditions, programmed)
				isListenerProgrammed := meta.IsStatusConditionTrue(g.Status.Listeners[0].Conditions, programmed)
				if condition.Reason != want || isListenerProgrammed != (condition.Status == metav1.ConditionTrue) {
					t.Errorf("want the reason %s:\n%s", want, describeStatus(g))
				}
				return
			}
		}
		t.Error("the Gateway has no status")
	}
	expect(c.translate(), "AddressNotAssigned")
	settled := c.settle()
	expect(settled, "Programmed")

	fleet := settled.Fleets[0]
	for report, want := range map[bundle.Report]string{
		{}:               "Pending",
		{Applied: "old"}: "Pending",
		{Applied: "old", Rejected: fleet.Revision}: "Invalid",
		{Applied: fleet.Revision, Rejected: "old"}: "Programmed",
	} {
		c.input.Reports[fleet.Pods[0].UID] = report
		expect(c.translate(), want)
	}

	c.input.Reports[fleet.Pods[0].UID] = bundle.Report{Applied: fleet.Revision}
	c.input.Failures = map[Place]string{{fleet.Gateway, "edge"}: "the quota is used up"}
	expect(c.translate(), "NoResources")
	c.input.Failures = map[Place]string{{fleet.Gateway, "good"}: "the quota is used up"}
	expect(c.translate(), "Programmed")
	if text := c.describe(c.translate(), false); !strings.Contains(text, "ResolvedRefs=False BackendNotFound: the quota is used up") {
		t.Errorf("the route does not report its namespace's failure:\n%s", text)
	}
	c.input.Failures = nil
	fleet.Pods[0].DeletionTimestamp = new(metav1.NewTime(epoch))
	expect(c.translate(), "Pending")
}

func BenchmarkThousandRoutes(b *testing.B) {
	c := newCluster(b, sharedGateway, repeat(1000, func(i int) string {
		return badRoute(fmt.Sprint("r", i), fmt.Sprintf("matches: [{path: {value: /%d}}]", i))
	}))
	c.store(c.settle())
	for b.Loop() {
		c.translate()
	}
}
