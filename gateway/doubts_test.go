package gateway

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"weir/gateway/policy"
	"weir/gateway/request/blocklist"
)

// site is a gateway before an endpoint that echoes the body and the header X-Tag.
type site struct {
	*Gateway
	t *testing.T
}

func newSite(t *testing.T, yaml string) site {
	address := endpoint(t, "http1", func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		w.Header().Set("X-Tags", strings.Join(append(r.Header["X-Tag"], r.Header["X_tag"]...), ","))
		w.Write(body)
	})
	if !strings.Contains(yaml, "\nroutes:") {
		yaml += "\nroutes: [{name: price, match: {path: /price}, pool: app}, {name: rest, pool: app}]"
	}
	return site{newGateway(t, yaml+"\npools: [{name: app, endpoints: [{address: '"+address+"'}]}]\n"), t}
}

func (s site) get(status int, target string, fields ...string) *trip {
	s.t.Helper()
	c := newTrip("GET", target, fields...).run(s.Gateway)
	if c.status != status {
		s.t.Errorf("%s %v: got %d %s, want %d", target, fields, c.status, c.body, status)
	}
	return c
}

// post also checks that the endpoint gets the body unchanged.
func (s site) post(status int, target, contentType, body string, fields ...string) {
	s.t.Helper()
	if contentType != "" {
		fields = append(fields, "Content-Type: "+contentType)
	}
	c := newTrip("POST", target, append(fields, fmt.Sprint("Content-Length: ", len(body)))...)
	c.text += body
	if c.run(s.Gateway); c.status != status || status == 200 && c.body != body {
		s.t.Errorf("%s, %s, %.99q: got %d %.300s, want %d", target, contentType, body, c.status, c.body, status)
	}
}

func (s site) block(dimension, value string) {
	s.Blocks.Set([]*blocklist.Block{must(blocklist.New(s.Snapshot().Rules, dimension, value))})
}

const (
	jsonType   = "application/json"
	formType   = "application/x-www-form-urlencoded"
	uploadType = "application/octet-stream"

	doubtfulDimensions = `
dimensions:
  - {name: id, from: "query:id"}
  - {name: sid, from: "cookie:sid"}
  - {name: tag, from: "header:x-tag"}
  - {name: short, from: 'expr: id + "!"'}
  - {name: email, from: "json:email"}
  - {name: kind, from: "json:kind"}
`
)

// TestOnlyApplyingLimitsRefuseAmbiguity gives each reader a limit that covers /price and not /other.
func TestOnlyApplyingLimitsRefuseAmbiguity(t *testing.T) {
	policies := map[string]string{
		"route":             `{name: p, limit: 99, routes: [price], dimensions: [NAME]}`,
		"condition":         `{name: p, limit: 99, when: 'request.path == "/price"', dimensions: [NAME]}`,
		"prefix":            `{name: p, limit: 99, when: 'path.startsWith("/price")', dimensions: [NAME]}`,
		"mixed condition":   `{name: p, limit: 99, when: 'NAME == "2" && request.path == "/price"'}`,
		"cost":              `{name: p, limit: 99, routes: [price], cost: 'size(NAME)'}`,
		"override":          `{name: p, limit: 99, overrides: [{when: 'request.path == "/price" && NAME == "2"', limit: 50}]}`,
		"parent":            `{name: p, limit: 99, routes: [price], dimensions: [NAME]}, {name: c, parent: p, dimensions: [ip], limit: 50}`,
		"share of a parent": `{name: p, mode: "off", limit: 99, overrides: [{when: 'NAME == "2"', limit: 50}]}, {name: c, parent: p, mode: enforce, routes: [price], limit: 50%}`,
		"shadow child": `{name: p, limit: 99, when: 'request.path == "/none"'}, ` +
			`{name: c, parent: p, mode: shadow, when: 'request.path == "/price"', dimensions: [NAME], limit: 50}`,
	}
	for name, limit := range policies {
		t.Run(name, func(t *testing.T) {
			by := func(dimension string) site {
				return newSite(t, doubtfulDimensions+"policies: ["+strings.ReplaceAll(limit, "NAME", dimension)+"]")
			}
			for _, dimension := range []string{"id", "short"} {
				s := by(dimension)
				s.get(400, "/price?id=1&id=2")
				s.get(200, "/price?id=1", "Cookie: sid=1; sid=2")
				s.get(200, "/other?id=1&id=2")
			}

			s := by("sid")
			s.get(400, "/price", "Cookie: sid=1; sid=2")
			s.get(200, "/other", "Cookie: sid=1; sid=2")

			s = by("tag")
			for path, want := range map[string]string{"/price": "1", "/other": "1,2,3"} {
				if got := s.get(200, path, "X-Tag: 1", "X-Tag: 2", "X_Tag: 3").header.Get("X-Tags"); got != want {
					t.Errorf("at %s the endpoint got the tags %s, want %s", path, got, want)
				}
			}

			s = by("email")
			for path, statuses := range map[string][3]int{"/price": {400, 415, 413}, "/other": {200, 200, 200}} {
				s.post(statuses[0], path, jsonType, `{"email":"1","email":"2"}`)
				s.post(statuses[1], path, uploadType, "pixels")
				s.post(statuses[2], path, jsonType, `{"a":"`+strings.Repeat("x", 1<<20)+`"}`)
			}
		})
	}
}

