package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestShapingOverrideMistakes(t *testing.T) {
	const total = "total_download: 10MiB, "
	for rule, want := range map[string]string{
		total + "by: ip": "",
		total + "overrides: [{when: 'ip == \"10.0.0.1\"', weight: 4, guarantee: 10MiB}, {when: 'true', download: 1MiB, upload: 1KiB}]": "",
		"overrides: [{when: 'true', download: 1MiB}]": "",

		"overrides: [{when: 'true'}]": "no bandwidth limit",
		total + "download: 1MiB, burst: 16KiB, overrides: [{when: 'true', download: 0}]": "total_download rate",
		"total_upload: 100":        "too low",
		total + "guarantee: 11MiB": "greater than total_download",
		total + "burst: 1KiB":      "total_download rate",
		"download: 1MiB, overrides: [{when: 'true', weight: 2}]":                 "weight has no effect without a total",
		"download: 1MiB, overrides: [{when: 'true', guarantee: 1KiB}]":           "guarantee has no effect without a total",
		total + "overrides: [{when: 'true', guarantee: 11MiB}]":                  "greater than total_download",
		total + "overrides: [{when: 'true', download: 11MiB}]":                   "greater than total_download",
		total + "overrides: [{when: 'true', guarantee: 2MiB, download: 1MiB}]":   "greater than the per-flow download rate",
		total + "guarantee: 2MiB, overrides: [{when: 'true', download: 1MiB}]":   "less than the rule's guarantee",
		total + "overrides: [{when: 'true'}, {when: 'true'}]":                    "same condition",
		total + "overrides: [{when: 'true', name: a}, {when: 'false', name: a}]": "same name",
		total + "overrides: [{when: 'tier == 1'}]":                               "tier",
		total + "overrides: [" + strings.Repeat("{when: 'true'}, ", 33) + "]":    "the maximum is 32",
	} {
		_, err := Source{Text: []byte(oneListener + demoPool + "routes: [{name: all, pool: api}]\nshaping: [{name: files, " + rule + "}]")}.Load()
		if (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %q", rule, err, want)
		}
	}
}
