package config

import (
	"strings"
	"testing"
)

func TestGuardsOfNeedsGuards(t *testing.T) {
	t.Chdir(t.TempDir())
	for keys, want := range map[string]string{
		"[nothing]": "unknown route",
		"[open]":    "has no auth, allow or deny",
		"[own]":     "can't be nested",
		"[keyed]":   "only adds a second guard",
		"":          "only the route's own access controls apply",
	} {
		_, err := folder{"main.yaml": doorBase + `routes:
  - {name: open, match: {path: /a}, pool: p}
  - {name: keyed, match: {path: /b}, pool: p, auth: {require: [key]}}
  - {name: own, pool: p, allow: [10.0.0.1], guards_of: ` + keys + "}\n"}.load(t)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", keys, err, want)
		}
	}
}
