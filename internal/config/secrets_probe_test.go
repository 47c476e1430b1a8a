package config

import "testing"

// A viewer chooses the path that explain shows. What is hidden of it must not tell how much of a secret was guessed right.
func TestHiderConfirmsNoPartOfASecret(t *testing.T) {
	c, err := Parse("test", []byte(`
listeners: [{name: web, address: "127.0.0.1:8000"}]
routes: [{name: api, redirect: {to: "https://hooks.test/${HOOK}"}}]
`), func(name string) (string, bool) { return "services/hooks/v1/sesame", name == "HOOK" })
	if err != nil {
		t.Fatal(err)
	}
	hide := c.Secrets().Hider(c)
	right, wrong := hide("GET /services/hooks/v1/sxx HTTP"), hide("GET /services/hooks/v1/xxx HTTP")
	if right != wrong || right != "GET /[redacted] HTTP" {
		t.Errorf("a right byte gives %q, and a wrong one %q", right, wrong)
	}
}
