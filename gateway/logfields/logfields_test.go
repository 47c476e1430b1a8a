package logfields

import (
	"fmt"
	"slices"
	"testing"

	"weir/gateway/request"
	"weir/internal/config"
	"weir/internal/net/http1"
	"weir/limiter"
	"weir/tls"
)

const yaml = `listeners: [{name: web, address: "127.0.0.1:0"}]
dimensions: [{name: page, from: "query:page"}, {name: session, from: "cookie:id"}]
telemetry:
  access_log:
    fields:
      - {name: hops, from: "header:X-Forwarded-For"}
      - {name: login, from: "header:authorization"}
      - {name: absent, from: "header:x-absent"}
      - {name: runtime, from: "response_header: X-Runtime"}
      - {name: cookie, from: "response_header:set-cookie"}
      - {name: page, from: "dimension:page"}
      - {name: session, from: "dimension:session"}
`

func TestValues(t *testing.T) {
	conf, err := config.Parse("test.yaml", []byte(yaml), func(string) (string, bool) { return "", false })
	if err != nil {
		t.Fatal(err)
	}
	rules, err := request.NewRules(conf, limiter.NewHasher([16]byte{}), nil)
	if err != nil {
		t.Fatal(err)
	}
	r, _ := request.Parse(rules, &tls.Conn{}, "GET /?page=2 HTTP/1.1\r\nHost: a\r\nAuthorization: Basic x\r\nCookie: id=7\r\n"+
		"X-Forwarded-For: 10.0.0.1\r\nX-Forwarded-For: 10.0.0.2\r\n\r\n")
	response := new(http1.Head)
	response.BeginResponse(200, "OK")
	response.Add("X-Runtime", "0.25")
	response.Add("Set-Cookie", "id=8")

	list := Compile(conf.Telemetry.AccessLog.Fields, rules)
	kept := list.Keep(response)
	clear(response.Buf)
	var got []string
	for i, f := range list {
		got = append(got, fmt.Sprintf("%s=%s %v", f.Name, list.Value(i, r, kept), f.Secret))
	}
	want := []string{"hops=10.0.0.1, 10.0.0.2 false", "login=Basic x true", "absent= false", "runtime=0.25 false", "cookie=id=8 true",
		"page=2 false", "session=7 true"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if got := list.Value(3, r, nil); got != "" {
		t.Errorf("a request without a response has the runtime %q", got)
	}
}
