package events

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"weir/internal/telemetry/event"
	"weir/internal/telemetry/sink"
)

// rule decides the outcome of a receiver's nth request.
type rule func(e event.Event, n int) sink.Kind

// receiver behaves like a webhook with one lane, whose requests take a millisecond.
type receiver struct {
	mu         sync.Mutex
	rule       rule
	retryAfter time.Duration
	requests   int
	got        []string // ids
}

func (r *receiver) Close() {}

func (r *receiver) Deliver(_ context.Context, batch []event.Event) []sink.Outcome {
	outcomes := make([]sink.Outcome, len(batch))
	refused := map[string]bool{}
	for i, e := range batch {
		if refused[e.Key] {
			continue
		}
		time.Sleep(time.Millisecond)
		outcomes[i] = r.post(e)
		if outcomes[i].Kind == sink.Taken {
			continue
		}
		if outcomes[i].Kind != sink.Refused || r.retryAfter > 0 {
			break
		}
		refused[e.Key] = true
	}
	return outcomes
}

func (r *receiver) post(e event.Event) sink.Outcome {
	r.mu.Lock()
	defer r.mu.Unlock()
	kind := r.rule(e, r.requests)
	r.requests++
	if kind == sink.Taken {
		r.got = append(r.got, e.ID)
		return sink.Outcome{Kind: kind}
	}
	return sink.Outcome{Kind: kind, Err: sink.WithRetryAfter(errors.New("no "+e.ID), r.retryAfter)}
}

func (r *receiver) follow(rule rule) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.rule = rule
}

func (r *receiver) received() ([]string, int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.got), r.requests
}

func (r *receiver) target() Target {
	return Target{Name: "webhook:x", Sender: r, Batch: 100, Settings: fmt.Sprintf("%p", r)}
}

func always(kind sink.Kind) rule { return func(event.Event, int) sink.Kind { return kind } }

// picky fails the events whose id begins with "bad".
func picky(kind sink.Kind) rule {
	return func(e event.Event, _ int) sink.Kind { return takenIf(!strings.HasPrefix(e.ID, "bad"), kind) }
}

func takenIf(condition bool, otherwise sink.Kind) sink.Kind {
	if condition {
		return sink.Taken
	}
	return otherwise
}

// emit publishes n events, and returns their ids. Without a key, each has its own.
func emit(s *Stream, prefix, key string, n int) (ids []string) {
	for i := range n {
		e := event.Event{Type: event.LimitReached, ID: fmt.Sprint(prefix, i), Subject: key}
		if key == "" {
			e.Subject = e.ID
		}
		s.Emit(e, nil)
		ids = append(ids, e.ID)
	}
	return ids
}

// state is what an operator and the receiver see.
type state struct {
	got, pending, aside, dropped int
	down                         bool
}

