package lint

import (
	"strings"
	"testing"
	"time"
)

func TestWarningOfAValueThatIsNotListed(t *testing.T) {
	const text = `
routes: [{name: all, respond: {}}]
dimensions: [{name: tool, from: "json:name", default: other, values: [search, @]}]
`
	warnsUntil(t, text+`policies: [{name: tools, limit: 9, overrides: [{when: 'tool in ["other", "deploy"]', limit: 2}]}]`,
		`compares tool with "deploy"`, "deploy")
}

func TestWarningOfACostBesideTheBilledUnits(t *testing.T) {
	const text = `
routes: [{name: a, match: {path: /a}, respond: {}}, {name: b, respond: {}}]
usage: {units: a}
policies: [{name: a, limit: 9, settle: "2", routes: [a, @]}, {name: b, limit: 9, settle: "2", routes: [b]}]
prices: [{name: tokens, currency: EUR, price: 1}]
`
	if got := Warnings(mustParse(t, strings.Replace(text, "@", "", 1)), time.Now()); !strings.Contains(got.Error(), "billed as 0 units") {
		t.Errorf("the warnings are %v", got)
	}
	warnsNot(t, strings.Replace(text, "@", "b", 1))
}

func TestWarningOfAValueThatIsNotNormalized(t *testing.T) {
	const text = `
routes: [{name: all, respond: {}}]
dimensions: [{name: user, from: "form:user", normalize: true}]
policies: [{name: logins, limit: 9, overrides: [{when: 'user == "Admin"', limit: 2}]}]
`
	if got := Warnings(mustParse(t, text), time.Now()); !strings.Contains(got.Error(), "a value that is not normalized") {
		t.Errorf("the warnings are %v", got)
	}
	warnsNot(t, strings.Replace(text, "Admin", "admin", 1))
}

func TestConditionThatNamesNoRouteOrPlan(t *testing.T) {
	t.Chdir(t.TempDir())
	for policy, want := range map[string]string{
		`when: 'route == "a" && plan in ["free", ""]'`:   "",
		`when: 'route == "old"'`:                         `compares route with "old", but there is no such route`,
		`overrides: [{when: 'plan != "old"', limit: 1}]`: `compares plan with "old", but there is no such plan`,
	} {
		c := folder{"main.yaml": doorMain + "plans: [{name: free}]", "teams/a.yaml": routeA + "policies: [{name: few, limit: 5, " + policy + "}]"}.mustLoad(t)
		if got := c.CollectWarnings(linter{c}.warnOfUnknownNames); !strings.Contains(got.Error(), want) || len(got) != min(len(want), 1) {
			t.Errorf("%s: got %v", policy, got)
		}
	}
}
