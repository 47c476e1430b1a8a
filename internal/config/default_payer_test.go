package config

import (
	"slices"
	"testing"
)

const (
	payerKeyRoute   = "routes:\n- {name: api, match: {path: /api}, respond: {body: ok}, auth: {require: [key]}}\n"
	payerOpenRoute  = "- {name: open, match: {path: /open}, respond: {body: ok}}\n"
	payerTokenRoute = "jwt: {secret: \"0123456789abcdef0123456789abcdef\"}\nroutes: [{name: api, respond: {body: ok}, auth: {require: [jwt]}}]\n"
	payerPrices     = "prices: [{name: calls, currency: EUR, price: 1}]\n"
)

func TestDefaultPayer(t *testing.T) {
	f := func(text string, want ...string) {
		t.Helper()
		if got := mustParse(t, text).Usage.By; !slices.Equal(got, want) {
			t.Errorf("usage.by is %v, want %v, in:\n%s", got, want, text)
		}
	}
	own := func(keys string) string { return "dimensions: [{name: customer, " + keys + "}]\n" }
	f(payerKeyRoute, "customer")
	f(payerKeyRoute+payerOpenRoute, "customer")
	f(payerKeyRoute + "usage: {by: []}")
	f(payerKeyRoute+"usage: {by: [key_id]}", "key_id")
	f(payerTokenRoute)
	f(payerTokenRoute+payerPrices, "customer")
	f("routes:\n" + payerOpenRoute + payerPrices)

	f(payerTokenRoute+payerPrices+own(`from: "jwt:org"`), "customer")
	f(payerKeyRoute+own(`from: "header:x-customer"`), "customer")
	f(payerKeyRoute+payerOpenRoute+"trusted_proxies: [10.0.0.1]\n"+own(`from: "header:x-customer", trusted: true`), "customer")
	for _, from := range []string{"header:x-customer", "query:c", "host", "path", "json:customer", "expr: path"} {
		f(payerKeyRoute + payerOpenRoute + own(`from: "`+from+`"`))
	}

	// With the default, these files would need further settings.
	f(payerKeyRoute + own(`from: "header:x-api-key"`))
	f(payerKeyRoute + own(`from: "header:x-customer", secret: true`) + `node: {data_dir: ""}`)
	f(payerKeyRoute+own(`from: "header:x-customer", secret: true`)+`usage: {hash_key: "0123456789abcdef"}`, "customer")
}

func TestDefaultPayerIgnoresGeneratedRoutes(t *testing.T) {
	const customers = "customers: [{name: acme}]\n"
	for text, want := range map[string]int{
		payerKeyRoute + payerPrices:              0,
		payerKeyRoute + customers:                1,
		"routes:\n" + payerOpenRoute + customers: 1,
	} {
		c := loadSource(t, Source{Name: "gw.yaml", Text: []byte(oneListener + text), GeneratedRoutes: true})
		if len(c.Usage.By) != want {
			t.Errorf("usage.by is %v, want %d dimensions, in:\n%s", c.Usage.By, want, text)
		}
	}
}

func TestDefaultPayerKeepsTheHash(t *testing.T) {
	if got, want := mustParse(t, payerKeyRoute).Hash(), mustParse(t, payerKeyRoute+"usage: {by: []}").Hash(); got != want {
		t.Errorf("the hash is %s, want %s as with the former default", got, want)
	}
}

func TestBillsUsage(t *testing.T) {
	for text, want := range map[string]bool{"": false, payerPrices: true, "usage: {by: [customer]}": true} {
		if got := mustParse(t, payerKeyRoute+text).BillsUsage(); got != want {
			t.Errorf("BillsUsage is %v with API keys and %q, want %v", got, text, want)
		}
	}
}