func (r *receiver) after(t *testing.T, s *Stream, wait time.Duration, want state) {
	t.Helper()
	time.Sleep(wait)
	st := s.Stats()[0]
	ids, _ := r.received()
	got := state{got: len(ids), pending: int(st.Pending), aside: int(st.SetAside), dropped: int(st.Dropped), down: st.Error != ""}
	if got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

var failures = map[string]sink.Kind{"refused": sink.Refused, "failed": sink.Failed, "unreachable": sink.Unreachable}

func TestRefusingEverythingIsDown(t *testing.T) {
	for name, kind := range failures {
		for _, n := range []int{1, 2, 500} {
			t.Run(fmt.Sprint(name, n), func(t *testing.T) {
				dir := t.TempDir()
				r := &receiver{rule: always(sink.Taken)}
				session(t, dir, func(t *testing.T, s *Stream) {
					emit(s, "early", "", 3)
					r.after(t, s, time.Second, state{got: 3})
					r.follow(always(kind))
					emit(s, "e", "", n)
					r.after(t, s, time.Hour, state{got: 3, pending: n, down: true})
				}, r.target())
				if _, requests := r.received(); requests > 2*n+1100 {
					t.Errorf("%d requests in an hour", requests)
				}
				session(t, dir, func(t *testing.T, s *Stream) {
					r.after(t, s, time.Minute, state{got: 3, pending: n, down: true})
					r.follow(always(sink.Taken))
					r.after(t, s, 11*time.Second, state{got: 3 + n})
				}, r.target())
			})
		}
	}
}

func TestOutageKeepsTheOrderOfAKey(t *testing.T) {
	for name, kind := range failures {
		t.Run(name, func(t *testing.T) {
			r := &receiver{rule: always(kind)}
			session(t, "", func(t *testing.T, s *Stream) {
				want := emit(s, "e", "acme", 250)
				time.Sleep(time.Hour)
				r.follow(always(sink.Taken))
				time.Sleep(time.Minute)
				if got, _ := r.received(); !slices.Equal(got, want) {
					t.Errorf("got %v", got)
				}
			}, r.target())
		})
	}
}

func TestBadEventsHoldUpNothing(t *testing.T) {
	for name, c := range map[string]struct {
		bad, good       int
		badKey, goodKey string
		within          time.Duration // for the good ones
	}{
		"one":                   {bad: 1, good: 1, within: time.Second},
		"a run":                 {bad: 20, good: 1, within: time.Second},
		"more than a batch":     {bad: 700, good: 150, within: 5 * time.Second},
		"a run of one key":      {bad: 150, good: 1, badKey: "odd", within: time.Second},
		"good ones of that key": {bad: 5, good: 5, badKey: "odd", goodKey: "odd", within: 2 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			r := &receiver{rule: picky(sink.Refused)}
			session(t, t.TempDir(), func(t *testing.T, s *Stream) {
				emit(s, "bad", c.badKey, c.bad)
				emit(s, "good", c.goodKey, c.good)
				time.Sleep(c.within)
				if got, _ := r.received(); len(got) != c.good {
					t.Errorf("%d good events arrived", len(got))
				}
				// None is set aside while one that was first tried after the last good event looks like an outage. All are listed.
				time.Sleep(5 * time.Minute)
				aside, retrying := listed(t, s)
				if len(aside)+len(retrying) != c.bad {
					t.Errorf("%d are set aside and %d retried", len(aside), len(retrying))
				}
				r.after(t, s, 0, state{got: c.good, aside: len(aside), pending: len(retrying), down: len(retrying) > 0})
				if n, err := s.Discard(t.Context(), Selection{IDs: append(aside, retrying...)}); n != c.bad || err != nil {
					t.Errorf("%d discarded, %v", n, err)
				}
				r.after(t, s, time.Second, state{got: c.good})
			}, r.target())
		})
	}
}

func TestRunLongerThanTheWindow(t *testing.T) {
	r := &receiver{rule: picky(sink.Refused)}
	sessionOf(t, t.TempDir(), 1<<30, func(t *testing.T, s *Stream) {
		large := Data{"text": strings.Repeat("x", 100<<10)}
		const bad = 3 * maxWindowBytes / (100 << 10)
		for i := range bad {
			s.Emit(event.Event{Type: event.LimitReached, ID: fmt.Sprint("bad", i), Subject: fmt.Sprint(i)}, large)
		}
		for i := range 20 {
			emit(s, fmt.Sprint("good", i, "-"), "", 1)
			time.Sleep(15 * time.Second)
		}
		st := s.Stats()[0]
		if st.Dropped > 0 || st.Pending < bad-st.SetAside || !strings.Contains(st.Error, "no more events can be set aside") {
			t.Errorf("with a full store: %+v", st)
		}
		if room := maxAsideBytes - st.SetAside*100<<10; room < 0 || room > 1<<20 {
			t.Errorf("%d events are set aside", st.SetAside)
		}
		discarded, _ := s.Discard(t.Context(), Selection{})
		for i := range 5 {
			emit(s, fmt.Sprint("later", i, "-"), "", 1)
			time.Sleep(15 * time.Second)
		}
		r.after(t, s, time.Minute, state{got: 25, aside: bad - discarded})
		_, _ = s.Discard(t.Context(), Selection{})
	}, r.target())
}

func TestLoneEventWaitsForAnother(t *testing.T) {
	r := &receiver{rule: picky(sink.Refused)}
	session(t, t.TempDir(), func(t *testing.T, s *Stream) {
		emit(s, "bad", "", 1)
		r.after(t, s, time.Hour, state{pending: 1, down: true})
		emit(s, "good", "", 1)
		r.after(t, s, 300*time.Millisecond, state{got: 1, pending: 1})
		r.after(t, s, 5*time.Second, state{got: 1, aside: 1})
	}, r.target())
}

func TestBadEventInAnOutage(t *testing.T) {
	r := &receiver{rule: always(sink.Refused)}
	session(t, t.TempDir(), func(t *testing.T, s *Stream) {
		emit(s, "a", "", 30)
		emit(s, "bad", "", 2)
		emit(s, "z", "", 30)
		r.after(t, s, time.Hour, state{pending: 62, down: true})
		r.follow(picky(sink.Refused))
		r.after(t, s, 20*time.Second, state{got: 60, aside: 2})
	}, r.target())
}

