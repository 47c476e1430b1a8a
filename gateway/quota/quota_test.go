package quota

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"runtime"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"
	"pgregory.net/rapid"

	"weir/internal/base/mono"
	"weir/limiter"
	"weir/store"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// fakeStore is a store in memory. Each call waits for gate, if there is one, and then fails with err, if there is one.
type fakeStore struct {
	mu      sync.Mutex
	gate    chan struct{}
	err     error
	only    string // what err is for; empty: everything
	disk    map[string]map[[16]byte]store.Record
	entered chan string // calls, as they begin
	expired map[string]int64
	closed  bool
}

func newFakeStore() *fakeStore {
	return &fakeStore{disk: map[string]map[[16]byte]store.Record{}, expired: map[string]int64{}, entered: make(chan string, 1000)}
}

// set makes the disk hang until hang is closed (nil: not at all), and then fail.
func (s *fakeStore) set(hang chan struct{}, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.gate, s.err = hang, err
}

func (s *fakeStore) enter(what string) error {
	s.entered <- what
	s.mu.Lock()
	gate := s.gate
	s.mu.Unlock()
	if gate != nil {
		<-gate
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.only != "" && s.only != what {
		return nil
	}
	return s.err
}

func (s *fakeStore) Load(policy string, each func(store.Record)) error {
	if err := s.enter("load"); err != nil {
		return err
	}
	for _, r := range s.disk[policy] {
		each(r)
	}
	return nil
}

func (s *fakeStore) Save(batch []store.Change) error {
	if err := s.enter("save"); err != nil {
		return err
	}
	for _, c := range batch {
		if s.disk[c.Policy] == nil {
			s.disk[c.Policy] = map[[16]byte]store.Record{}
		}
		s.disk[c.Policy][c.Key] = c.Record
	}
	return nil
}

func (s *fakeStore) Expire(policy string, before int64) (int, error) {
	s.expired[policy] = before
	return 0, s.enter("expire")
}
func (s *fakeStore) Retain([]string) error { return s.enter("retain") }
func (s *fakeStore) Skipped() int64        { return 0 }
func (s *fakeStore) Close() error          { s.enter("close"); s.closed = true; return nil }

func (s *fakeStore) await(t *testing.T, what string) {
	t.Helper()
	for end := time.After(10 * time.Second); ; {
		select {
		case got := <-s.entered:
			if got == what {
				return
			}
		case <-end:
			t.Fatalf("no %s", what)
		}
	}
}

// gateway uses a keeper as the policies do. A configuration is a list of names, each a quota of 10 a month.
type gateway struct {
	*Keeper
	quotas []*Quota
}

func newGateway(t *testing.T, names string) *gateway {
	g := &gateway{Keeper: New(slog.New(slog.DiscardHandler), limiter.NewBudget(64<<20), mono.Time(0).Wall().UnixNano())}
	mustDo(t, renew(t, g, names, time.Minute))
	return g
}

func (g *gateway) compile(t *testing.T, names string) (quotas []*Quota) {
	month := limiter.Calendar{Period: "month", Location: time.UTC}
	for _, name := range strings.Fields(names) {
		l, err := limiter.New(name, limiter.Spec{Algorithm: limiter.Quota, Rate: limiter.Rate{N: 10, Burst: 10}, Calendar: month},
			limiter.Options{Budget: g.budget, Epoch: g.epoch, Track: true})
		mustDo(t, err)
		quotas = append(quotas, &Quota{name, l, month})
	}
	return quotas
}

func renew(t *testing.T, g *gateway, names string, d time.Duration) error {
	quotas := g.compile(t, names)
	_, err := g.Load(within(t, d), quotas, 64<<20)
	if err == nil {
		g.Install(quotas)
		g.quotas = quotas
	}
	return err
}

func keeping(t *testing.T, s *fakeStore, names string) *gateway {
	g := newGateway(t, "")
	mustDo(t, g.Open(t.Context(), func() (Store, error) { return s, nil }))
	mustDo(t, renew(t, g, names, time.Minute))
	return g
}

var key = limiter.Key{Hi: 1, Lo: 2}

func askTimes(g *gateway, n int64) {
	for _, q := range g.quotas {
		q.Limiter.Take(key, n, mono.Now())
	}
}

func (g *gateway) left(i int) int64 { return g.quotas[i].Limiter.Peek(key, 0, mono.Now()).Left }

// letGo waits until the keeper has released the removed quotas.
func letGo(t *testing.T, g *gateway) {
	t.Helper()
	for end := time.Now().Add(10 * time.Second); g.Holds([]string{"q", "r"}[len(g.quotas)]); time.Sleep(20 * time.Millisecond) {
		if runtime.GC(); time.Now().After(end) {
			t.Fatal("an unused limiter is kept")
		}
	}
}

func within(t *testing.T, d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), d)
	t.Cleanup(cancel)
	return ctx
}

