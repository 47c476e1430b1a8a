package config

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestUnusedSharedSettingsAreNoErrors(t *testing.T) {
	t.Chdir(t.TempDir())
	for setting, route := range map[string]string{
		"compress: {enabled: true}":       "redirect: {to: /new}",
		"cache: {enabled: true}":          "respond: {}",
		"cache: {enabled: true, ttl: 1m}": "pool: p, match: {methods: [POST]}",
		"request: {json: {remove: [a]}}":  "respond: {}",
		"response: {json: {remove: [a]}}": "redirect: {to: /new}",
		"api: openai":                     "redirect: {to: /new}",
		"sticky: ip":                      "pool: p",
		"rewrite: {forward_prefix: true}": "pool: p",
	} {
		const routes = "routes: [{name: a, match: {path: /a}, pool: p}, {name: b, %s, %s}]\n"
		shared := doorBase + fmt.Sprintf("route_settings: {all: {%s}}\n"+routes, setting, route, "use: all")
		if warnings := (folder{"main.yaml": shared}).mustLoad(t).Warnings(time.Now()); len(warnings) > 0 {
			t.Errorf("%s: %v", setting, warnings)
		}
		if _, err := (folder{"main.yaml": strings.Replace(shared, "use: all", "use: all, "+setting, 1)}).load(t); err == nil {
			t.Errorf("%s is accepted as the route's own key", setting)
		}
	}
}