func TestEventThatAlwaysFails(t *testing.T) {
	for _, retryAfter := range []time.Duration{0, time.Second} {
		r := &receiver{rule: picky(sink.Failed), retryAfter: retryAfter}
		session(t, t.TempDir(), func(t *testing.T, s *Stream) {
			emit(s, "bad", "", 1)
			for i := range 20 {
				emit(s, fmt.Sprint("good", i, "-"), "", 2)
				time.Sleep(time.Second)
			}
			r.after(t, s, 15*time.Second+60*retryAfter, state{got: 40, aside: 1})
		}, r.target())
	}
}

func TestRetryAfterForOneEventHoldsUpNoBacklog(t *testing.T) {
	r := &receiver{rule: picky(sink.Failed), retryAfter: time.Minute}
	session(t, t.TempDir(), func(t *testing.T, s *Stream) {
		emit(s, "bad", "", 1)
		emit(s, "good", "", 1000)
		time.Sleep(6 * time.Minute)
		if ids, _ := r.received(); len(ids) < 990 { // a few are kept as witnesses
			t.Errorf("%d of 1000 good events have arrived", len(ids))
		}
	}, r.target())
}

// flapping returns receivers that take everything at some times and nothing at others.
func flapping(kind sink.Kind) map[string]rule {
	rules := map[string]rule{}
	const ms = time.Millisecond
	for _, p := range [][2]time.Duration{{5 * ms, 200 * ms}, {20 * ms, 20 * ms}, {50 * ms, 7 * time.Second}, {time.Second, time.Second},
		{300 * ms, 3 * time.Second}, {2 * time.Second, time.Minute}, {time.Minute, 2 * time.Second}} {
		rules[fmt.Sprint("up ", p[0], " down ", p[1])] = func(event.Event, int) sink.Kind {
			return takenIf(time.Duration(time.Now().UnixNano())%(p[0]+p[1]) < p[0], kind)
		}
	}
	for _, p := range [][2]int{{1, 1}, {2, 2}, {1, 3}, {2, 7}, {5, 5}, {10, 50}, {3, 1}} {
		rules[fmt.Sprint("takes ", p[0], " refuses ", p[1])] = func(_ event.Event, n int) sink.Kind {
			return takenIf(n%(p[0]+p[1]) < p[0], kind)
		}
	}
	random := rand.New(rand.NewPCG(1, 2))
	rules["one of three servers is broken"] = func(event.Event, int) sink.Kind { return takenIf(random.IntN(3) > 0, kind) }
	return rules
}

func TestFlappingSetsNothingAside(t *testing.T) {
	for kindName, kind := range failures {
		for name, rule := range flapping(kind) {
			for _, key := range []string{"", "acme"} {
				t.Run(kindName+" "+name+" "+key, func(t *testing.T) {
					r := &receiver{rule: rule}
					session(t, "", func(t *testing.T, s *Stream) {
						total := 0
						for i, n := range slices.Repeat([]int{120, 1, 2, 1, 7, 3}, 2) {
							total += len(emit(s, fmt.Sprint(i, "-"), key, n))
							time.Sleep(time.Duration(i*i) * 330 * time.Millisecond)
						}
						r.follow(always(sink.Taken))
						r.after(t, s, time.Minute, state{got: total})
					}, r.target())
				})
			}
		}
	}
}

func TestReceiverThatBreaksInTheMiddle(t *testing.T) {
	for taken := range 20 {
		r := &receiver{rule: func(_ event.Event, n int) sink.Kind { return takenIf(n < taken, sink.Refused) }}
		session(t, "", func(t *testing.T, s *Stream) {
			emit(s, "e", "", 20)
			r.after(t, s, time.Hour, state{got: taken, pending: 20 - taken, down: true})
			r.follow(always(sink.Taken))
			r.after(t, s, time.Minute, state{got: 20})
		}, r.target())
	}
}

func TestBadEventAtAFlakyReceiver(t *testing.T) {
	r := &receiver{rule: func(e event.Event, n int) sink.Kind { return takenIf(n%7 > 0 && e.ID != "bad0", sink.Refused) }}
	session(t, t.TempDir(), func(t *testing.T, s *Stream) {
		emit(s, "bad", "", 1)
		for i := range 200 {
			emit(s, fmt.Sprint(i, "-"), "", 10)
			time.Sleep(300 * time.Millisecond)
		}
		r.after(t, s, time.Minute, state{got: 2000, aside: 1})
	}, r.target())
}