func mustDo(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// quick fails the test if f takes longer than what waits for no disk may.
func quick(t *testing.T, what string, f func()) {
	t.Helper()
	begin := time.Now()
	if f(); time.Since(begin) > time.Second {
		t.Errorf("%s took %v", what, time.Since(begin))
	}
}

// TestHungDisk: with a disk that does not answer, everything but what needs it goes on, and what needs it says so in time.
func TestHungDisk(t *testing.T) { synctest.Test(t, hungDisk) }

func hungDisk(t *testing.T) {
	s := newFakeStore()
	g := keeping(t, s, "q")
	hang := make(chan struct{})
	s.set(hang, nil)
	askTimes(g, 3)
	s.await(t, "save")
	quick(t, "a request", func() { askTimes(g, 1) })
	used := g.budget.Used()
	quick(t, "a new quota", func() {
		if err := renew(t, g, "q r", 50*time.Millisecond); err == nil || !strings.Contains(err.Error(), "has not responded") {
			t.Errorf("a new quota: %v", err)
		}
	})
	if g.budget.Used() != used {
		t.Errorf("a reload that failed keeps %d bytes", g.budget.Used()-used)
	}
	quick(t, "other reloads", func() {
		mustDo(t, renew(t, g, "", time.Minute))
	})
	quick(t, "the end", func() {
		if err := g.Close(within(t, 50*time.Millisecond)); err == nil || !strings.Contains(err.Error(), "are lost") {
			t.Errorf("the end: %v", err)
		}
	})
	close(hang)
	if err := g.Close(within(t, 10*time.Second)); err != nil || !s.closed {
		t.Errorf("when it answers again: %v", err)
	}
	for _, records := range s.disk {
		for _, r := range records {
			if r.Used != 4 {
				t.Errorf("%d on disk, want 4", r.Used)
			}
		}
	}
	if len(s.disk) != 1 {
		t.Errorf("%d policies on disk", len(s.disk))
	}
}

// TestHungDiskFailsAtOnce: once it is known that the disk hangs, nobody waits for it any more.
func TestHungDiskFailsAtOnce(t *testing.T) { synctest.Test(t, hungDiskFailsAtOnce) }

func hungDiskFailsAtOnce(t *testing.T) {
	s := newFakeStore()
	g := keeping(t, s, "q")
	hang := make(chan struct{})
	s.set(hang, nil)
	askTimes(g, 1)
	s.await(t, "save")
	g.writer.Load().busy.Store(int64(mono.Now().Add(-2 * hungAfter)))
	quick(t, "a new quota", func() {
		if err := renew(t, g, "q r", time.Minute); err == nil {
			t.Error("no error")
		}
	})
	g.Watch(mono.Now())
	if !g.hung {
		t.Error("nothing is said")
	}
	close(hang)
	mustDo(t, g.Close(t.Context()))
	if g.Watch(mono.Now()); g.hung {
		t.Error("it is not taken back")
	}
}

// TestQuotaGoesAndReturns: a policy that is removed and added again forgets nothing, whether or not the disk takes it meanwhile.
func TestQuotaGoesAndReturns(t *testing.T) {
	for name, broken := range map[string]error{"fine": nil, "full": errors.New("no space left on device")} {
		s := newFakeStore()
		s.only = "save"
		g := keeping(t, s, "q")
		askTimes(g, 2)
		s.await(t, "save")
		s.set(nil, broken)
		askTimes(g, 2)
		for i := 0; broken != nil && i < 2; i++ {
			s.await(t, "save") // it is tried again, though nothing has changed since
		}
		for i := range 4 {
			mustDo(t, renew(t, g, "", time.Minute))
			if i >= 2 {
				letGo(t, g) // else it gets the limiter that it had
			}
			mustDo(t, renew(t, g, "q", time.Minute))
			if got := g.left(0); got != 6 {
				t.Errorf("%s: %d left, want 6", name, got)
			}
		}
		s.set(nil, nil)
		mustDo(t, g.Close(t.Context()))
		g = keeping(t, s, "q") // another process, as it were
		if got := g.left(0); got != 6 {
			t.Errorf("%s: %d left in the next life, want 6", name, got)
		}
		mustDo(t, g.Close(t.Context()))
	}
}

// TestLoadIsUndone: a configuration that comes to nothing gives back the memory of what was loaded for it.
func TestLoadIsUndone(t *testing.T) {
	s := newFakeStore()
	g := keeping(t, s, "q r")
	askTimes(g, 3)
	mustDo(t, renew(t, g, "q", time.Minute))
	letGo(t, g)
	before := g.budget.Used()
	undo, err := g.Load(t.Context(), g.compile(t, "q r"), 64<<20)
	if mustDo(t, err); g.budget.Used() <= before {
		t.Error("nothing was loaded")
	}
	undo()
	if got := g.budget.Used(); got != before {
		t.Errorf("%d bytes in use, want %d", got, before)
	}
	mustDo(t, renew(t, g, "q r", time.Minute))
	if got := g.left(1); got != 7 {
		t.Errorf("%d left, want 7", got)
	}
	mustDo(t, g.Close(t.Context()))
}

// TestPendingIsNewer: what is pending counts, and not what the disk has of the same key, also where that is more.
func TestPendingIsNewer(t *testing.T) {
	s := newFakeStore()
	g := keeping(t, s, "q")
	mustDo(t, g.Close(t.Context()))
	v := g.quotas[0]
	start, _ := v.Calendar.Around(mono.Now().Wall())
	window := start.Unix()
	k := func(n uint64) limiter.Key { return limiter.Key{Lo: n} }
	mustDo(t, s.Save(pending{v.Identity: {k(1): {window, 8}, k(2): {window, 3}, k(4): {window - 1, 9}}}.changes()))
	g.counts.pending = pending{"q": {k(1): {window, 5}, k(3): {window, 2}}, "another": {k(2): {window, 9}}}
	mustDo(t, g.writer.Load().load(&loading{quotas: g.quotas}))
	for n, want := range []int64{10, 5, 7, 8, 10} {
		if got := v.Limiter.Peek(k(uint64(n)), 0, mono.Now()).Left; got != want {
			t.Errorf("key %d: %d left, want %d", n, got, want)
		}
	}
}

// TestExpiry is a table of time since the start, and of what the wall clock is off by then.
func TestExpiry(t *testing.T) {
	s := newFakeStore()
	g := keeping(t, s, "q")
	mustDo(t, g.Close(t.Context()))
	f := func(after, skew time.Duration, want bool) {
		t.Helper()
		k := g.writer.Load()
		clear(s.expired)
		now := mono.Time(after)
		k.expire(now, time.Unix(0, g.epoch+int64(now)).Add(skew))
		if len(s.expired) > 0 != want {
			t.Errorf("%v after the start, off by %v: %v", after, skew, s.expired)
		}
	}
	f(0, 0, false)
	f(59*time.Minute, 0, false)
	f(time.Hour, 0, true)
	f(61*time.Minute, 0, false)
	f(2*time.Hour, 2*time.Minute, false)
	f(3*time.Hour, -365*24*time.Hour, false)
	f(4*time.Hour, -30*time.Second, true)
}

func TestOutdated(t *testing.T) {
	f := func(period, now, want string) {
		t.Helper()
		at, err := time.Parse(time.DateTime, now)
		mustDo(t, err)
		if got := time.Unix(outdated(limiter.Calendar{Period: period}, at), 0).UTC().Format(time.DateTime); got != want {
			t.Errorf("%s at %s: %s, want %s", period, now, got, want)
		}
	}
	f("month", "2026-03-31 12:00:00", "2026-01-01 00:00:00")
	f("month", "2026-03-01 00:00:00", "2026-01-01 00:00:00")
	f("day", "2026-03-01 00:00:01", "2026-02-27 00:00:00")
	f("hour", "2026-03-01 00:59:59", "2026-02-28 22:00:00")
	f("week", "2026-03-01 12:00:00", "2026-02-09 00:00:00")
}

// TestBrokenStore: what cannot be read fails the reload, and what cannot be opened too.
func TestBrokenStore(t *testing.T) {
	s := newFakeStore()
	g := keeping(t, s, "q")
	broken := errors.New("input/output error")
	s.set(nil, broken)
	if err := renew(t, g, "q r", time.Minute); !errors.Is(err, broken) {
		t.Errorf("a new quota: %v", err)
	}
	askTimes(g, 1)
	if err := g.Close(t.Context()); !errors.Is(err, broken) || !strings.Contains(err.Error(), "are lost") {
		t.Errorf("the end: %v", err)
	}
	g = newGateway(t, "")
	if err := g.Open(t.Context(), func() (Store, error) { return nil, broken }); !errors.Is(err, broken) {
		t.Errorf("open: %v", err)
	}
	if err := renew(t, g, "q", time.Minute); err != nil {
		t.Errorf("a quota that is to be kept nowhere, after that: %v", err)
	}
	mustDo(t, g.Close(t.Context()))
}

// TestHungOpen: a store that opens too late is closed again, and until then there is no second attempt.
func TestHungOpen(t *testing.T) {
	s, hang := newFakeStore(), make(chan struct{})
	g := newGateway(t, "")
	open := func() (Store, error) { <-hang; return s, nil }
	if err := g.Open(within(t, 20*time.Millisecond), open); err == nil {
		t.Fatal("no error")
	}
	if err := g.Open(t.Context(), open); err == nil || !strings.Contains(err.Error(), "earlier attempt") {
		t.Errorf("a second attempt: %v", err)
	}
	mustDo(t, g.Close(within(t, 0))) // nothing is lost
	close(hang)
	mustDo(t, g.Close(t.Context()))
	if !s.closed {
		t.Error("it is not closed")
	}
	s = newFakeStore()
	mustDo(t, g.Open(t.Context(), func() (Store, error) { return s, nil }))
	mustDo(t, g.Close(t.Context()))
}

// TestNothingIsWrittenForNothing: a store that was opened for a configuration that came to nothing is closed as it was.
func TestNothingIsWrittenForNothing(t *testing.T) {
	g := newGateway(t, "q")
	s := newFakeStore()
	mustDo(t, g.Open(t.Context(), func() (Store, error) { return s, nil }))
	askTimes(g, 1)
	mustDo(t, g.Close(t.Context()))
	if len(s.disk) != 0 || !s.closed {
		t.Errorf("%v is on disk, closed: %v", s.disk, s.closed)
	}
}

// TestNothingIsKeptByWhatFailed: a store that did not open in time is forgotten by the configurations that come after, with a quota or
// without one. When it opens after all, nothing is written there, and an end before that has lost nothing.
func TestNothingIsKeptByWhatFailed(t *testing.T) {
	for _, policies := range []string{"", "q"} {
		g, s, hang := newGateway(t, policies), newFakeStore(), make(chan struct{})
		askTimes(g, 3)
		if err := g.Open(within(t, 20*time.Millisecond), func() (Store, error) { <-hang; return s, nil }); err == nil {
			t.Error("no error")
		}
		mustDo(t, renew(t, g, policies, time.Minute))
		g.writer.Load().busy.Store(int64(mono.Now().Add(-2 * hungAfter)))
		if g.Watch(mono.Now()); g.hung {
			t.Error("it is said that quotas cannot be kept")
		}
		if err := g.Close(within(t, 20*time.Millisecond)); err != nil {
			t.Errorf("the end, with %q: %v", policies, err)
		}
		close(hang)
		<-g.writer.Load().done
		if len(s.disk) != 0 || !s.closed {
			t.Errorf("%v is on disk, closed: %v", s.disk, s.closed)
		}
	}
}

// Whichever writes fail, the next good one leaves the latest count of every key on disk.
func TestFailedWritesAreRetried(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		g, s := newGateway(t, "q r"), newFakeStore()
		w := &writer{log: g.log, counts: &g.counts, store: s}
		w.active.Store(true)
		for range 20 {
			l, k := g.quotas[rapid.IntRange(0, 1).Draw(rt, "quota")].Limiter, limiter.Key{Lo: rapid.Uint64Range(1, 3).Draw(rt, "key")}
			if l.Take(k, 1, mono.Now()); rapid.Bool().Draw(rt, "reset") {
				l.Reset(k, mono.Now())
			}
			s.err = rapid.SampledFrom([]error{nil, io.ErrShortWrite}).Draw(rt, "error")
			if w.save() != nil {
				continue
			}
			for _, q := range g.quotas {
				for n := range byte(4) {
					if got, want := s.disk[q.Identity][[16]byte{15: n}].Used, 10-q.Limiter.Peek(limiter.Key{Lo: uint64(n)}, 0, mono.Now()).Left; got != want {
						rt.Fatalf("%d on disk, want %d", got, want)
					}
				}
			}
		}
	})
}
