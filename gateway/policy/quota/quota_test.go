package quota

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"
	"pgregory.net/rapid"

	"weir/internal/base/mono"
	"weir/internal/files/store"
	"weir/limiter"
	"weir/limiter/escrow"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// fakeStore is a store in memory. Each call waits for gate, if there is one, and then fails with err, if there is one.
type fakeStore struct {
	mu      sync.Mutex
	gate    chan struct{}
	err     error
	disk    map[[16]byte]store.Count // by key
	notes   map[string][]byte
	entered chan string // calls, as they begin
	expired map[string]int64
	kept    []string // policies of the last Retain
	closed  bool
}

func newFakeStore() *fakeStore {
	return &fakeStore{
		disk:    map[[16]byte]store.Count{},
		notes:   map[string][]byte{},
		expired: map[string]int64{},
		entered: make(chan string, 1000),
	}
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
	return s.err
}

func (s *fakeStore) Load(string, func(store.Record)) error { return s.enter("load") }

func (s *fakeStore) LoadNote(name string, read func([]byte) error) error {
	if note, ok := s.notes[name]; ok {
		return read(note)
	}
	return nil
}

func (s *fakeStore) LoadCounts(_ int64, each func(*store.Count) error) error {
	for _, c := range s.disk {
		if err := each(&c); err != nil {
			return err
		}
	}
	return nil
}

func (s *fakeStore) SaveCounts(counts []store.Count, notes map[string][]byte) error {
	if err := s.enter("save"); err != nil {
		return err
	}
	for _, c := range counts {
		s.disk[c.Key] = c
	}
	maps.Copy(s.notes, notes)
	return nil
}

func (s *fakeStore) Retain(policies []string) error {
	s.kept = policies
	return s.enter("retain")
}

func (s *fakeStore) ExpireCounts(int64, int64) error { return s.enter("expire") }
func (s *fakeStore) Renew() (bool, error)            { return false, nil }

// used returns what a gateway that starts with this store finds of a key.
func (s *fakeStore) used(t *testing.T, key uint64) int64 {
	t.Helper()
	g := newGateway(t, "")
	w := &writer{log: g.log, epoch: g.epoch, ledger: &g.ledger, store: s}
	mustDo(t, w.restore(nil))
	return g.table.Peek(g.request(key, 0)).Used
}

func (s *fakeStore) Expire(policy string, before int64) (int, error) {
	s.expired[policy] = before
	return 0, s.enter("expire")
}
func (s *fakeStore) Skipped() int64 { return 0 }
func (s *fakeStore) Close() error   { s.enter("close"); s.closed = true; return nil }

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

// gateway uses a keeper as the policies do. A configuration is a list of quotas, each with records of an older version.
type gateway struct {
	*Keeper
	table *escrow.Table
}

func newGateway(t *testing.T, names string) *gateway {
	budget := limiter.NewBudget(64 << 20)
	g := &gateway{Keeper: New(slog.New(slog.DiscardHandler), budget, int64(time.Hour)-int64(mono.Now()))}
	node := escrow.NewNode(1, budget.ForCounts())
	g.Keep(node)
	g.table = node.Table(1, g.request(0, 0).Now)
	mustDo(t, renew(t, g, names, time.Minute))
	return g
}

func formersOf(names string) (formers []Former) {
	for name := range strings.FieldsSeq(names) {
		formers = append(formers, Former{Identity: name})
	}
	return formers
}

func renew(t *testing.T, g *gateway, names string, d time.Duration) error {
	_, err := g.Restore(within(t, d), formersOf(names), 128<<20)
	if err == nil {
		g.Activate()
	}
	return err
}

func keeping(t *testing.T, s *fakeStore, names string) *gateway {
	g := newGateway(t, "")
	mustDo(t, g.Open(t.Context(), func() (Store, error) { return s, nil }))
	mustDo(t, renew(t, g, names, time.Minute))
	return g
}

// request asks for units of a key, in a quota of 100 a day.
func (g *gateway) request(key uint64, units int64) *escrow.Request {
	return &escrow.Request{
		Key:   escrow.Key{Hi: 1, Lo: key},
		Units: units,
		Limit: 100,
		Now:   escrow.Time(g.epoch + int64(mono.Now())),
		Until: escrow.Time(24 * time.Hour),
	}
}

func askTimes(g *gateway, n int64) { g.table.Take(g.request(1, n), new(escrow.Result)) }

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
	g.budget.Set(64 << 20)
	quick(t, "a new quota", func() {
		if err := renew(t, g, "q r", 50*time.Millisecond); err == nil || !strings.Contains(err.Error(), "has not responded") {
			t.Errorf("a new quota: %v", err)
		}
	})
	if most := g.budget.Most(); most != 64<<20 {
		t.Errorf("a reload that failed leaves a budget of %d bytes, want 64 MiB", most)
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
	if got := s.used(t, 1); got != 4 {
		t.Errorf("%d on disk, want 4", got)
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

func TestRestoreIsUndone(t *testing.T) {
	g := keeping(t, newFakeStore(), "q")
	before := g.budget.Most()
	undo, err := g.Restore(t.Context(), formersOf("q r"), 2*before)
	mustDo(t, err)
	if got := g.budget.Most(); got != 2*before {
		t.Errorf("the budget is %d bytes after Restore, want %d", got, 2*before)
	}
	undo()
	if got := g.budget.Most(); got != before {
		t.Errorf("the budget is %d bytes after undo, want %d", got, before)
	}
	mustDo(t, g.Close(t.Context()))
}

func TestCleanupKeepsRecentRecordsOfOlderVersions(t *testing.T) {
	s := newFakeStore()
	g := keeping(t, s, "q")
	mustDo(t, g.Close(t.Context()))
	wall := time.Unix(0, g.epoch).Add(expireEvery)
	g.writer.Load().expire(mono.Time(expireEvery), wall)
	if got, want := s.expired["q"], wall.Add(-keepFormerFor).Unix(); got != want {
		t.Errorf("the records before %d are deleted, want those before %d", got, want)
	}
	if !slices.Equal(s.kept, []string{"q"}) {
		t.Errorf("the store keeps the policies %q, want q", s.kept)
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
		g, s := newGateway(t, ""), newFakeStore()
		w := &writer{log: g.log, epoch: g.epoch, ledger: &g.ledger, store: s}
		mustDo(t, w.restore(nil))
		w.active.Store(true)
		for range 20 {
			request := g.request(rapid.Uint64Range(1, 3).Draw(rt, "key"), 1)
			g.table.Take(request, new(escrow.Result))
			if rapid.Bool().Draw(rt, "reset") {
				g.table.Reset(request)
			}
			s.err = rapid.SampledFrom([]error{nil, io.ErrShortWrite}).Draw(rt, "error")
			if w.save() != nil {
				continue
			}
			for key := range uint64(4) {
				if got, want := s.used(t, key), g.table.Peek(g.request(key, 0)).Used; got != want {
					rt.Fatalf("key %d has %d units on disk, want %d", key, got, want)
				}
			}
		}
	})
}
