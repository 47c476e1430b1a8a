package gateway

import (
	"net/http"
	"strings"
	"testing"

	"weir/gateway/cache"
	"weir/gateway/cache/caching"
)

// TestOutdatedIsTold: what an unsafe request makes out of date is gathered for the others, once, in frames that fit, and they forget it.
func TestOutdatedIsTold(t *testing.T) {
	origin := func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Cache-Control", "max-age=60")
		if r.Method == "POST" {
			w.Header().Set("Location", "/made")
		}
		if r.URL.Path == "/bad" {
			w.WriteHeader(400)
		}
	}
	g, _ := cachedOrigin(t, "cache: {enabled: true}", "", origin)
	other, _ := cachedOrigin(t, "cache: {enabled: true}", "", origin)
	long := "/" + strings.Repeat("x", 2*caching.MaxPurge)
	for _, path := range []string{"/a", "/a?b", "/made", long, "/bad"} {
		get(t, other, path)
	}
	before, _ := other.Cache.Stats()
	tell(t, g, "POST /before HTTP/1.1", "Host: api.example.com", "Content-Length: 0")
	if frames := g.Cache.TakeOutdated(); len(frames) != 0 {
		t.Errorf("nobody wants to know, and there is %q", frames)
	}
	waiting := g.Cache.Outdated()
	for range 2 {
		tell(t, g, "POST /a HTTP/1.1", "Host: api.example.com", "Content-Length: 0")
	}
	tell(t, g, "POST "+long+" HTTP/1.1", "Host: api.example.com", "Content-Length: 0")
	tell(t, g, "POST /bad HTTP/1.1", "Host: api.example.com", "Content-Length: 0")
	get(t, g, "/get")
	<-waiting
	frames := g.Cache.TakeOutdated()
	if len(frames) != 2 || len(g.Cache.TakeOutdated()) != 0 {
		t.Fatalf("%q", frames)
	}
	for _, f := range frames {
		if len(f) > 1300 {
			t.Errorf("a frame of %d bytes", len(f))
		}
		if err := other.Cache.HearPurge(f); err != nil {
			t.Error(err)
		}
	}
	if after, _ := other.Cache.Stats(); before.Entries != 5-1 || after.Entries != 1 {
		t.Errorf("%d are kept, then %d", before.Entries, after.Entries)
	}
	if err := other.Cache.HearPurge([]byte{byte(cache.PurgeAll), 0, 99}); err == nil {
		t.Error("it understood nonsense")
	}
	if after, _ := other.Cache.Stats(); after.Entries != 0 {
		t.Error("what came before the nonsense was not done")
	}
}
