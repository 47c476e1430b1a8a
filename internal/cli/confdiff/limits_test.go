package confdiff

import (
	"strings"
	"testing"
)

func TestLimitsThatStopApplying(t *testing.T) {
	const before = `
cluster: {enabled: true, key: "${KEY}"}
dimensions: [{name: account, from: "form:username"}]
pools:
  - {name: models, endpoints: [{address: "127.0.0.1:1"}], connections: {max: 9, scope: cluster}}
  - {name: site, endpoints: [{address: "127.0.0.1:2"}]}
routes:
  - {name: other, match: {path: "/other/*"}, pool: models, api: gemini}
  #new
  - {name: models, match: {path: "/v1/*"}, pool: models, api: openai}
  - {name: site, pool: site}
shaping: [{name: slow, download: 1MiB, scope: cluster}]
policies:
  - {name: tokens, scope: cluster, limit: 9, cost: request.tokens.total}
  - {name: logins, dimensions: [account], limit: 5, scope: cluster}
`
	for _, tc := range []struct{ old, next, want string }{
		{", api: openai", "", "tokens no longer limits the route models, because tokens are counted only"},
		{"#new", "- {name: chat, match: {path: /v1/chat}, pool: models}", "through the route chat without the original policy tokens"},
		{"#new", "- {name: chat, match: {path: /v1/chat}, pool: models, api: openai}", ""},
		{"#new", "- {name: health, match: {path: /v1/health}, respond: {}}", ""},
		{"#new", "- {name: about, match: {path: /about}, pool: site}", ""},
		{"name: models, match", "name: renamed, match", ""},
		{"pool: site}", "pool: site, ignore_body: true}", "logins no longer limits the route site, because `ignore_body`"},
		{"#new", "- {name: up, match: {path: /up}, pool: site, ignore_body: true}", "through the route up without the original policy logins"},
		{"limit: 5, scope: cluster", "limit: 5, scope: local", "logins is no longer shared"},
		{"limit: 5, scope: cluster", "limit: 5", ""},
		{"name: tokens, scope: cluster", "name: renamed, scope: local", "tokens is no longer shared"},
		{"limit: 5, scope: cluster}", "limit: 5, scope: local}\n  - {name: new, routes: [other], dimensions: [account], limit: 5}", "no longer shared"},
		{"name: tokens,", "name: renamed,", ""},
		{"max: 9, scope: cluster", "max: 9, scope: local", "pool models is no longer shared"},
		{"1MiB, scope: cluster", "1MiB, scope: local", "slow is no longer shared"},
		{"limit: 5,", "limit: 5, action: tag,", "logins no longer limits requests"},
		{"limit: 5,", `limit: 5, when: 'host == "a"',`, "logins now limits only"},
		{"limit: 5,", "limit: 50,", ""},
	} {
		report := compare(t, text(before), text(strings.Replace(before, tc.old, tc.next, 1)), nil)
		if len(report.Exposures) != min(len(tc.want), 1) || !strings.Contains(report.Text(), tc.want) {
			t.Errorf("%s -> %s: want %q, got:\n%s", tc.old, tc.next, tc.want, report.Text())
		}
	}
}

func TestAcceptedExposureDoesNotCoverAWiderRoute(t *testing.T) {
	const before = `
pools: [{name: app, endpoints: [{address: "127.0.0.1:1"}]}]
routes:
  #new
  - {name: app, pool: app, allow: [10.0.0.0/8]}
`
	idOf := func(match string) string {
		after := strings.Replace(before, "#new", "- {name: open, pool: app, match: {"+match+"}}", 1)
		report := compare(t, text(before), text(after), nil)
		if len(report.Exposures) != 1 {
			t.Fatalf("%s: want one exposure, got:\n%s", match, report.Text())
		}
		return report.Exposures[0].ID
	}
	for narrow, wide := range map[string]string{
		`path: "~^/(health)$"`:          `path: "~^/(health|orders)$"`,
		`path: /orders, methods: [GET]`: `path: /orders`,
	} {
		accepted := idOf(narrow)
		if idOf(narrow) != accepted || idOf(wide) == accepted {
			t.Errorf("the ID %s must stand for %s, and not for %s", accepted, narrow, wide)
		}
	}
}