func TestSetAsideSurvivesAndIsSentAgain(t *testing.T) {
	dir := t.TempDir()
	r := &receiver{rule: picky(sink.Refused)}
	session(t, dir, func(t *testing.T, s *Stream) {
		emit(s, "bad", "", 3)
		r.after(t, s, time.Second, state{pending: 3, down: true})
		emit(s, "good", "", 1)
		r.after(t, s, 10*time.Second, state{got: 1, aside: 3})
	}, r.target())
	session(t, dir, func(t *testing.T, s *Stream) {
		r.after(t, s, time.Minute, state{got: 1, aside: 3})
		taken, left, err := s.Resend(t.Context(), Selection{})
		if err != nil || taken != 0 || len(left[0].Events) != 3 || left[0].Events[1].Reason != "no bad1" || left[0].Events[1].Queued {
			t.Errorf("%d taken, %+v, %v", taken, left, err)
		}
		for _, wrong := range []Selection{{Sink: "kafka"}, {IDs: []string{"bad0", "good0"}}} {
			if n, err := s.Discard(t.Context(), wrong); n != 0 || !errors.Is(err, ErrNoSuchItem) {
				t.Errorf("%+v: %d discarded, %v", wrong, n, err)
			}
		}
		r.after(t, s, time.Minute, state{got: 1, aside: 3})
		r.follow(always(sink.Taken))
		if taken, _, err := s.Resend(t.Context(), Selection{IDs: []string{"bad0"}}); taken != 1 || err != nil {
			t.Errorf("%d taken, %v", taken, err)
		}
		if n, err := s.Discard(t.Context(), Selection{Sink: "webhook:x", IDs: []string{"bad2"}}); n != 1 || err != nil {
			t.Errorf("%d discarded, %v", n, err)
		}
	}, r.target())
	session(t, dir, func(t *testing.T, s *Stream) {
		r.after(t, s, time.Minute, state{got: 2, aside: 1})
		if all, _ := s.SetAside(Selection{}); all[0].Events[0].Event.ID != "bad1" {
			t.Errorf("%+v", all)
		}
	}, r.target())
}

func TestUnwritableStoreLosesNothing(t *testing.T) {
	dir := t.TempDir()
	obstacle := filepath.Join(dir, "set-aside")
	if err := os.WriteFile(obstacle, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	r := &receiver{rule: picky(sink.Refused)}
	session(t, dir, func(t *testing.T, s *Stream) {
		emit(s, "bad", "", 1)
		emit(s, "good", "", 1)
		time.Sleep(time.Minute)
		emit(s, "later", "", 5)
		r.after(t, s, time.Second, state{got: 6, pending: 1})
		if w := s.Warnings(); len(w) != 1 || !strings.Contains(w[0], "check node.data_dir") {
			t.Errorf("warnings: %q", w)
		}
		os.Remove(obstacle)
		r.after(t, s, time.Minute, state{got: 6, aside: 1})
		if w := s.Warnings(); w != nil {
			t.Errorf("warnings: %q", w)
		}
	}, r.target())
}

func TestStoredSetAside(t *testing.T) {
	for _, damaged := range []string{"", `{"version":1,"eve`, `{"version":2}`} {
		dir := t.TempDir()
		if err := os.CopyFS(dir, os.DirFS("testdata/set-aside-1")); err != nil {
			t.Fatal(err)
		}
		path := filepath.Join(dir, "set-aside", "webhook.x", "damaged.json")
		os.WriteFile(path, []byte(damaged), 0o600)
		r := &receiver{rule: always(sink.Taken)}
		session(t, dir, func(t *testing.T, s *Stream) {
			r.after(t, s, time.Second, state{got: 1, aside: 1}) // one of the two was queued
			if w := s.Warnings(); len(w) != 1 || !strings.Contains(w[0], path) {
				t.Errorf("warnings: %q", w)
			}
		}, r.target())
		if text, err := os.ReadFile(path); err != nil || string(text) != damaged {
			t.Errorf("the damaged file is now %q: %v", text, err)
		}
	}
}

func TestNewSettingsRepeatNothing(t *testing.T) {
	before := &receiver{rule: picky(sink.Refused)}
	after := &receiver{rule: picky(sink.Refused)}
	session(t, t.TempDir(), func(t *testing.T, s *Stream) {
		emit(s, "bad", "", 1)
		want := emit(s, "e", "", 500)
		time.Sleep(150 * time.Millisecond)
		s.Use([]Target{after.target()})
		time.Sleep(time.Minute)
		first, _ := before.received()
		second, _ := after.received()
		got := slices.Concat(first, second)
		slices.Sort(got)
		slices.Sort(want)
		if len(first) == 0 || len(second) == 0 || !slices.Equal(got, want) || s.Stats()[0].SetAside != 1 {
			t.Errorf("%d and %d events arrived: %+v", len(first), len(second), s.Stats())
		}
	}, before.target())
}
