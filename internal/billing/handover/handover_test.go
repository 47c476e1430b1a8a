package handover

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"weir/internal/base/need"
	"weir/internal/cluster/rpc"
	"weir/internal/usage"
	"weir/internal/usage/books"
	"weir/internal/usage/filebooks"
)

var december = time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC)

// priceChanges is the day whose hours the invoices need.
var priceChanges = december.AddDate(0, 0, 9)

// fleet has gateways with real files, whose calls stay in memory.
type fleet map[string]*gateway

type gateway struct {
	*testing.T
	fleet    fleet
	file     *filebooks.Books
	handover *Handover
	handlers map[string]func(context.Context, []byte) ([]byte, error)
	stop     func() // begins the shutdown
}

// start runs a gateway whose file has three requests of each run, in three hours.
func (f fleet) start(t *testing.T, name string, runs ...string) *gateway {
	dir := t.TempDir()
	file, err := filebooks.Open(dir, books.Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { file.Close() })
	g := &gateway{T: t, fleet: f, file: file, handlers: map[string]func(context.Context, []byte) ([]byte, error){}}
	for _, run := range runs {
		for n := range uint64(3) {
			g.count(run, n+1, "tenant=acme")
		}
	}
	stopping, stop := context.WithCancel(t.Context())
	g.stop = stop
	g.handover = New(Options{
		Gateway:    name,
		Dir:        dir,
		Peers:      g,
		Stopping:   stopping,
		NeedsHours: func(day books.Span) bool { return day.Start == priceChanges.Unix() },
		Held:       file.Held,
		Import:     file.Import,
	})
	f[name] = g
	return g
}

func (g *gateway) count(run string, number uint64, payer usage.Payer) {
	row := usage.Row{Key: usage.Key{Payer: payer}, Counts: usage.Counts{Requests: 1}}
	record := usage.Record{Journal: run, Number: number, Minute: december.Add(time.Duration(number) * time.Hour), Rows: []usage.Row{row}}
	if err := g.file.Take(g.Context(), []usage.Record{record}); err != nil {
		g.Fatal(err)
	}
}

func (g *gateway) Running() []string { return slices.Collect(maps.Keys(g.fleet)) }

func (g *gateway) Handle(topic string, h func(context.Context, []byte) ([]byte, error)) {
	g.handlers[topic] = h
}

func (g *gateway) Ask(ctx context.Context, name, topic string, body []byte) ([]byte, error) {
	if h := g.fleet[name].handlers[topic]; h != nil {
		return h(ctx, body)
	}
	return nil, rpc.ErrNoHandler
}

func (g *gateway) leave() error {
	g.stop()
	g.file.Close()
	return g.handover.Give(g.Context())
}

// has checks the runs in the gateway's file, and that their requests are in the daily and in the hourly sums.
func (g *gateway) has(runs ...string) {
	g.Helper()
	held, err := g.file.Held(g.Context())
	if got := slices.Sorted(maps.Keys(held)); err != nil || !slices.Equal(got, runs) {
		g.Fatalf("it has %q, want %q: %v", got, runs, err)
	}
	for _, by := range []string{usage.ByDay, usage.ByHour} {
		sums, err := g.file.Query(g.Context(), usage.Query{From: december, To: december.AddDate(0, 1, 0), By: []string{by}})
		var requests int64
		for _, s := range sums {
			requests += s.Requests
		}
		if err != nil || requests != int64(3*len(runs)) {
			g.Errorf("it has %d requests by %s: %v", requests, by, err)
		}
	}
}

func (g *gateway) leaves() {
	g.Helper()
	if err := g.leave(); err != nil {
		g.Fatal(err)
	}
}

func TestOnlyWhatTheOthersLackIsSent(t *testing.T) {
	f := fleet{}
	a := f.start(t, "a", "a1")
	b := f.start(t, "b", "c1")
	f.start(t, "c", "c1", "c2").leaves()
	a.has("a1", "c2")
	b.has("c1")

	a.leaves()
	b.has("a1", "c1", "c2")
}

func TestStoppingGatewayDoesNotCountAsAHolder(t *testing.T) {
	f := fleet{}
	a := f.start(t, "a", "shared")
	b := f.start(t, "b", "shared")
	c := f.start(t, "c")
	a.stop()
	b.leaves()
	c.has("shared")
}

