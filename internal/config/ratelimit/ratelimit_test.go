package ratelimit

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"weir/internal/config"
	"weir/internal/config/lint"
)

func importText(t *testing.T, texts ...string) (*config.Config, config.Faults) {
	t.Helper()
	var files []config.Source
	for _, text := range texts {
		files = append(files, config.Source{Name: "f", Text: []byte(text)})
	}
	text, notes, err := Import(files, "cluster")
	if err != nil {
		t.Fatal(err)
	}
	c, err := config.Parse("imported", text, func(string) (string, bool) { return "", false })
	if err != nil {
		t.Fatal(err)
	}
	if warnings := lint.Warnings(c, time.Time{}); len(warnings) > 0 {
		t.Errorf("warnings: %v", warnings)
	}
	return c, notes
}

// Values stay the text that they are, and each gets a policy of its own. There are more than one request may be charged for.
func TestImportRatelimitKeepsValues(t *testing.T) {
	values := []string{"${HOME}", "$${x}", "a b", "a/b", "a.b", "a-b", "null", "true", "200", "1e3", "é\"'\n#", "{x: y}", strings.Repeat("x", 300)}
	const maxAlways = 32
	for i := range maxAlways {
		values = append(values, fmt.Sprint("v", i))
	}
	file := "\ufeffdomain: rls\r\ndescriptors:\r\n"
	for _, v := range values {
		file += fmt.Sprintf("- {key: k, value: %q, rate_limit: {unit: MINUTE, requests_per_unit: 5}}\r\n", v)
	}
	c, _ := importText(t, file, "domain: rls\ndescriptors: [{key: status, value: 200}]")
	for i, v := range append(values, "200") {
		if got := c.RLS[0].Rules[i].Match[0].Value; got != v {
			t.Errorf("%q became %q", v, got)
		}
	}
	if p := &c.Policies[0]; p.Window.Every != time.Minute || p.Limit.Units != 5 || p.CountsRequestLimits() {
		t.Errorf("got %+v", p)
	}
}

func TestImportRatelimitSaysWhatIsLeftOut(t *testing.T) {
	_, notes := importText(t, `domain: d
descriptors:
  - {key: a, detailed_metric: true}
  - {key: b, quota_mode: true, metadata: {x: [1]}, rate_limit: {unit: week, requests_per_unit: 1, replaces: [{name: gone}]}}
`)
	for _, want := range []string{"f:3:5: descriptors[0]: per-value metrics", "quota_mode is imported as", "`metadata` was skipped", "`replaces` entry \"gone\""} {
		if !strings.Contains(notes.Error(), want) {
			t.Errorf("no %q in\n%v", want, notes)
		}
	}
}

func TestImportRatelimitFaults(t *testing.T) {
	for text, want := range map[string]string{
		"descriptors: []":                    "is missing; set `domain",
		"- a":                                "not a ratelimit configuration",
		"apiVersion: v1\nkind: ConfigMap":    "or ConfigMap entry",
		"domain: d\ndescriptors: [{kye: a}]": "f:2:16",

		"domain: d\ndescriptors: [{key: a}, {key: a}]":                "twice",
		"domain: d\ndescriptors: [{key: a, rate_limit: {unit: eon}}]": `"eon" is not a valid unit`,
	} {
		if _, _, err := Import([]config.Source{{Name: "f", Text: []byte(text)}}, "local"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s\ngot %v, want %q", text, err, want)
		}
	}
}