func TestAmbiguityInAnotherSpellingOfThePath(t *testing.T) {
	s := newSite(t, doubtfulDimensions+`policies:
  - {name: a, limit: 99, when: 'request.path == "/login" && email != ""'}
  - {name: b, limit: 99, when: 'request.path.startsWith("/cart/")', dimensions: [id]}
  - {name: c, limit: 99, routes: [price], dimensions: [id]}`)
	for _, path := range []string{"/LOGIN", "/login/", "/login;v=1", "/%6cogin"} {
		s.post(400, path, jsonType, `{"email":"1","email":"2"}`)
		s.post(415, path, uploadType, "pixels")
	}
	s.get(400, "/Cart/1?id=1&id=2")
	s.get(400, "/PRICE/?id=1&id=2")
	s.get(200, "/Carts?id=1&id=2")
}

func TestKnownPartsRuleOutALimit(t *testing.T) {
	s := newSite(t, doubtfulDimensions+`policies:
  - {name: a, limit: 99, when: tag != "", dimensions: [tag, id]}
  - {name: b, limit: 99, when: 'kind == "login"', dimensions: [email]}
  - {name: c, limit: 99, when: 'request.path == "/a" && request.json.n > 1 || request.path == "/b"'}`)
	s.get(200, "/?id=1&id=2")
	s.get(400, "/?id=1&id=2", "X-Tag: 1")
	s.post(200, "/", jsonType, `{"kind":"invite","email":["a","b"]}`)
	s.post(400, "/", jsonType, `{"kind":"login","email":["a","b"]}`)
	s.post(400, "/", jsonType, `{"kind":"invite","kind":"login","email":"a"}`)
	s.post(400, "/a", jsonType, `{"n":1,"n":2}`)
	s.post(200, "/b", jsonType, `{"n":1,"n":2}`)
}

func TestShadowPoliciesRefuseNothing(t *testing.T) {
	s := newSite(t, doubtfulDimensions+`  - {name: user, from: "jwt:sub"}
jwt: {secret: 0123456789abcdef0123456789abcdef}
node: {json_memory: 8MiB}
policies:
  - {name: a, mode: shadow, limit: 1, dimensions: [id, sid, tag, email], cost: request.json.n}
  - {name: b, mode: shadow, limit: 1, dimensions: [user]}
  - {name: all, limit: 99}
  - {name: child, parent: all, mode: shadow, limit: 1, dimensions: [kind], cost: request.json.n}`)
	c := s.get(200, "/?id=1&id=2", "Cookie: sid=1; sid=2", "X-Tag: 1", "X-Tag: 2", "Authorization: Bearer expired")
	if got := c.header.Get("X-Tags"); got != "1,2" {
		t.Errorf("the endpoint got the tags %s", got)
	}
	s.post(200, "/", uploadType, "pixels")
	s.post(200, "/", jsonType, `{"kind":1,"kind":2}`)
	s.post(200, "/", jsonType, `{"kind":1,"n":-1}`)
	for _, size := range []int{100 << 10, 900 << 10, 2 << 20} {
		s.post(200, "/", jsonType, `{"a":"`+strings.Repeat("x", size)+`"}`)
	}
	if held := s.recoding.Documents.Load(); held != 0 {
		t.Errorf("%d bytes are still held", held)
	}

	// Other requests have taken all memory for bodies.
	s.recoding.Documents.Store(8 << 20)
	s.post(200, "/", jsonType, `{"a":"`+strings.Repeat("x", 100<<10)+`"}`)
	s.recoding.Documents.Store(0)
}