func TestNextReceiverTakesWhatOneRefuses(t *testing.T) {
	f := fleet{}
	f.start(t, "a").handover.options.Import = func(context.Context, books.History) error { return errors.New("the disk is full") }
	b := f.start(t, "b")
	f.start(t, "c", "c1").leaves()
	b.has("c1")

	if err := b.leave(); err == nil || !strings.Contains(err.Error(), "a: the disk is full") {
		t.Errorf("got %v", err)
	}
}

func TestNoReceiver(t *testing.T) {
	for name, change := range map[string]func(f fleet){
		"all are stopping":     func(f fleet) { f["b"].stop() },
		"the peer has no file": func(f fleet) { f["b"].handover.options.Dir = "" },
		"the peer leaves during the call": func(f fleet) {
			f["b"].handover.options.Held = func(context.Context, ...string) (books.Journals, error) {
				delete(f, "b")
				return nil, errors.New("connection reset")
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := fleet{}
			a := f.start(t, "a", "a1")
			b := f.start(t, "b")
			change(f)
			if err := a.leave(); !errors.Is(err, ErrNoReceiver) {
				t.Errorf("got %v", err)
			}
			b.has()
		})
	}
}

func TestFailedOfferIsReported(t *testing.T) {
	f := fleet{}
	f.start(t, "b").handover.options.Held = func(context.Context, ...string) (books.Journals, error) {
		return nil, errors.New("usage.db is damaged")
	}
	if err := f.start(t, "a", "a1").leave(); fmt.Sprint(err) != "b: usage.db is damaged" {
		t.Errorf("got %v", err)
	}
}

func TestOversizedPartDoesNotHoldBackTheOthers(t *testing.T) {
	f := fleet{}
	a := f.start(t, "a", "a1")
	b := f.start(t, "b")
	a.count("a2", 1, usage.Payer("tenant="+strings.Repeat("x", maxPart)))
	if err := a.leave(); err == nil || !strings.Contains(err.Error(), "run a2 is larger than 60 MiB") {
		t.Errorf("got %v", err)
	}
	b.has("a1")
}

// TestLongRun has the 1,000 tenants and 20 routes of make bench-books for 120 days. To save time, each day's traffic
// is in one hour, which leaves the size of the daily totals as it is.
func TestLongRun(t *testing.T) {
	need.Long(t) // It writes 200 MB.
	const days = 120
	rows := make([]usage.Row, 1000*20)
	var perDay int64
	for i := range rows {
		n := int64(24 * (1 + i%720))
		perDay += n
		rows[i].Key = usage.Key{Payer: usage.Payer(fmt.Sprint("tenant=tenant-", i/20)), Route: fmt.Sprint("route-", i%20)}
		rows[i].Counts = usage.Counts{
			Requests: n, Refused: n / 20, Errors: n / 100, Units: n,
			BytesIn: n * 500, BytesOut: n * 4000, Time: time.Duration(n * 20_123_457),
		}
	}
	f := fleet{}
	a := f.start(t, "a")
	b := f.start(t, "b")
	for day := range days {
		record := usage.Record{Journal: "a1", Number: uint64(day + 1), Minute: december.AddDate(0, 0, day), Rows: rows}
		if err := a.file.Take(t.Context(), []usage.Record{record}); err != nil {
			t.Fatal(err)
		}
	}
	a.leaves()

	sums, err := b.file.Query(t.Context(), usage.Query{From: december, To: december.AddDate(1, 0, 0), By: []string{usage.ByDay}})
	if err != nil || len(sums) != days || slices.ContainsFunc(sums, func(s usage.Sum) bool { return s.Requests != perDay }) {
		t.Errorf("got %+v, %v; want %d days with %d requests each", sums, err, days, perDay)
	}
	byHour := func(day time.Time) ([]usage.Sum, error) {
		return b.file.Query(t.Context(), usage.Query{From: day, To: day.AddDate(0, 0, 1), By: []string{usage.ByHour}})
	}
	if sums, err := byHour(priceChanges); err != nil || len(sums) != 1 || sums[0].Requests != perDay {
		t.Errorf("the day of the price change has %+v, %v", sums, err)
	}
	if sums, err := byHour(december); !errors.As(err, new(*books.RangeError)) {
		t.Errorf("a folded day has %+v, %v", sums, err)
	}
}
