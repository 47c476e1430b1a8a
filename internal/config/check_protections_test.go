package config

import (
	"encoding/json"
	"strings"
	"testing"
)

func TestProtectionThatWouldBeOff(t *testing.T) {
	pool := func(address, keys string) string {
		return "routes: [{name: a, pool: a}]\npools:\n- name: a\n  endpoints: [{address: '" + address + "'}]\n  " + keys + "\n"
	}
	refusesUntil(t, openRoute+"tls: {client_auth: {ca: testdata/pki/a.pem, @}}", "not asked for a certificate", "mode: require", "mode: none")
	refusesUntil(t, openRoute+"redis: {addresses: ['a:1'], ca: testdata/pki/a.pem, @}", "plaintext", "tls: true", "tls: false")
	refusesUntil(t, openRoute+"tls: {acme: {domains: [example.com], @}}", "no certificates are obtained", "enabled: false")
	refusesUntil(t, openRoute+"cluster: {join: ['127.0.0.1:7947'], @}", "joins no cluster", "enabled: true", "enabled: false")
	refusesUntil(t, openRoute+"cluster: {@}", "joins no cluster", "enabled: false")
	warnsNot(t, openRoute+"cluster: {name: shop, key: c2hhcmVkLWJ5LXRoZS1nYXRld2F5cy1vZi1hLXRlc3Q=}")

	refusesUntil(t, pool("a:1", "tls: {@}"), "plaintext", "enabled: true", "enabled: false")
	refusesUntil(t, pool("a:1", "tls:"), "plaintext")
	refusesUntil(t, pool("a:443", "@"), "port 443 is for HTTPS", "tls: {enabled: true}", "tls: {enabled: false}")
	warnsNot(t, pool("a:443", "protocol: h2c"))
	warnsNot(t, pool("a:4430", ""))
}

func TestEndpointThatIsTheAdminAddress(t *testing.T) {
	const tokens = "tokens: [{name: a, token: 0123456789abcdef}]"
	file := func(endpoint, admin string) string {
		return "routes: [{name: a, pool: a}]\npools: [{name: a, endpoints: [{address: '" + endpoint + "'}]}]\nadmin: {" + admin + "}"
	}
	for _, endpoint := range []string{"127.0.0.1:8080", "LocalHost:8080", "0.0.0.0:8080", "[::ffff:127.0.0.1]:8080"} {
		refusesUntil(t, file(endpoint, "insecure: false, @"), "would publish the admin API", `address: "127.0.0.1:9901"`)
		warnsNot(t, file(endpoint, tokens))
	}
	refusesUntil(t, file("localhost:81", "address: '[::1]:81'"), "would publish the admin API")
	for _, endpoint := range []string{"127.0.0.2:8080", "10.0.0.1:8080", "app:8080", "127.0.0.1:8081"} {
		warnsNot(t, file(endpoint, "address: '127.0.0.1:8080'"))
	}
}

func TestListenerThatBelievesItsClients(t *testing.T) {
	for name, file := range map[string]string{
		"rls": "listeners: [{name: l, address: ADDRESS, decide: rls, @}]\n" + rlsRules("{match: [a], policy: p}") + onePolicy,
		"service_calls": "listeners: [{name: web, address: ':2'}, {name: l, address: ADDRESS, @}]\n" +
			"service_calls: {listeners: [l]}\n" + openRoute,
	} {
		check := func(address, keys string, isRefused bool) {
			t.Helper()
			_, err := Parse("f", []byte(strings.NewReplacer("ADDRESS", address, "@", keys).Replace(file)), noEnv)
			if (err != nil) != isRefused || (isRefused && !strings.Contains(err.Error(), "any client that can connect")) {
				t.Errorf("%s at %s with %q: got %v", name, address, keys, err)
			}
		}
		check("':1'", "", true)
		check("'10.0.0.1:1'", "deny: [10.0.0.9]", true)
		check("'127.0.0.1:1'", "", false)
		check("':1'", "allow: [10.0.0.0/8]", false)
		check("':1'", `allow: [0.0.0.0/0, "::/0"]`, false)
	}
}

func TestForwardAuthMustSayWhoHandlesPreflights(t *testing.T) {
	const cors = `cors: {origins: ["https://a.test"]}`
	for _, c := range []struct {
		listener, route string
		isRefused       bool
	}{
		{route: "auth: {require: [key]}, " + cors, isRefused: true},
		{listener: "refuse_preflights: true, ", route: "auth: {require: [key]}, " + cors},
		{listener: "refuse_preflights: false, ", route: "auth: {require: [key]}, " + cors},
		{route: "auth: {require: [key], optional: true}, " + cors},
		{route: "auth: {require: [key]}"},
		{route: cors},
	} {
		text := strings.Replace(nginxListener, "decide:", c.listener+"decide:", 1) + "routes: [{name: r, " + c.route + "}]"
		_, err := Parse("f", []byte(text), noEnv)
		if (err != nil) != c.isRefused || (c.isRefused && !strings.Contains(err.Error(), "refuse_preflights: false")) {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}

func TestFallbackWithoutAStatus(t *testing.T) {
	file := func(status string) *Config {
		return mustParse(t, "pools: [{name: p, demo: {}}]\n"+
			"routes: [{name: a, pool: p, fallback: {on: [limited], respond: {body: later, "+status+"}}}]")
	}
	omitted, written := file(""), file("status: 200")
	if a, b := omitted.Routes[0].Fallback.Respond.Status, written.Routes[0].Fallback.Respond.Status; a != 0 || b != 200 {
		t.Errorf("the statuses are %d and %d, want 0 and 200", a, b)
	}
	if omitted.Hash() != written.Hash() {
		t.Error("the file's hash differs from that of the release in which the default was 200")
	}
	if shown, _ := json.Marshal(omitted.Values()); strings.Contains(string(shown), "fallback.respond.status") {
		t.Error("the effective configuration shows a status")
	}
}