func TestOtherReadersRefuseAmbiguity(t *testing.T) {
	s := newSite(t, doubtfulDimensions+`routes:
  - {name: matched, match: {when: 'sid == "1"'}, pool: app}
  - {name: told, match: {path: /told}, pool: app, request: {set: [{name: x-id, value: "${id}"}]}}
  - {name: ranked, match: {path: /ranked}, pool: app, priority: {from: "expr: id"}}
  - {name: rest, pool: app}
policies: [{name: a, limit: 99, when: 'request.path == "/login"', dimensions: [email]}]`)
	s.get(400, "/", "Cookie: sid=2; sid=1")
	s.get(400, "/told?id=1&id=2")
	s.get(400, "/ranked?id=1&id=2")
	s.get(200, "/?id=1&id=2")

	s.block("id", "2")
	s.get(400, "/?id=1&id=2")

	s.block("email", "eve")
	s.post(403, "/", jsonType, `{"email":"eve"}`)
	s.post(200, "/", jsonType, `[1,2]`)
	s.post(200, "/", uploadType, "pixels")
	s.post(200, "/", formType, "text=hello")
}

func TestAmbiguityInChecks(t *testing.T) {
	s := newSite(t, doubtfulDimensions+`policies:
  - {name: a, limit: 99, routes: [price], dimensions: [id]}
  - {name: b, limit: 99, when: 'request.path == "/login"', dimensions: [email]}
  - {name: c, limit: 99}`)
	f := func(isAllowed bool, metadata map[string]string, body string, policies ...string) {
		t.Helper()
		q := policy.CheckQuestion{Tokens: 1, Metadata: metadata, Body: []byte(body), Policies: policies}
		if a := s.Snapshot().Check(q); a.Allowed != isAllowed {
			t.Errorf("%v %q %v: got %+v", metadata, body, policies, a)
		}
	}
	f(false, map[string]string{"endpoint": "/price?id=1&id=2"}, "")
	f(true, map[string]string{"endpoint": "/price?id=1&id=2", "id": "1"}, "")
	f(true, map[string]string{"endpoint": "/price?id=1&id=2"}, "", "c")
	f(true, map[string]string{"endpoint": "/other?id=1&id=2"}, "text")
	f(false, map[string]string{"endpoint": "/login"}, "text")
	f(false, map[string]string{"path": "/login"}, "text")
	f(true, map[string]string{"endpoint": "/login"}, "text", "c")
}

func TestBadTokenMattersOnlyWhereItsLimitMayApply(t *testing.T) {
	s := newSite(t, `jwt: {secret: 0123456789abcdef0123456789abcdef}
dimensions: [{name: user, from: "jwt:sub"}, {name: id, from: "query:id"}]
policies: [{name: users, dimensions: [user], limit: 5, when: 'request.path == "/price" || request.path == "/item" && id == "2"'}]`)
	const bad = "Authorization: Bearer a.b.c"
	s.get(401, "/price", bad)
	s.get(401, "/item?id=1&id=2", bad)
	s.get(200, "/sign-in?id=1&id=2", bad)
}

func TestBlockOfListedSourcesNeedsNoBody(t *testing.T) {
	s := newSite(t, `dimensions: [{name: user, from: ["header:x-user", "form:user"]}]
policies: [{name: users, routes: [price], dimensions: [user], limit: 5}]`)
	s.block("user", "eve")
	s.get(403, "/", "X-User: eve")
	s.get(200, "/", "X-User: ann")
}

func TestEndpointGetsOnlyTheHeaderThatTheAuthServiceSaw(t *testing.T) {
	service := endpoint(t, "http1", func(http.ResponseWriter, *http.Request) {})
	s := newSite(t, `dimensions: [{name: tag, from: "header:x-tag"}]
routes:
  - {name: price, match: {path: /price}, pool: app}
  - {name: rest, pool: app, auth: {require: [forward], forward: {url: "http://`+service+`", request_headers: [x-tag]}}}
policies: [{name: tags, routes: [price], dimensions: [tag], limit: 5}]`)
	if got := s.get(200, "/", "X-Tag: mine", "X-Tag: other", "X_Tag: third").header.Get("X-Tags"); got != "mine" {
		t.Errorf("the endpoint got %q", got)
	}
}
