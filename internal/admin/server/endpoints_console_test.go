package server_test

import (
	"strings"
	"testing"
)

func TestConsoleAccess(t *testing.T) {
	const browser = "Accept: text/html,*/*;q=0.8"
	for _, c := range []struct {
		g           *rig
		line, field string
		status      int
		media       string
	}{
		{open(), "GET /", "Accept: */*", 200, "text/plain"},
		{open(), "GET /", "Accept: text/html;q=0", 200, "text/plain"},
		{open(), "GET /console/missing.js", browser, 404, "problem"},
		{open(), "GET /console/", "Host: gw.example", 403, "problem"},
		{open(), "GET /console/", "Peer: 192.0.2.1:5", 403, "problem"},
		{closed(), "GET /", browser, 200, "text/html"},
		{closed(), "HEAD /console", "", 200, "text/html"},
		{closed(), "GET /console/style.css", "", 200, "text/css"},
		{closed(), "GET /console/", "Sec-Fetch-Site: cross-site", 403, "problem"},
		{closed(), "POST /console/", browser, 401, "problem"},
		{closed(), "GET /console/../api/v1/pools", browser, 401, "problem"},
		{closed(), "GET /api/v1/pools", browser, 401, "problem"},
	} {
		w := ask(c.g.Handler(), c.line, "", c.field)
		if media := w.Header().Get("Content-Type"); w.Code != c.status || !strings.Contains(media, c.media) {
			t.Errorf("%s with %q: %d %s, want %d %s", c.line, c.field, w.Code, media, c.status, c.media)
		}
	}
}
