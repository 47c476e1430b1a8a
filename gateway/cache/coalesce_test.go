package cache

import (
	"testing"
	"time"
)

func TestUsersWaitOnlyForWhatWasShareable(t *testing.T) {
	const public = "cache-control: public, max-age=10"
	expired := func(fields ...string) func(*sim) {
		return func(s *sim) {
			s.store("/a", "x", fields...)
			s.pass(time.Minute)
		}
	}
	purged := func(fields ...string) func(*sim) {
		return func(s *sim) {
			s.store("/a", "x", fields...)
			q, _ := s.ask("/a")
			s.c.Invalidate("POST", q.Key, response(200))
		}
	}
	turnedPrivate := func(s *sim) {
		expired(public)(s)
		q, a := s.ask("/a", "cookie: carol")
		a.Flight.Begin(q, response(200, "cache-control: private"), s.wall)
		s.pass(time.Minute)
	}
	for _, test := range []struct {
		name    string
		history func(*sim)
		waits   bool
	}{
		{"unknown", func(*sim) {}, false},
		{"expired", expired(public), true},
		{"purged", purged(public), true},
		{"purged, with a variant for each user", purged(public, "vary: cookie"), false},
		{"stored only by the policy's TTL", expired(), false},
		{"a lifetime without public", expired("cache-control: max-age=10"), false},
		{"a style sheet", expired("cache-control: max-age=10", "content-type: text/css"), true},
		{"validated each time", expired("cache-control: no-cache", `etag: "1"`), false},
		{"private by now", turnedPrivate, false},
	} {
		for _, field := range []string{"cookie: ", "authorization: "} {
			s := coalescing(t)
			s.p.TTL = 10 * time.Second
			test.history(s)
			s.ask("/a", field+"ann")
			if _, bob := s.ask("/a", field+"bob"); (bob.Outcome == Wait) != test.waits {
				t.Errorf("%s, with %q: the second user gets %v, want a wait: %v", test.name, field, bob.Outcome, test.waits)
			}
		}
	}
}

func TestIgnoredCookiesLetACrowdWait(t *testing.T) {
	for field, waits := range map[string]bool{"cookie: ": true, "authorization: ": false} {
		s := coalescing(t)
		s.p.IgnoreCookies = true
		s.ask("/a", field+"ann")
		if _, bob := s.ask("/a", field+"bob"); (bob.Outcome == Wait) != waits {
			t.Errorf("with %q, the second user of a cold page gets %v, want a wait: %v", field, bob.Outcome, waits)
		}
	}
}

func TestAnonymousCrowdDoesNotWaitForAUser(t *testing.T) {
	s := coalescing(t)
	s.ask("/a", "cookie: ann")
	_, first := s.ask("/a")
	s.want(first, Miss)
	_, second := s.ask("/a")
	if second.Await != first.Flight {
		t.Errorf("the second anonymous request gets %v, want it to wait for the first", second.Outcome)
	}
}

// If the waiters looked up again, they would take turns at revalidating.
func TestCookieOfA304ReleasesAllWaiters(t *testing.T) {
	s := coalescing(t)
	s.store("/a", "x", "cache-control: public, max-age=10", `etag: "1"`)
	s.pass(time.Minute)
	q, first := s.ask("/a")
	_, second := s.ask("/a")
	s.want(second, Wait)
	first.Flight.Begin(q, response(304, "set-cookie: ann"), s.wall)
	if second.Await.Wait(0, nil) {
		t.Error("the waiter is told to wait again, want it to go to the server")
	}
}

func TestRefreshThatEndsDuringALookupIsNotRepeated(t *testing.T) {
	const stale = "cache-control: max-age=10, stale-while-revalidate=60"
	s := coalescing(t)
	s.store("/a", "old", stale)
	s.pass(20 * time.Second)
	q, first := s.ask("/a")
	s.want(first, Stale)

	late := lookupState{q: q, hash: s.c.hash(q.Key.b), wants: blank}
	late.found = s.c.get(late.hash, q.Key)
	late.base = late.found.find(q.Request)

	first.Flight.Begin(q, response(200, stale), s.wall)
	first.Flight.Fill([]byte("new"))
	if !first.Flight.Commit() {
		t.Fatal("the refresh was not stored")
	}
	if s.c.behind(&late) != nil {
		t.Error("a look-up that had read the old response started another refresh")
	}
	s.idle()

	s.pass(20 * time.Second)
	if _, next := s.ask("/a"); next.Flight == nil {
		t.Error("the new response is not refreshed when it turns stale")
	}
}
