package security

import (
	"os"
	"os/exec"
	"testing"

	"weir/tests/harness"
)

// TestExplainHidesVariablesFromViewers asks with both roles, by the API and by the command.
func TestExplainHidesVariablesFromViewers(t *testing.T) {
	t.Parallel()
	const admin, viewer = "admin-0123456789-abcdef", "viewer-0123456789-abcdef"
	w := harness.StartAs(t, `
node: {name: test, data_dir: ""}
admin: {address: "@admin", tokens: [{name: ops, role: admin, token: `+admin+`}, {name: eyes, token: `+viewer+`}]}
listeners: [{name: web, address: "@web"}]
pools: [{name: up, endpoints: [{address: "127.0.0.1:1"}]}]
routes: [{name: api, pool: up, rewrite: {host: "${INNER}", query: {set: [{name: code, value: "${CODE}"}]}}}]
`, nil, "env", "INNER=inner.test", "CODE=sesame", harness.Bin)
	ask := func(token string) harness.Seen {
		_, body := harness.Fetch(t, "POST", w.AdminURL("/api/v1/explain"), `{"url":"/"}`, "Authorization: Bearer "+token, asJSON)
		return harness.Seen{T: t, Text: body}
	}
	ask(admin).Has("inner.test")
	ask(viewer).Has("GET /?code=${CODE} (Host: ${INNER})").Lacks("inner.test", "sesame")

	cmd := exec.Command(harness.Bin, "explain", "--admin", w.AdminURL(""), "GET", "/")
	cmd.Env = append(os.Environ(), "WEIR_TOKEN="+viewer)
	out, err := cmd.CombinedOutput()
	harness.NoError(t, err)
	harness.Seen{T: t, Text: string(out)}.Has("${CODE}").Lacks("inner.test", "sesame")
}
