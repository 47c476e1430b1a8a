package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestPriceFaults(t *testing.T) {
	for terms, want := range map[string]string{
		`price: 0.10, when: 'ip in ["a"] || "b" != ip'`:                    "<nil>",
		`price: 1, when: 'ip.startsWith("10.")'`:                           "only a hash",
		`price: 1, when: 'host == "a"'`:                                    "add it to usage.by",
		`price: 1, when: 'request.path == "/"'`:                            "does not record individual requests",
		`price: 1, routes: [x]`:                                            "routes[0]",
		`price: 1, routes: [r, x]`:                                         "move it to former_routes",
		`price: 1, former_routes: [x]}, {name: q, currency: EUR, price: 2`: "<nil>",
		`price: 1, policy: a, former_policies: [a]`:                        "appears twice",
		`price: 1e-3`:                                  "plain decimal",
		`included: 5`:                                  "no amount",
		`tiers: [{up_to: 5, price: 1}]`:                "beyond the last tier",
		`tiers: [{price: 1}, {price: 2}]`:              "ascending order",
		`price: 1}, {name: q, currency: EUR, price: 2`: "never applies",

		`price: 1, overrides: [{from: "2026-12-15T09:30", price: 2}]`:                 "by the hour",
		`price: 1, overrides: [{from: 2026-11, price: 2}, {from: 2026-12, price: 3}]`: "always matches first",
		`price: 1, overrides: [{from: 2026-12, price: 3}, {from: 2026-11, price: 2}]`: "<nil>",
	} {
		_, err := Parse("f", []byte("listeners: [{name: w, address: ':8000'}]\n"+
			"usage: {by: [ip], hash: [ip]}\nroutes: [{name: r, usage: true}]\nprices: [{name: p, currency: EUR, "+terms+"}]"), noEnv)
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %s", terms, err, want)
		}
	}
}
