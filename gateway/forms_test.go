package gateway

import (
	"strings"
	"testing"
)

const multipartType = "multipart/form-data; boundary=B"

func multipartForm(name, value string) string {
	return "--B\r\nContent-Disposition: form-data; name=\"" + name + "\"\r\n\r\n" + value + "\r\n--B--\r\n"
}

// newLogin allows one request for each value of a dimension with the given sources.
func newLogin(t *testing.T, from string) site {
	return newSite(t, "dimensions: [{name: email, normalize: true, from: "+from+"}]\n"+
		`policies: [{name: logins, when: 'request.path == "/login"', dimensions: [email], limit: 1, window: 1h}]`)
}

func TestFormSpellingsShareALimit(t *testing.T) {
	s := newLogin(t, `["form:user[email]", "json:user.email"]`)
	s.post(200, "/login", formType, "csrf=a%2Fb&user%5Bemail%5D=ann%40a.org&remember=0&remember=1")
	s.post(429, "/login", formType+"; charset=UTF-8", "user[email]=+ANN@a.org%0A")
	s.post(429, "/login", "", "user[email]=ａｎｎ@a.org")
	s.post(429, "/login", multipartType, multipartForm("user[email]", "Ann@a.org"))
	s.post(429, "/login", jsonType, `{"user":{"email":"Ann@a.org"}}`)
	s.post(429, "/login", formType, `{"user":{"email":"Ann@a.org"}}`)
	s.post(429, "/login?user[email]=ann@a.org", formType, "password=1")
	s.post(429, "/login?user[email]=ann@a.org", jsonType, "{}")
	s.post(429, "/login?user[email]=ANN@a.org", formType, "user[email]=ann@a.org")
	s.post(429, "/login", jsonType, "user[email]=ann@a.org", "Connection: content-type")
	s.get(429, "/login?user[email]=ann@a.org")

	s.post(400, "/login?user[email]=ann@a.org", formType, "user[email]=bob")
	s.post(400, "/login?user[email]=ann@a.org", jsonType, `{"user":{"email":"bob"}}`)
	s.post(400, "/login?user[email][]=ann@a.org", formType, "password=1")
	s.post(400, "/login", formType, `{"user":{"email":"ann@a.org"}} junk`)
	s.post(415, "/login", formType, `{"a":"&user[email]=ann@a.org&"}`)
	s.post(415, "/login", formType+" json", `{"a":"&user[email]=ann@a.org&"}`)
	s.post(415, "/login", formType, "a=1", "Content-Encoding: gzip")
	s.post(415, "/login", formType, "a=1", "Content-Type: "+jsonType)
	s.post(413, "/login", formType, "a="+strings.Repeat("x", 1<<20))

	s.get(200, "/login?next=/a&next=/b")
	s.post(200, "/login", formType, "text="+strings.Repeat("x", 500_000)+"&user[email]=bob")
	s.post(429, "/login", formType, "user[email]=bob")

	s.block("email", " EVE ")
	s.post(403, "/login", formType, "user[email]=Eve")
	s.post(200, "/upload", multipartType, multipartForm("picture", strings.Repeat("x", 2<<20)))
}

func TestADimensionMustBeAbleToReadTheBody(t *testing.T) {
	s := newLogin(t, `"form:email"`)
	s.post(415, "/login", jsonType, `{"email":"ann"}`)
	s.post(415, "/login", formType, `{"email":"ann"}`)
	s.post(415, "/login", "text/plain", "email=ann")

	s = newSite(t, `dimensions: [{name: email, from: "form:email"}, {name: model, from: "json:model"}]
policies:
  - {name: a, when: 'request.path in ["/login", "/both"]', dimensions: [email], limit: 9}
  - {name: b, when: 'request.path in ["/chat", "/both"]', dimensions: [model], limit: 9}`)
	for path, statuses := range map[string][2]int{"/login": {200, 415}, "/chat": {415, 200}, "/both": {415, 415}} {
		s.post(statuses[0], path, multipartType, multipartForm("email", "ann"))
		s.post(statuses[1], path, jsonType, `{"model":"small"}`)
	}
}

func TestSourcesInTheHead(t *testing.T) {
	s := newLogin(t, `["header:x-tag", "query:tag", "cookie:tag"]`)
	s.get(200, "/login", "X-Tag: a")
	s.get(429, "/login?tag=A")
	s.get(429, "/login?tag=a", "Cookie: tag=A")
	s.get(400, "/login?tag=a", "X-Tag: b")
	s.get(400, "/login?tag=b&tag=a")
	s.get(400, "/login", "Cookie: tag=b; tag=a")
	s.get(200, "/other?tag=a", "X-Tag: b")
	s.post(200, "/login", uploadType, "pixels")
}
