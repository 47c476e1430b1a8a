package request

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"testing"

	"weir/gateway/request/jwt"
	"weir/internal/match/expr"
)

const claimsSecret = "0123456789abcdef0123456789abcdef"

// guardedRequest returns a GET on the route a, with a token that has these claims, under one limit.
func guardedRequest(t *testing.T, claims string, l Limit, when string, dims ...string) *Request {
	t.Helper()
	s := newRules(t, `
jwt: {secret: `+claimsSecret+`}
dimensions:
  - {name: org, from: "jwt:org"}
  - {name: team, from: "jwt:team"}
  - {name: org_or_other, from: "jwt:org", default: other}
  - {name: copy, from: "expr: org"}
  - {name: marked, from: 'expr: org + "!"'}
`)
	var err error
	if s.Tokens, err = jwt.New(jwt.Options{Secret: claimsSecret}); err != nil {
		t.Fatal(err)
	}
	if when != "" {
		if l.When, err = s.Env.Compile(when, expr.Bool); err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range dims {
		l.Dims = append(l.Dims, s.Index(name))
	}
	s.GuardClaims(l)

	encode := base64.RawURLEncoding.EncodeToString
	signed := encode([]byte(`{"alg":"HS256"}`)) + "." + encode([]byte(`{"exp":9999999999,`+claims+`}`))
	mac := hmac.New(sha256.New, []byte(claimsSecret))
	mac.Write([]byte(signed))
	r := get(s, "/", "Authorization: Bearer "+signed+"."+encode(mac.Sum(nil))+"\r\n")
	r.Route = "a"
	return r
}

func TestTokenIsRefusedOnlyIfItsListSkipsALimit(t *testing.T) {
	const two, object, both = `"org":["a","b"]`, `"org":{"a":{}}`, `"org":["a","b"],"team":["x","y"]`
	const refused, passes = true, false
	f := func(want bool, claims, when string, dims ...string) {
		t.Helper()
		r := guardedRequest(t, claims, Limit{}, when, dims...)
		if v := r.Authenticate(); v.Refuses() != want {
			t.Errorf("%s at a limit by %v when %q: %+v", claims, dims, when, v)
		}
		if got, _ := r.Dimension(r.Rules.Index("marked")); got != "!" {
			t.Errorf("%s at a limit by %v when %q: a trial has left the value %q", claims, dims, when, got)
		}
	}
	f(refused, two, "", "org")
	f(refused, object, "", "org")
	f(refused, two, "", "copy")
	f(refused, both, "", "org", "team")
	f(passes, two, "", "org", "team")
	f(passes, two, "", "org_or_other")
	f(passes, two, "", "marked")
	f(refused, two, `request.method == "GET"`, "org")
	f(passes, two, `request.method == "POST"`, "org")
	f(passes, object, `request.method == "POST"`, "org")
	f(refused, two, `org == "b"`, "host")
	f(refused, two, `marked == "b!"`, "host")
	f(refused, object, `org == "a"`, "host")
	f(refused, both, `org == "b" && team.startsWith("y")`, "host")
	f(passes, two, `org == "c"`, "host")
	f(passes, two, `marked.startsWith("c")`, "host")
	f(passes, two, `org != "a"`, "host")
	f(passes, two, `org == "b" && request.method == "POST"`, "host")
}

func TestClaimsAreGuardedOnlyOnTheRoutesOfTheLimit(t *testing.T) {
	f := func(l Limit, want bool) {
		t.Helper()
		if v := guardedRequest(t, `"org":["a","b"]`, l, "", "org").Authenticate(); v.Refuses() != want {
			t.Errorf("%+v: %+v", l, v)
		}
	}
	f(Limit{Routes: []string{"b", "a"}, Except: []string{"a"}}, true)
	f(Limit{Routes: []string{"b"}}, false)
	f(Limit{Except: []string{"a"}}, false)
}

func TestListThatSkipsNoLimitAllocatesNothing(t *testing.T) {
	r := guardedRequest(t, `"org":["a","b"]`, Limit{}, "", "org", "team")
	if n := testing.AllocsPerRun(10, func() { r.Authenticate() }); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

func TestListMustNotSelectShadowMode(t *testing.T) {
	for claims, want := range map[string]bool{`"org":["a","b"]`: true, `"org":["b","c"]`: false, `"org":[1,2]`: true, `"org":"b"`: false} {
		r := guardedRequest(t, claims, Limit{}, "")
		enforced, err := r.Rules.Env.Compile(`org == "a"`, expr.Bool)
		if err != nil {
			t.Fatal(err)
		}
		isInShadow := func(r *Request) bool {
			isEnforced, _ := enforced.Bool(r)
			return !isEnforced
		}
		r.Rules.GuardClaims(Limit{Modes: []*expr.Program{enforced}, IsInShadow: isInShadow})
		if got := r.Authenticate().Refuses(); got != want {
			t.Errorf("a token with %s is refused: got %v, want %v", claims, got, want)
		}
	}
}
