package proof

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"weir/internal/cluster"
	"weir/internal/usage"
	"weir/internal/usage/books"
	"weir/internal/usage/filebooks"
	"weir/internal/usage/journal"
	"weir/internal/usage/recorder"
	"weir/internal/usage/report"
)

// fleet is gateways with real journals and files, whose calls stay in memory.
type fleet struct {
	*testing.T
	clustered bool
	retain    time.Duration

	mu        sync.Mutex
	running   map[string]*gateway
	strangers []cluster.Stranger
}

func newFleet(t *testing.T, clustered bool) *fleet {
	time.Sleep(time.Until(time.Date(2026, 12, 10, 0, 0, 0, 0, time.UTC)))
	return &fleet{T: t, clustered: clustered, running: map[string]*gateway{}}
}

type gateway struct {
	*fleet
	name, dir string
	meter     *usage.Meter
	keeper    *Keeper
	reader    *report.Reader
	handlers  sync.Map
	end       func()

	isUnreadable atomic.Bool
}

func (g *gateway) Running() []string {
	g.mu.Lock()
	defer g.mu.Unlock()
	return slices.Sorted(maps.Keys(g.running))
}

func (g *gateway) Strangers() []cluster.Stranger {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.strangers
}

func (g *gateway) Rejoin(context.Context) {}

func (g *gateway) Lost() []string  { return nil }
func (g *gateway) Address() string { return "127.0.0.1:" + fmt.Sprint(g.name[0]) }

func (g *gateway) Handle(topic string, h func(context.Context, []byte) ([]byte, error)) {
	g.handlers.Store(topic, h)
}

func (g *gateway) Ask(ctx context.Context, name, topic string, body []byte) ([]byte, error) {
	g.mu.Lock()
	peer := g.running[name]
	g.mu.Unlock()
	if peer == nil {
		return nil, errors.New("it is unreachable")
	}
	h, _ := peer.handlers.Load(topic)
	return h.(func(context.Context, []byte) ([]byte, error))(ctx, body)
}

var (
	byTenant = usage.NewScheme([]string{"tenant"}, nil, "")
	schema   = report.Schema{Zone: time.UTC, By: []string{"tenant"}, Stored: byTenant.Stored}
	billing  = Settings{Probe: schema.Probe(), Billed: true}
	seed     = maphash.MakeSeed()
)

// start runs a gateway on dir, or on a new directory.
func (f *fleet) start(name, dir string) *gateway {
	log := slog.New(slog.DiscardHandler)
	g := &gateway{fleet: f, name: name, dir: cmp.Or(dir, f.TempDir()), meter: usage.NewMeter()}
	g.meter.SetPayers(10)
	rec := recorder.New(recorder.Options{
		Gateway:   name,
		Meter:     g.meter,
		Journal:   journal.Options{Dir: filepath.Join(g.dir, "usage-journal"), MaxBytes: 1 << 20, Retain: f.retain, Log: log},
		OpenBooks: func() (usage.Books, error) { return filebooks.Open(g.dir, books.Options{}) },
		HasBooks:  func() bool { return false },
	})
	held := func(ctx context.Context, names ...string) (books.Journals, error) {
		if g.isUnreadable.Load() {
			return nil, errors.New("the store is closed")
		}
		b, err := rec.Books()
		if err != nil {
			return nil, err
		}
		return b.(books.Inventory).Held(ctx, names...)
	}
	query := func(ctx context.Context, q usage.Query) ([]usage.Sum, error) {
		b, err := rec.Books()
		if err != nil {
			return nil, err
		}
		return b.Query(ctx, q)
	}
	g.keeper = New(Options{
		Gateway:   name,
		DataDir:   g.dir,
		Clustered: f.clustered,
		Recorder:  rec,
		Activity:  &g.meter.Activity,
		Peers:     g,
		Log:       log,
		Held:      held,
	})
	g.reader = report.NewReader(report.Local{
		Name:   name,
		Dir:    g.dir,
		Schema: func() report.Schema { return schema },
		Query:  query,
		Sync:   g.keeper.Checkpoint,
		Stats:  rec.BooksStats,
		Proof:  g.keeper,
	}, g)
	g.keeper.Configure(billing)
	f.mu.Lock()
	f.running[name] = g
	f.mu.Unlock()

	life, cancel := context.WithCancel(context.Background())
	rec.Start()
	g.keeper.Start(life, life)
	var tasks sync.WaitGroup
	tasks.Go(func() { g.keeper.Run(life) })
	tasks.Go(func() { g.reader.Run(life, log) })
	g.end = sync.OnceFunc(func() {
		f.mu.Lock()
		delete(f.running, name)
		f.mu.Unlock()
		cancel()
		tasks.Wait()
		_ = rec.Close(time.Second)
		time.Sleep(time.Second)
	})
	f.Cleanup(g.end)
	time.Sleep(time.Second)
	return g
}

// serve counts requests, and waits until they are delivered and known.
func (g *gateway) serve(tenant string, requests int64) {
	id := usage.ID{Payer: usage.PayerID{Lo: maphash.String(seed, tenant)}}
	g.meter.Activity.Enter()
	g.meter.BeginWithPlan(id, &usage.Counts{Requests: requests}, byTenant, func() usage.Payer { return usage.Payer("tenant=" + tenant) }, usage.Plan{}, "api", nil)
	g.meter.Activity.Leave()
	time.Sleep(2 * heartbeatEvery)
}

func (g *gateway) stop() {
	g.must(g.keeper.Checkpoint(g.Context()))
	g.must(g.keeper.End(g.Context()))
	g.end()
}

// kill ends the gateway without a final count.
func (g *gateway) kill() { g.end() }

func (f *fleet) must(err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

func (f *fleet) copyOf(dir string) string {
	copied := f.TempDir()
	f.must(os.CopyFS(copied, os.DirFS(dir)))
	return copied
}

func (f *fleet) copyFile(name, from, to string) {
	content, err := os.ReadFile(filepath.Join(from, name))
	f.must(err)
	f.must(os.WriteFile(filepath.Join(to, name), content, 0o600))
}

// expect checks the requests of acme in a month, and each gap as gateway:kind:requests. It returns the gaps' IDs.
func (g *gateway) expect(month, want string) (ids []string) {
	g.Helper()
	q, err := schema.Parse(map[string][]string{"month": {month}, "by": {"total"}, "tenant": {"acme"}}, time.Now())
	g.must(err)
	view, err := g.reader.Survey(g.Context())
	g.must(err)
	r, err := view.Report(g.Context(), q)
	g.must(err)
	got := "0"
	if len(r.Rows) > 0 {
		got = r.Table()[1][0]
	}
	for _, gap := range r.Gaps {
		got += fmt.Sprintf(" %s:%s:%d", gap.Gateway, gap.Kind, gap.Requests)
		ids = append(ids, gap.ID)
	}
	for _, gap := range r.Accepted {
		got += fmt.Sprintf(" (%s)", gap.Accepted.Note)
	}
	if got != want || r.Complete != (len(r.Gaps) == 0) {
		g.Fatalf("got %q, complete %v; want %q\n%+v", got, r.Complete, want, r.Gaps)
	}
	return ids
}

func (g *gateway) accept(ids []string, note string) {
	g.Helper()
	_, err := g.keeper.Accept(g.Context(), ids, "ann", note)
	g.must(err)
}
