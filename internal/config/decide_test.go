package config

import (
	"strings"
	"testing"
)

const (
	rlsListener   = "listeners: [{name: l, address: \"127.0.0.1:8081\", decide: rls}]\n"
	nginxListener = "listeners: [{name: l, address: \"127.0.0.1:8081\", decide: nginx}]\ntrusted_proxies: [127.0.0.1/32]\n"
	onePolicy     = "policies: [{name: p, dimensions: [descriptor], limit: 1}]\n"
)

func rlsRules(rules string) string { return "rls: [{domain: d, rules: [" + rules + "]}]\n" }

func TestDecidingFaults(t *testing.T) {
	for text, want := range map[string]string{
		`listeners: [{name: l, address: ":1", decide: caddy}]`:                                  "only trusted proxies can call",
		`listeners: [{name: l, address: ":1", decide: check}]`:                                  "role: checker",
		`listeners: [{name: l, address: ":1", decide: rls}]`:                                    "no `rls` rules are defined",
		"listeners: [{name: l, address: \":1\"}]\nroutes: [{name: r}]":                          "the route has no destination",
		rlsListener + rlsRules("{match: [a], policy: q}") + onePolicy:                           `unknown policy "q"`,
		rlsListener + rlsRules("{match: [a]}, {match: [{key: a}]}"):                             "matches the same descriptor entries",
		rlsListener + rlsRules("{match: [a], after_response: true}"):                            "`after_response` requires a policy",
		rlsListener + rlsRules("{match: []}"):                                                   "match",
		rlsListener + rlsRules("{match: [a], replaces: [b]}"):                                   "no rule in this domain is named",
		rlsListener + rlsRules("{match: [a], policy: p, unlimited: true}") + onePolicy:          "not both",
		rlsListener + rlsRules("{match: [a]}") + "dimensions: [{name: descriptor, from: host}]": "reserved for Envoy's rate limit service",

		rlsListener + rlsRules("{match: [a], policy: p}") + "policies: [{name: p, dimensions: [ip], limit: 1}]": "would never apply",
		"listeners: [{name: l, address: \":1\", decide: check}]\n" +
			"admin: {tokens: [{name: a, token: abcdefghijklmnopqrst, role: checker}]}": "in plaintext",
	} {
		if _, err := Parse("f", []byte(text), noEnv); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s\ngot %v, want %q", text, err, want)
		}
	}
}

func TestDescriptorWithACredentialIsSecret(t *testing.T) {
	for key, want := range map[string]bool{"api_key": true, "generic_key": false, "user": false} {
		c, err := Parse("f", []byte(rlsListener+rlsRules("{match: ["+key+"]}")), noEnv)
		if err != nil {
			t.Fatal(err)
		}
		if got := c.Secrets().Dimension(DescriptorDimension); got != want {
			t.Errorf("%s: secret is %v", key, got)
		}
	}
}
