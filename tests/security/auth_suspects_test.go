package security

import (
	"strings"
	"testing"
	"time"

	"weir/tests/fixtures"
	"weir/tests/harness"
)

// TestWrongCredentialsAreTraced finds the address that sends wrong keys. Once addresses are secret, only its hash is shown.
func TestWrongCredentialsAreTraced(t *testing.T) {
	t.Parallel()
	config := authBase + `
auth: {failures: 1, failure_window: 24h}
trusted_proxies: [127.0.0.1/32]
routes: [{name: api, respond: {body: ok}, auth: {require: [key]}}]
`
	w := harness.Start(t, config, map[string]string{"up": "127.0.0.1:1"})
	w.Send(t, "GET", "/", "X-Api-Key: "+fixtures.AcmeKey, "X-Forwarded-For: 192.0.2.1").Has("status 200")
	for range 5 {
		w.Send(t, "GET", "/", "X-Api-Key: a-guess", "X-Forwarded-For: 203.0.113.7")
	}
	w.AwaitStatus("203.0.113.7 is sending invalid credentials", true)
	w.Ctl(t, "status --fail-on notice", 0, "203.0.113.7")
	keys := func(query string) string {
		_, body := w.Admin("GET", "/api/v1/keys"+query, "")
		return body
	}
	for _, query := range []string{"", "?fleet=true&policy=auth.failures"} {
		harness.Seen{T: t, Text: keys(query)}.Has("203.0.113.7", "auth.failures", "wrong_credentials", `"24h"`).Lacks("a-guess", "192.0.2.1")
	}

	w.WriteConfig(config + "dimensions: [{name: address, from: client_ip, secret: true}]\n")
	harness.Eventually(t, 10*time.Second, "the address is hashed", func() bool { return strings.Contains(keys(""), `"#`) })
	harness.Seen{T: t, Text: keys("")}.Lacks("203.0.113.7")
}
