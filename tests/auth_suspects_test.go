package tests

import (
	"strings"
	"testing"
	"time"
)

// TestWrongCredentialsAreTraced finds the address that sends wrong keys. Once addresses are secret, only its hash is shown.
func TestWrongCredentialsAreTraced(t *testing.T) {
	t.Parallel()
	config := authBase + `
auth: {failures: 1, failure_window: 24h}
trusted_proxies: [127.0.0.1/32]
routes: [{name: api, respond: {body: ok}, auth: {require: [key]}}]
`
	w := startWeir(t, config, map[string]string{"up": "127.0.0.1:1"})
	w.send(t, "GET", "/", "X-Api-Key: "+acmeKey, "X-Forwarded-For: 192.0.2.1").has("status 200")
	for range 5 {
		w.send(t, "GET", "/", "X-Api-Key: a-guess", "X-Forwarded-For: 203.0.113.7")
	}
	w.awaitStatus("203.0.113.7 is sending invalid credentials", true)
	w.ctl(t, "status --fail-on notice", 0, "203.0.113.7")
	keys := func(query string) string {
		_, body := w.admin("GET", "/api/v1/keys"+query, "")
		return body
	}
	for _, query := range []string{"", "?fleet=true&policy=auth.failures"} {
		seen{t, keys(query)}.has("203.0.113.7", "auth.failures", "wrong_credentials", `"24h"`).lacks("a-guess", "192.0.2.1")
	}

	w.writeConfig(config + "dimensions: [{name: address, from: client_ip, secret: true}]\n")
	eventually(t, 10*time.Second, "the address is hashed", func() bool { return strings.Contains(keys(""), `"#`) })
	seen{t, keys("")}.lacks("203.0.113.7")
}
