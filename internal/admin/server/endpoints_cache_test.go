package server_test

import (
	"strings"
	"testing"
)

func TestPurge(t *testing.T) {
	f := func(query string, status int, want string) {
		t.Helper()
		g := open()
		w := ask(g.Handler(), "DELETE /api/v1/cache"+query, "")
		if status >= 400 {
			refused(t, query, w, status, want)
			return
		}
		if w.Code != status || !strings.Contains(w.Body.String(), `"purged": 3`) {
			t.Errorf("%s: %d %s", query, w.Code, w.Body)
		}
		if n := len(g.gateway.asked); n != 1 || !strings.HasSuffix(g.gateway.asked[0], want) {
			t.Errorf("%s: asked %q, want %q", query, g.gateway.asked, want)
		}
	}
	f("?url=http://h/a%3Fb", 200, ": url=http://h/a?b")
	f("?prefix=http://h/a", 200, ": prefix=http://h/a")
	f("?tag=t1", 200, ": tag=t1")
	f("?all=true", 200, ": all=true")
	f("", 400, "Specify what to purge")
	f("?all=yes", 400, "all=true")
	f("?tag=", 400, "empty")
	f("?tag=a&url=http://h/", 400, "only one of")
	f("?tag=a&tag=b", 400, "only one of")
	f("?key=a", 400, "parameter \"key\"")
	f("?tag=bad", 400, "invalid request")
}
