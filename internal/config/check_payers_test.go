package config

import "testing"

func TestCredentialAsPayer(t *testing.T) {
	const want = "caller looks like a credential"
	refusesUntil(t, openRoute+"dimensions: [{name: caller, from: 'header:x-api-key'}]\nusage: {by: [caller], @}", want, "hash: [caller]")
	refusesUntil(t, openRoute+"dimensions: [{name: caller, from: 'header:x-api-key', @}]\nusage: {by: [caller]}", want, "secret: false")
	for _, keys := range []string{"secret: true", "public: true"} {
		warnsNot(t, openRoute+"dimensions: [{name: caller, from: 'header:x-api-key', "+keys+"}]\nusage: {by: [caller]}")
	}
	warnsNot(t, openRoute+"dimensions: [{name: caller, from: 'header:x-api-key'}]\nusage: {by: [caller], enabled: false}")
}

func TestUsageRouteWhosePayerAClientCanChoose(t *testing.T) {
	const keyed = "auth: {require: [key]}"
	file := func(by, auth, dimensions string) string {
		return "trusted_proxies: [10.0.0.0/8]\nusage: {by: [" + by + "]}\ndimensions: [" + dimensions + "]\n" +
			"routes: [{name: mine, usage: true, " + auth + "}]\n"
	}
	for _, from := range []string{"header:x-tenant", "query:tenant", `expr: request.headers["x-tenant"]`} {
		tenant := "{name: tenant, from: '" + from + "', @}"
		refusesUntil(t, file("tenant", "", tenant), "can choose its own tenant", "trusted: true", "trusted: false")
		refusesUntil(t, file("tenant, method", keyed, tenant), "can choose its own tenant", "trusted: true", "trusted: false")
	}
	for _, other := range []string{"from: 'header:x-region', trusted: true, values: [eu, us], default: eu", "from: 'expr: request.method'"} {
		refusesUntil(t, file("tenant, other", "", "{name: tenant, from: 'header:x-tenant'}, {name: other, "+other+"}"), "its own tenant")
	}
	refusesUntil(t, file("host", "@", ""), "can choose its own host", `allow: [0.0.0.0/0, "::/0"]`)

	warnsNot(t, file("customer", keyed, ""))
	warnsNot(t, file("customer", keyed, "{name: customer, from: 'header:x-customer'}"))
	warnsNot(t, file("ip, tenant", "", "{name: tenant, from: 'header:x-tenant'}"))
	warnsNot(t, file("caller, tenant", "", "{name: caller, from: 'header:x-api-key', secret: true}, {name: tenant, from: 'query:t'}"))
}
