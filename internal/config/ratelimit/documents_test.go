package ratelimit

import (
	"fmt"
	"strings"
	"testing"

	"weir/internal/config"
)

const ratelimitManifest = `---
apiVersion: v1
kind: Service
metadata: {name: limits}
---
# Source: an empty template
---
apiVersion: v1
kind: ConfigMap
metadata: {name: limits}
binaryData: {more.yaml: ZG9tYWlu}
data:
  LOG_LEVEL: debug
  site.yaml: "domain: example.com\nport: 80"
  start.sh: "[ -f x ] && exec y"
  config.yaml: |
    domain: shop
    descriptors:
      - {key: user, rate_limit: {unit: minute, requests_per_unit: 10}}
`

func TestImportRatelimitFromManifests(t *testing.T) {
	const list = `{"apiVersion": "v1", "kind": "List", "items": [{"kind": "ConfigMap", "data": {"a": "domain: cards\ndescriptors: [{key: k}]"}}]}`
	const stream = "domain: one\ndescriptors: [{key: k}]\n---\ndomain: two\ndescriptors: [{key: k}]\n---\n"
	c, notes := importText(t, strings.ReplaceAll(ratelimitManifest, "\n", "\r\n"), list, stream)
	var domains []string
	for _, d := range c.RLS {
		domains = append(domains, d.Domain)
	}
	if got := strings.Join(domains, " "); got != "shop cards one two" || c.Policies[0].Limit.Units != 10 {
		t.Errorf("the domains are %s, and the policies %+v", got, c.Policies)
	}
	for _, want := range []string{`f:2:1: the object "Service limits"`, "binaryData", "LOG_LEVEL", "site.yaml", "start.sh", "f:4:1: this document"} {
		if !strings.Contains(notes.Error(), want) {
			t.Errorf("no %q in\n%v", want, notes)
		}
	}
}

func TestImportRatelimitNamesTheWrongFile(t *testing.T) {
	for text, want := range map[string]string{
		strings.Replace(ratelimitManifest, "minute", "eon", 1): "f (ConfigMap limits): config.yaml:3:",
		strings.Replace(ratelimitManifest, "10}}", "10}", 1):   "f (ConfigMap limits): config.yaml:",

		"":                                    "no ratelimit configuration found",
		"apiVersion: v1\nkind: Service":       "no ratelimit configuration found",
		"static_resources: {}":                "an Envoy configuration",
		"{{- if .Values.limits }}\ndomain: a": "render it first",
	} {
		if _, _, err := Import([]config.Source{{Name: "f", Text: []byte(text)}}, "local"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s\ngot %v, want %q", text, err, want)
		}
	}
}

func TestImportRatelimitReadsTheBooleansOfYAML11(t *testing.T) {
	for word, want := range map[string]bool{"True": true, "TRUE": true, "yes": true, "On": true, "False": false, "NO": false, "off": false} {
		const file = "domain: d\ndescriptors: [{key: k, value: %s, shadow_mode: %[1]s, rate_limit: {unit: hour, requests_per_unit: 1}}]"
		c, _ := importText(t, fmt.Sprintf(file, word))
		if mode, value := c.Policies[0].Mode, c.RLS[0].Rules[0].Match[0].Value; (mode == "shadow") != want || value != word {
			t.Errorf("%s gives the mode %s and the value %s", word, mode, value)
		}
	}
}
