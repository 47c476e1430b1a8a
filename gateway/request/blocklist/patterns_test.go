package blocklist

import (
	"strings"
	"testing"
	"time"

	"weir/gateway/request"
	"weir/tls"
)

// requestTo returns a GET request for a host and a path, such as example.org/a.
func requestTo(t *testing.T, rules *request.Rules, target string) *request.Request {
	t.Helper()
	host, path, _ := strings.Cut(target, "/")
	r, err := request.Parse(rules, new(tls.Conn), "GET /"+path+" HTTP/1.1\r\nHost: "+host+"\r\nX-User: /a/b\r\n\r\n")
	if r == nil {
		t.Fatal(target, err)
	}
	return r
}

func TestPatternsAndSpellings(t *testing.T) {
	rules := rulesOf(t, "", "k")
	for _, c := range []struct{ block, refused, passed string }{
		{"path=/export/*", "h/export h/export/ h/export/a/b h/EXPORT/a h/export;v=1/a h/%65xport/a", "h/exports h/a/export h/"},
		{"path=/Export/", "h/export h/Export/ h/eXport;jsessionid=1 h//export", "h/export/a"},
		{"path=/users/:id/orders/*", "h/users/7/orders h/Users/7/Orders/1", "h/users/orders h/users/7"},
		{"path=/users/{user-id}/orders", "h/users/7/orders", "h/users/orders h/users/7"},
		{"path=/%C3%84rzte/*", "h/%C3%A4rzte/1 h/%c3%84RZTE", "h/arzte"},
		{"path=/a%2Ab", "h/a*b h/A*B/", "h/axb"},
		{"host=*.Example.org", "a.example.org/ A.B.example.org:8080/ a.example.org./", "example.org/ aexample.org/"},
		{"user=/a/*", "", "h/a/b"},
	} {
		l := listOf(t, rules, c.block)
		for target := range strings.FieldsSeq(c.refused) {
			if !l.refuses(requestTo(t, rules, target)) {
				t.Errorf("%s lets %s pass", c.block, target)
			}
		}
		for target := range strings.FieldsSeq(c.passed) {
			if l.refuses(requestTo(t, rules, target)) {
				t.Errorf("%s refuses %s", c.block, target)
			}
		}
	}
}

func TestBracesWithinASegmentAreRefused(t *testing.T) {
	if _, err := New(rulesOf(t, "", "k"), "path", "/export.{format}"); err == nil || !strings.Contains(err.Error(), "whole segment") {
		t.Errorf("got %v", err)
	}
}

func TestEndedPatternHidesNoOther(t *testing.T) {
	rules := rulesOf(t, "", "k")
	l := listOf(t, rules, "path=/a/*", "path=/a/b/*")
	l.All()[0].Until = time.Now()
	if !l.refuses(requestTo(t, rules, "h/a/b/c")) || l.refuses(requestTo(t, rules, "h/a/c")) {
		t.Error("the ended block applies, or the other does not")
	}
}

func TestPatternsThatWouldMatchNothing(t *testing.T) {
	open, hidden := rulesOf(t, "", "k"), rulesOf(t, "usage: {hash: [path], by: [path]}", "k")
	for _, pair := range []string{"path=/export*", "path=/*/all", "path=/a/**", "path=*", "host=*", "host=api.*.org", "host=*example.org"} {
		dimension, value, _ := strings.Cut(pair, "=")
		if _, err := New(open, dimension, value); err == nil {
			t.Errorf("%s is accepted", pair)
		}
	}
	if _, err := New(hidden, "path", "/export/*"); err == nil {
		t.Error("a pattern of a secret dimension is accepted")
	}
	if !listOf(t, hidden, "path=/export").refuses(requestTo(t, hidden, "h/Export/")) {
		t.Error("another spelling of a secret path passes")
	}
}

func TestCovering(t *testing.T) {
	rules := rulesOf(t, "", "k")
	l := listOf(t, rules, "path=/a/*", "path=/a/b")
	if wide, narrow := l.All()[0], l.All()[1]; l.Covering(narrow, rules) != wide || l.Covering(wide, rules) != nil {
		t.Error("/a/* must cover /a/b, and not the reverse")
	}
}
