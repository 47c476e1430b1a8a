package config

import (
	"strings"
	"testing"
)

const servicesFile = `
listeners: [{name: inner, address: ":8001"}, {name: auth, address: ":8002", decide: nginx}]
pools: [{name: api, demo: {}}]
trusted_proxies: [10.0.0.1]
route_settings: {plain: {priority: normal}}
routes:
  - {name: a, match: {path: /a}, pool: api}
  - {name: b, match: {path: /b}, pool: api, priority: normal}
  - {name: c, match: {path: /c}, pool: api, priority: {from: "header:x-priority"}}
  - {name: d, match: {path: /d}, pool: api, priority: {from: "header:x-priority", default: low}}
  - {name: e, match: {path: /e}, pool: api, use: [plain]}
`

func TestOnlyUnwrittenPrioritiesAreInherited(t *testing.T) {
	for setting, want := range map[string]string{
		"":                  "normal normal normal low normal",
		"service_calls: {}": "inherit normal inherit low normal",
	} {
		c, err := Parse("weir.yaml", []byte(servicesFile+setting), nil)
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, r := range c.Routes {
			got = append(got, r.Priority.Default)
		}
		if strings.Join(got, " ") != want {
			t.Errorf("with %q, the priorities are %v, want %s", setting, got, want)
		}
	}
}

func TestServiceCallsNeedProxyListeners(t *testing.T) {
	for name, want := range map[string]string{"iner": "inner", "auth": "only decides"} {
		_, err := Parse("weir.yaml", []byte(servicesFile+"service_calls: {listeners: ["+name+"]}"), nil)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("the listener %s: got %v, want an error with %q", name, err, want)
		}
	}
}
