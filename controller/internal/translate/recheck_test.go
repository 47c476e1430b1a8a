package translate

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"sigs.k8s.io/controller-runtime/pkg/client"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"weir/internal/config"
	"weir/internal/config/bundle"
)

const invalidHost = `filters: [{type: RequestHeaderModifier, requestHeaderModifier: {set: [{name: Host, value: "a b"}]}}]`

func TestAKnownInvalidRuleCostsNoSecondValidation(t *testing.T) {
	invalid := badRoute("app", invalidHost)
	for name, objects := range map[string][]string{
		"the only rule":        {invalid},
		"beside a valid rule":  {strings.Replace(invalid, "rules: [", "rules: [{matches: [{path: {value: /a}}]}, ", 1)},
		"in the match":         {strings.Replace(badRoute("app", ""), "bad.example", strings.Repeat("a", 64), 1)},
		"with a valid setting": {invalid, badPolicy("p", "HTTPRoute", "use: [slow]")},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, append(objects, sharedGateway, goodTeam)...)
			first := c.settle()
			c.store(first)
			validations := 0
			c.input.Check = func(text []byte) config.Faults {
				if bytes.Contains(text, []byte("good.example.com")) {
					validations++
				}
				return Check(text)
			}
			c.expectNoChange(first)
			if validations != 1 {
				t.Errorf("the whole configuration is validated %d times, want once", validations)
			}
		})
	}
}

func TestAKnownInvalidRuleDoesNotHideItsPolicysError(t *testing.T) {
	for kind, spec := range map[string]string{
		"HTTPRoute": "limits: [{name: a, limit: 1, dimensions: [x]}]",
		"Service":   "connections: {max: 0}",
	} {
		c := newCluster(t, sharedGateway, badRoute("app", invalidHost), badPolicy("p", kind, spec))
		if view := c.viewOf("bad"); !strings.Contains(view, "Accepted=False Invalid") {
			t.Errorf("the Policy on the %s has no error:\n%s", kind, view)
		}
	}
}

func TestAValidRuleServesDespiteAnOldStatus(t *testing.T) {
	c := newCluster(t, sharedGateway, badRoute("app", invalidHost))
	c.store(c.settle())
	i := slices.IndexFunc(c.objects, func(o client.Object) bool { return o.GetObjectKind().GroupVersionKind().Kind == kindHTTPRoute })
	c.objects[i].(Route).Object.(*gatewayv1.HTTPRoute).Spec.Rules[0].Filters = nil

	valid := newCluster(t, sharedGateway, badRoute("app", ""))
	want := valid.filesOf(valid.settle().Fleets[0])[bundle.Main]
	got := c.filesOf(c.translate().Fleets[0])[bundle.Main]
	if diff := cmp.Diff(string(want), string(got)); diff != "" {
		t.Errorf("the old status changes the configuration (-want +got):\n%s", diff)
	}
}

// The bad team is the larger one with its invalid rule, and the smaller one without it.
func TestAKnownInvalidRuleDoesNotDecideWhoIsEvicted(t *testing.T) {
	filling := func(header string, percent int) string {
		var rules []string
		for i := range percent {
			var noise strings.Builder
			for range bundle.MaxPacked / 100 / 16 { // Each text has 16 random bytes.
				noise.WriteString(rand.Text())
			}
			rules = append(rules, fmt.Sprintf(`{backendRefs: [{name: app, port: 80}], matches: [{path: {value: /%s%d}}],
  filters: [{type: RequestHeaderModifier, requestHeaderModifier: {set: [{name: %[1]s, value: %[3]s}]}}]}, `, header, i, noise.String()))
		}
		return "rules: [" + strings.Join(rules, "")
	}
	bad := strings.Replace(badRoute("app", ""), "rules: [", filling("X", 45), 1)
	bad = strings.Replace(bad, "rules: [", filling("Host", 30), 1)
	good := strings.Replace(goodTeam, "rules: [", filling("X", 60), 1)
	c := newCluster(t, sharedGateway, bad, good)
	if view := c.viewOf("bad"); !strings.Contains(view, "configuration is full") {
		t.Errorf("the larger team is not evicted:\n%.3000s", view)
	}
}
