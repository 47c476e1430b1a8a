package client

import "testing"

func TestAskedOfAMalformedHead(t *testing.T) {
	f := func(head string, want ...string) {
		t.Helper()
		x := &Exchange{}
		x.Head, x.Malformed, x.rejected = &x.parsed, true, firstLine([]byte(head))
		if method, path, query := x.Asked(x.Head); [3]string{method, path, query} != [3]string(want) {
			t.Errorf("%q: got %q %q %q, want %q", head, method, path, query, want)
		}
	}
	f("GET /my file.txt?a=1 HTTP/1.1\r\nHost: a\r\n\r\n", "GET", "/my file.txt", "a=1")
	f("\r\nPOST /login HTTP/1.1\nCookie: secret", "POST", "/login", "")
	f("GET /unfinished", "GET", "/unfinished", "")
	f("GET http://ann:secret@example.com/a HTTP/1.1\r\n", "GET", "/a", "")
	f("CONNECT example.com:443 HTTP/1.1\r\n", "CONNECT", "", "")
	f("\x16\x03\x01 /x", "", "", "")
}
