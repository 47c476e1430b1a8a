package alerts

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// world is a fleet in virtual time whose gateways all see the same conditions.
type world struct {
	*testing.T
	dir string

	mu         sync.Mutex
	reachable  map[string]*Notifier
	conditions []Condition
	silences   []Silence
	refuse     string // the receiver fails for this summary
	got        []string
}

func inWorld(t *testing.T, test func(*world)) {
	synctest.Test(t, func(t *testing.T) { test(&world{T: t, dir: t.TempDir(), reachable: map[string]*Notifier{}}) })
}

func (w *world) do(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

func (w *world) start(name string) *Notifier {
	n := New(Options{Name: name, Path: filepath.Join(w.dir, name), Log: slog.New(slog.DiscardHandler),
		Conditions: func() (c []Condition) { w.do(func() { c = w.conditions }); return c },
		Silences:   func() (s []Silence) { w.do(func() { s = w.silences }); return s },
		AskAll: func(ctx context.Context, body []byte) (replies [][]byte) {
			var peers map[string]*Notifier
			w.do(func() { peers = maps.Clone(w.reachable) })
			for other, peer := range peers {
				if other != name && peers[name] != nil {
					reply, _ := peer.Answer(ctx, body)
					replies = append(replies, reply)
				}
			}
			return replies
		}})
	n.Use([]Receiver{{Name: "ops", Batch: 1, Send: func(_ context.Context, batch []Alert) error {
		w.mu.Lock()
		defer w.mu.Unlock()
		if batch[0].Summary == w.refuse {
			return errors.New("down")
		}
		w.got = append(w.got, name+" "+batch[0].State+" "+batch[0].Summary)
		return nil
	}}}, 10*time.Second)
	w.do(func() { w.reachable[name] = n })
	n.Start()
	w.Cleanup(func() { n.Close(time.Second) })
	time.Sleep(time.Millisecond)
	return n
}

func full(pool string) Condition {
	return Condition{Kind: "pool_full", Labels: Labels{"pool": pool}, Summary: pool}
}

// pass lets the conditions hold for some seconds, and returns the messages of that time.
func (w *world) pass(seconds time.Duration, conditions ...Condition) (got []string) {
	w.do(func() { w.conditions = conditions })
	time.Sleep(seconds * time.Second)
	w.do(func() { got, w.got = w.got, nil })
	return got
}

func (w *world) expect(want string, seconds time.Duration, conditions ...Condition) {
	w.Helper()
	if got := strings.Join(w.pass(seconds, conditions...), ", "); got != want {
		w.Fatalf("got %q, want %q", got, want)
	}
}

func TestFlapping(t *testing.T) {
	inWorld(t, func(w *world) {
		w.start("a")
		slow, faint := full("api"), full("api")
		slow.After, faint.Faint = 30*time.Second, true
		w.expect("", 20, slow)
		w.expect("", 20, faint)
		w.expect("", 20, slow)
		w.expect("", 2)
		w.expect("a firing api", 10, slow)
		for range 5 {
			w.expect("", 9)
			w.expect("", 1, slow)
		}
		w.expect("", 60, faint)
		w.expect("a resolved api", 12)
	})
}

func TestAnAnomalyThatSpreadsIsOneAlert(t *testing.T) {
	inWorld(t, func(w *world) {
		w.start("a")
		w.expect("a firing acme", 10, Condition{Labels: Labels{"anomaly": "1", "tenant": "acme"}, Summary: "acme"})
		w.expect("", 30, Condition{Labels: Labels{"anomaly": "1", "route": "orders"}, Summary: "orders"})
	})
}

func TestTakeover(t *testing.T) {
	inWorld(t, func(w *world) {
		a, b, _ := w.start("a"), w.start("b"), w.start("c")
		w.expect("a firing api", 10, full("api"))
		a.Close(0)
		w.expect("b firing web", 8, full("api"), full("web"))
		w.expect("b resolved api", 12, full("web"))
		w.start("a") // its file says that api is firing
		w.expect("", 30, full("web"))
		w.do(func() { delete(w.reachable, "b") })
		w.expect("", 30, full("web"))
		w.do(func() { w.reachable["b"] = b })
		w.expect("b resolved web", 30)
	})
}

func TestAlertOutlastsAFastRollout(t *testing.T) {
	inWorld(t, func(w *world) {
		old := w.start("first")
		w.expect("first firing api", 10, full("api"))
		for _, name := range []string{"b", "c", "d"} {
			next := w.start(name)
			old.Close(0)
			old = next
			w.expect("", 1, full("api"))
		}
		w.expect("", 30, full("api"))
		w.expect("d resolved api", 12)
	})
}

func TestAFailingReceiverGetsEverythingInOrder(t *testing.T) {
	inWorld(t, func(w *world) {
		w.refuse = "api"
		a := w.start("a")
		w.expect("", 10, full("api"))
		w.expect("a firing web", 120, full("web"))
		w.expect("a resolved web", 120, full("api"))
		if d := a.View().Receivers[0]; d.Pending != 3 || d.Error != "down" {
			w.Errorf("got %+v", d)
		}
		a.Close(0)
		w.refuse = ""
		w.start("a")
		w.expect("a firing api, a resolved api, a firing api", 60, full("api"))
	})
}

func TestSilences(t *testing.T) {
	inWorld(t, func(w *world) {
		w.start("a")
		w.expect("a firing api1", 10, full("api1"))
		w.do(func() {
			w.silences = []Silence{{ID: "s", Match: Labels{"pool": "api*"}, Until: time.Now().Add(time.Minute)}}
		})
		w.expect("a firing web, a resolved api1", 20, full("api2"), full("api3"), full("web"))
		w.expect("a resolved web", 30, full("api3"))
		w.expect("a firing api3", 30, full("api3"))
	})
}

func TestAStormIsBounded(t *testing.T) {
	inWorld(t, func(w *world) {
		w.start("a")
		storm := []Condition{}
		for i := range 500 {
			storm = append(storm, full(fmt.Sprint(i)))
		}
		began := w.pass(30, append(storm, Condition{Kind: "redis_down", Summary: "redis"})...)
		if ended := w.pass(12); len(began) != maxPerKind+2 || len(ended) != len(began) {
			w.Errorf("%d alerts began and %d ended", len(began), len(ended))
		}
	})
}

func TestSavedFiles(t *testing.T) {
	sample, _ := os.ReadFile("testdata/alerts-1.json")
	for text, want := range map[string]string{string(sample): "", `{"version":1,"ale`: "a firing api", `{"version":1,"alerts":{"x":null}}`: "a firing api"} {
		inWorld(t, func(w *world) {
			os.WriteFile(filepath.Join(w.dir, "a"), []byte(text), 0o600)
			a := w.start("a")
			w.expect(want, 20, full("api"))
			w.expect("a resolved api", 12)
			a.Close(0)
			a.ledger.prune(time.Now().Add(keepResolved))
			if err := a.ledger.merge(sample); err != nil || len(a.ledger.Entries) != 0 {
				w.Errorf("a stale copy revived %v: %v", a.ledger.Entries, err)
			}
		})
	}
}

func TestBadSilences(t *testing.T) {
	all := Labels{"kind": "*"}
	for want, r := range map[string]SilenceRequest{
		"\"match\" field is empty": {For: "1h"},
		`label "pol"`:              {Match: Labels{"pol": "api"}},
		"needs a value":            {Match: Labels{"pool": "\n"}},
		"needs an expiry":          {Match: all},
		"not a duration":           {Match: all, For: "5"},
		"in the future":            {Match: all, For: "-1h"},
		"at most one year":         {Match: all, For: "400d"},
	} {
		if _, err := r.Silence(time.Now()); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestReceiverGetsTheSilences(t *testing.T) {
	inWorld(t, func(w *world) {
		r := Receiver{Name: "ops", Batch: 1, Refresh: 20 * time.Second}
		var first sync.Once // the others are refreshes
		r.Send = func(_ context.Context, batch []Alert) error {
			first.Do(func() { w.do(func() { w.got = append(w.got, batch[0].Summary) }) })
			return nil
		}
		r.Silence = func(_ context.Context, silences []Silence) (err error) {
			w.do(func() {
				w.got = append(w.got, fmt.Sprint(len(silences)))
				if w.refuse != "" {
					err = errors.New(w.refuse)
				}
			})
			return err
		}
		a := w.start("a")
		a.Use([]Receiver{r}, time.Second)
		w.start("b") // which has the same silence
		w.expect("", 30)
		w.do(func() {
			w.silences = []Silence{{ID: "s", Match: Labels{"pool": "api"}, Until: time.Now().Add(time.Hour)}}
		})
		w.expect("1, 1", 30)
		w.do(func() {
			w.silences = nil
			w.refuse = "forbidden"
		})
		w.expect("web, 0", 4, full("web")) // b reports the silence for another second
		if got := a.View().Receivers[0].Error; got != "cannot forward silences: forbidden" {
			w.Errorf("the receiver's error is %q", got)
		}
		w.do(func() { w.refuse = "" })
		w.expect("0", 4, full("web"))
		if got := a.View().Receivers[0].Error; got != "" {
			w.Errorf("the error stays: %s", got)
		}
	})
}

func TestTestMessageEndsAReceiversFailure(t *testing.T) {
	inWorld(t, func(w *world) {
		a := w.start("a")
		a.Use([]Receiver{{Name: "ops", Batch: 1, Send: func(_ context.Context, batch []Alert) error {
			if batch[0].Kind == TestKind {
				return nil
			}
			return ErrRejected
		}}}, time.Second)
		w.pass(10, full("api"))
		before := a.View().Receivers[0].Error
		a.Test(w.Context(), "")
		if after := a.View().Receivers[0].Error; before == "" || after != "" {
			w.Errorf("the error was %q, and is %q", before, after)
		}
	})
}

func TestAnAlertIsResolvingWhileItsConditionIsClear(t *testing.T) {
	inWorld(t, func(w *world) {
		a, b := w.start("a"), w.start("b")
		check := func(want bool) {
			w.Helper()
			for _, n := range []*Notifier{a, b} {
				if got := n.View().Alerts[0]; got.Resolving != want {
					w.Errorf("got %+v", got)
				}
			}
		}
		w.expect("a firing api", 10, full("api"))
		check(false)
		w.expect("", 6)
		check(true)
		w.expect("", 6, full("api"))
		check(false)
	})
}

func TestFaintConditionHoldsOnlyWhileItsAlertFires(t *testing.T) {
	faint := []Condition{{Kind: "file_missing", Faint: true}}
	if idle, firing := hold(nil, faint, nil, time.Now()), hold(nil, faint, faint, time.Now()); len(idle) != 0 || len(firing) != 1 {
		t.Errorf("%v holds without an alert, and %v with one", idle, firing)
	}
}
