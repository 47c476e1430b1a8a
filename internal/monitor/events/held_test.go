package events

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"weir/internal/telemetry/event"
	"weir/internal/telemetry/sink"
)

// listed returns the ids that an operator sees.
func listed(t *testing.T, s *Stream) (aside, retrying []string) {
	t.Helper()
	all, err := s.SetAside(Selection{})
	if err != nil {
		t.Fatal(err)
	}
	for _, part := range all {
		for _, e := range part.Events {
			aside = append(aside, e.Event.ID)
		}
		for _, e := range part.Retrying {
			retrying = append(retrying, e.Event.ID)
		}
	}
	return aside, retrying
}

// expectHeld checks what the status says. An empty text expects nothing.
func expectHeld(t *testing.T, s *Stream, text string) {
	t.Helper()
	if held := s.Held(); (len(held) == 0) != (text == "") || !strings.Contains(fmt.Sprint(held), text) {
		t.Errorf("held: %v, want %q", held, text)
	}
}

func TestRefusedAfterTheLastGoodEventCanBeDiscarded(t *testing.T) {
	dir := t.TempDir()
	r := &receiver{rule: picky(sink.Refused)}
	session(t, dir, func(t *testing.T, s *Stream) {
		emit(s, "good", "", 1)
		r.after(t, s, time.Second, state{got: 1})
		bad := emit(s, "bad", "", 3)
		r.after(t, s, time.Minute, state{got: 1, pending: 3, down: true})
		if _, retrying := listed(t, s); !slices.Equal(retrying, bad) {
			t.Errorf("listed: %v", retrying)
		}
		if why := s.Stats()[0].Error; !strings.Contains(why, "weir events set-aside") {
			t.Errorf("the status says %q", why)
		}
		if n, err := s.Discard(t.Context(), Selection{}); n != 0 || err != nil {
			t.Errorf("without ids: %d discarded, %v", n, err)
		}
		if n, err := s.Discard(t.Context(), Selection{IDs: bad}); n != 3 || err != nil {
			t.Errorf("%d discarded, %v", n, err)
		}
		r.after(t, s, time.Second, state{got: 1})
	}, r.target())
	session(t, dir, func(t *testing.T, s *Stream) { r.after(t, s, time.Minute, state{got: 1}) }, r.target())
}

func TestEventThatKeepsFailingIsNamed(t *testing.T) {
	r := &receiver{rule: picky(sink.Failed)}
	session(t, "", func(t *testing.T, s *Stream) {
		emit(s, "bad", "", 1)
		r.after(t, s, time.Minute, state{pending: 1, down: true})
		expectHeld(t, s, "")
		emit(s, "good", "", 1)
		r.after(t, s, 15*time.Second, state{got: 1, pending: 1})
		expectHeld(t, s, "not event bad0 (weir.limit.reached): no bad0")
		r.follow(always(sink.Taken))
		r.after(t, s, time.Minute, state{got: 2})
		expectHeld(t, s, "")
	}, r.target())
}

func TestLuckySuccessMovesNoBacklog(t *testing.T) {
	for _, key := range []string{"acme", ""} {
		r := &receiver{rule: func(e event.Event, _ int) sink.Kind { return takenIf(e.ID == "lucky0", sink.Refused) }}
		session(t, t.TempDir(), func(t *testing.T, s *Stream) {
			emit(s, "e", key, 300)
			time.Sleep(5 * time.Minute)
			emit(s, "lucky", "", 1)
			r.after(t, s, 10*time.Minute, state{got: 1, aside: 10, pending: 290, down: true})
			r.follow(always(sink.Taken))
			r.after(t, s, time.Minute, state{got: 291, aside: 10})
		}, r.target())
	}
}

func TestRemovedSinkKeepsItsEvents(t *testing.T) {
	dir := t.TempDir()
	r := &receiver{rule: picky(sink.Refused)}
	other := new(inbox).as("kafka")
	const warning = "sink webhook:x was removed but has undelivered events (201 in total)"
	session(t, dir, func(t *testing.T, s *Stream) {
		emit(s, "bad", "", 1)
		emit(s, "good", "", 1)
		r.after(t, s, time.Minute, state{got: 1, aside: 1})
		r.follow(always(sink.Unreachable))
		emit(s, "e", "", 200)
		time.Sleep(time.Minute)
		if w := s.RemovalWarnings([]Target{r.target()}); w != nil {
			t.Errorf("for a sink that has everything: %q", w)
		}
		for range 2 { // the file's watcher reloads before the operator does
			if w := s.RemovalWarnings([]Target{other}); len(w) != 1 || !strings.Contains(w[0], warning) {
				t.Errorf("warnings: %q", w)
			}
			s.Use([]Target{other})
		}
		expectHeld(t, s, warning)
	}, r.target(), other)
	session(t, dir, func(t *testing.T, s *Stream) {
		time.Sleep(time.Second)
		expectHeld(t, s, warning)
		if taken, left, err := s.Resend(t.Context(), Selection{IDs: []string{"e0"}}); taken != 0 || !left[0].Removed || err != nil {
			t.Errorf("%d taken, %v, %v", taken, left, err)
		}
		if n, err := s.Discard(t.Context(), Selection{Sink: "webhook:x", IDs: []string{"e7"}}); n != 1 || err != nil {
			t.Errorf("%d discarded, %v", n, err)
		}
		r.follow(always(sink.Taken))
		s.Use([]Target{r.target()})
		r.after(t, s, time.Minute, state{got: 200, aside: 1})
		expectHeld(t, s, "")
	})
}

func TestEventsOfAnOverlappingProcessAppear(t *testing.T) {
	dir := t.TempDir()
	r := &receiver{rule: always(sink.Taken)}
	session(t, dir, func(t *testing.T, s *Stream) {
		r.after(t, s, time.Minute, state{})
		old := newAsideStore(dir, "webhook:x", slog.New(slog.DiscardHandler))
		if _, err := old.add(t.Context(), []SetAside{{Event: event.Event{ID: "late"}}}); err != nil {
			t.Fatal(err)
		}
		r.after(t, s, rescanEvery+time.Second, state{aside: 1})
		r.after(t, s, time.Minute, state{aside: 1})
		if taken, _, err := s.Resend(t.Context(), Selection{}); taken != 1 || err != nil {
			t.Errorf("%d taken, %v", taken, err)
		}
		r.after(t, s, time.Minute, state{got: 1})
	}, r.target())
}
