package h3

import (
	"strings"
	"testing"
)

// Whatever a request stream carries, the handler ends, and the listener serves the next connection.
func FuzzRequest(f *testing.F) {
	data := frame(frameData, "abc")
	f.Add(request("GET", "cookie a=1", "cookie b=2"))
	f.Add(request("PUT", "content-length 6") + data + frame(0x21, "x") + data)
	f.Add(request("PUT") + data + headers("x-sum 1"))
	l := listen(f)
	f.Fuzz(func(t *testing.T, frames string) {
		ask(dial(t, l), frames)
		if got := ask(dial(t, l), request("GET")); !strings.Contains(got, "GET / HTTP/1.1\r\nHost: a\r\n\r\n|") {
			t.Errorf("the next request got %q", got)
		}
	})
}
