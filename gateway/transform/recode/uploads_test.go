package recode

import (
	"testing"
	"time"

	"weir/internal/base/mono"
)

func TestSlowUploadsGiveWay(t *testing.T) {
	var all uploads
	aborted := ""
	named := func(name string) *upload { return &upload{abort: func() { aborted += name }} }
	f := func(u *upload, bytes int64, at time.Duration, want bool, wantAborted string) {
		t.Helper()
		if got := all.grow(u, bytes, 100, mono.Time(at)); got != want || aborted != wantAborted {
			t.Fatalf("got %v with %q aborted, want %v with %q", got, aborted, want, wantAborted)
		}
	}
	a, b, c := named("a"), named("b"), named("c")
	f(a, 50, 0, true, "")
	f(b, 50, 0, true, "")
	f(named("early"), 1, slowAfter-1, false, "")
	f(c, 10, slowAfter, true, "a")
	f(a, 51, slowAfter, false, "a")
	f(b, 95, 3*slowAfter, false, "a") // an older upload never ends a newer one
	f(c, 200, 3*slowAfter, true, "a")
	if !all.end(a) || all.end(b) || all.end(c) || all.bytes != 0 || all.byAge.Len() != 0 {
		t.Errorf("%d bytes of %d uploads are left", all.bytes, all.byAge.Len())
	}
}

func TestOneSenderCannotEndTheUploadsOfOthers(t *testing.T) {
	var all uploads
	honest := &upload{sender: "honest", abort: func() { t.Error("the honest upload was ended") }}
	for i := range int64(30) {
		now := mono.Time(time.Duration(i) * slowAfter / 10)
		if !all.grow(honest, 1+i, 100, now) {
			t.Fatalf("the honest upload is refused at step %d", i)
		}
		all.grow(&upload{sender: "flood", abort: func() {}}, 24, 100, now)
	}
}

func TestBurstOnOneRouteRefusesNoUploadOfAnother(t *testing.T) {
	var all uploads
	aborted := 0
	for range 10 {
		all.grow(&upload{route: "hung", abort: func() { aborted++ }}, 10, 100, 0)
	}
	if ok := all.grow(&upload{route: "healthy"}, 10, 100, 0); !ok || aborted != 1 {
		t.Errorf("the other route's upload may go on: %v, after %d were ended; want true after 1", ok, aborted)
	}
}
