package config

import (
	"fmt"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"
)

// fileWith returns a file that has only this pair in a section.
func fileWith(section, pair string) string {
	text := pair
	parts := strings.Split(section, ".")
	for i := len(parts) - 1; i >= 0 && section != "top"; i-- {
		text = "{" + text + "}"
		if list, _, _ := (&foreignKey{key: strings.Join(parts[:i+1], ".") + ".x"}).place(); strings.HasSuffix(list, parts[i]) {
			text = "[" + text + "]"
		}
		text = parts[i] + ": " + text
	}
	return text
}

func errorsWith(section, pair string) string {
	_, err := Parse("config.yaml", []byte(fileWith(section, pair)), func(string) (string, bool) { return "", false })
	return fmt.Sprint(err)
}

func TestForeignNamesAreRejectedWithOurKey(t *testing.T) {
	f := func(section, pair, want string) {
		t.Helper()
		if got := errorsWith(section, pair); !strings.Contains(got, want) {
			t.Errorf("%s in %s gives %q, want %q in it", pair, section, got, want)
		}
	}
	f("routes.match", "path_prefix: /api", "unknown key \"path_prefix\": use match.path in a route, as in `match: {path: /api/*}`")
	f("routes", "stripPrefix: /api", "use rewrite.strip_prefix in a route")
	f("routes", "pools: [{name: a, weight: 1}]", "use split in a route")
	f("routes", "pool: [a, b]", "expected a single value, but found a list; use split in a route")
	f("routes", "retries: 3", "use retry.attempts in a route")
	f("pools", "retries: 3", "use retry.attempts in a pool")
	f("pools", "health-check: {path: /}", "use health.active.path in a pool")
	f("pools", "circuit_breaker: {}", "use breaker.failure_threshold in a pool")
	f("pools", "max_concurrency: 8", "use connections.max in a pool")
	f("policies", "dry_run: true", "use mode in a policy, as in `mode: shadow`")
	f("listeners", "tls: {cert: a, key: b}", "use tls.certificates at the top level")
	f("tls", "cert: a", "and `tls: true` in the listener")

	// Elsewhere, the same names mean something else.
	f("routes.cors", "hosts: [a]", "valid keys are origins")
	f("routes.match", "path: [/a, /b]", "use `path: value`")
}

func TestForeignNameIsTheOnlyErrorOfItsEntry(t *testing.T) {
	got := errorsWith("pools", `name: api, servers: ["10.0.0.9:3000"]`)
	if n := strings.Count(got, "pools[0]"); n != 1 {
		t.Errorf("got %d errors about the pool, want 1: %s", n, got)
	}
}

func TestEveryForeignNameGetsAdviceThatDecodes(t *testing.T) {
	for _, row := range foreignKeys {
		list, _, _ := row.place()
		var root yaml.Node
		if err := yaml.Unmarshal([]byte(fileWith(list, row.example())), &root); err != nil {
			t.Fatalf("`%s` is not YAML: %v", row.example(), err)
		}
		file := NewForeignFile("config.yaml")
		file.Decode(root.Content[0], new(Config))
		for _, fault := range file.Messages() {
			if !strings.Contains(fault.Message, "is missing") { // The example has only one of the entry's keys.
				t.Errorf("`%s` in %s gives %v", row.example(), list, fault)
			}
		}
		for name := range strings.FieldsSeq(row.names) {
			isAdvised := false
			for section := range strings.FieldsSeq(row.sections) {
				isAdvised = isAdvised || strings.Contains(errorsWith(section, name+": [{a: b}]"), row.advice())
			}
			if !isAdvised {
				t.Errorf("%s never gets the advice %q", name, row.advice())
			}
		}
	}
}
