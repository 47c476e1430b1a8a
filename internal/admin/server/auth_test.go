package server

import (
	"strings"
	"testing"

	"weir/internal/config"
)

func TestTokens(t *testing.T) {
	f := newFixture(append([]config.Token{{Name: "empty", Role: "admin"}}, tokens...))
	for name, c := range map[string]struct {
		fields []string
		want   int
	}{
		"valid":                {[]string{tokenOf("viewer")}, 200},
		"scheme in lower case": {[]string{"Authorization: bearer viewer-secret"}, 200},
		"missing":              {nil, 401},
		"wrong":                {[]string{tokenOf("nobody")}, 401},
		"a prefix":             {[]string{"Authorization: Bearer viewer-secre"}, 401},
		"empty":                {[]string{"Authorization: Bearer "}, 401},
		"another scheme":       {[]string{"Authorization: Basic viewer-secret"}, 401},
		"no scheme":            {[]string{"Authorization: viewer-secret"}, 401},
		"two fields":           {[]string{tokenOf("viewer"), tokenOf("admin")}, 401},
	} {
		w := f.send("GET /api/v1/config", "", c.fields...)
		expect(t, name, w, c.want)
		challenge := w.Header().Get("WWW-Authenticate")
		saysInvalid := strings.Contains(challenge, "invalid_token")
		if c.want == 401 && (!strings.HasPrefix(challenge, "Bearer ") || saysInvalid != (c.fields != nil)) {
			t.Errorf("%s: the challenge is %q", name, challenge)
		}
	}
}

func TestRoles(t *testing.T) {
	roles := []string{"nobody", "metrics", "customers", "viewer", "checker", "admin"}
	for line, want := range map[string][6]int{
		"GET /livez":                 {200, 200, 200, 200, 200, 200},
		"GET /readyz":                {200, 200, 200, 200, 200, 200},
		"GET /whoami":                {401, 200, 200, 200, 200, 200},
		"GET /metrics":               {401, 200, 403, 200, 200, 200},
		"GET /api/v1/config":         {401, 403, 403, 200, 200, 200},
		"POST /api/v1/customers":     {401, 403, 201, 403, 403, 201},
		"POST /api/v1/config/reload": {401, 403, 403, 403, 403, 200},
	} {
		for i, role := range roles {
			f := newFixture(tokens)
			expect(t, line+" as "+role, f.send(line, "{}", tokenOf(role), asJSON), want[i])
			if want[i] >= 400 && f.writes > 0 {
				t.Errorf("%s as %s reached the handler", line, role)
			}
		}
	}
}

func TestWhoAmI(t *testing.T) {
	f := newFixture(tokens)
	for _, token := range tokens {
		got := f.send("GET /api/v1/whoami", "", tokenOf(token.Role)).Body.String()
		if !strings.Contains(got, `"name": "`+token.Name+`"`) || !strings.Contains(got, `"role": "`+token.Role+`"`) {
			t.Errorf("%s: %s", token.Name, got)
		}
	}
}

func TestReconfigureReplacesTheTokens(t *testing.T) {
	f := newFixture(tokens)
	f.Reconfigure(Options{Tokens: []config.Token{{Name: "next", Role: "admin", Token: "next-secret"}}})
	expect(t, "the old token", f.send("GET /whoami", "", tokenOf("admin")), 401)
	expect(t, "the new token", f.send("GET /whoami", "", tokenOf("next")), 200)
}

func TestLogNamesWritersAndNoToken(t *testing.T) {
	f := newFixture(tokens)
	f.send("GET /api/v1/config", "", tokenOf("checker"))
	f.send("POST /api/v1/customers", "{}", tokenOf("viewer"), asJSON)
	f.send("POST /api/v1/customers", "{}", tokenOf("admin"), asJSON)
	log := f.log.String()
	for part, want := range map[string]bool{
		`msg="admin change refused" who=viewer`: true,
		`msg="admin change" who=admin`:          true,
		"who=checker":                           false,
		"-secret":                               false,
	} {
		if strings.Contains(log, part) != want {
			t.Errorf("%q in the log must be %v:\n%s", part, want, log)
		}
	}
}
