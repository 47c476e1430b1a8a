package report

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"weir/internal/telemetry"
	"weir/internal/usage"
)

var schema = Schema{
	Zone:   time.FixedZone("India", 19800),
	By:     []string{"tenant"},
	Stored: func(_, v string) string { return strings.ToUpper(v) },
}

// cluster is gateways in memory, by name. It forgets a gateway at once.
type cluster map[string]*gateway

type gateway struct {
	*Reader
	cluster
	handlers map[string]func(context.Context, []byte) ([]byte, error)
	schema   Schema
	stats    telemetry.SinkStats
	stuck    error
	fault    error
	queries  atomic.Int64
}

func (c cluster) Running() []string { return slices.Sorted(maps.Keys(c)) }
func (c cluster) Lost() []string    { return nil }

func (c cluster) Ask(ctx context.Context, name, topic string, body []byte) ([]byte, error) {
	return c[name].handlers[topic](ctx, body)
}

func (g *gateway) Handle(topic string, h func(context.Context, []byte) ([]byte, error)) {
	g.handlers[topic] = h
}

// start adds a gateway whose books hold one request, and lets it run for a second.
func (c cluster) start(name, dir, database string) *gateway {
	g := &gateway{cluster: c, schema: schema, handlers: map[string]func(context.Context, []byte) ([]byte, error){}}
	local := Local{Name: name, Dir: dir, Schema: func() Schema { return g.schema },
		Sync: func(context.Context) error { return g.stuck }, Stats: func() telemetry.SinkStats { return g.stats },
		Query: func(_ context.Context, q usage.Query) ([]usage.Sum, error) {
			g.queries.Add(1)
			return []usage.Sum{{Key: usage.Key{Payer: usage.NewPayer(q.Where)}, Counts: usage.Counts{Requests: 1}}}, g.fault
		}}
	if database != "" {
		local.SharedID = func(context.Context) (string, error) { return database, nil }
	}
	g.Reader, c[name] = NewReader(local, g), g
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	g.Run(ctx, slog.Default())
	return g
}

// expect checks a month's requests and gaps.
func (g *gateway) expect(t *testing.T, month, want string) {
	t.Helper()
	q, _ := schema.Parse(url.Values{"month": {month}}, time.Now())
	v, err := g.Survey(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	r, err := v.Report(t.Context(), q)
	if err != nil {
		t.Fatal(err)
	}
	got := r.Table()[1][1]
	for _, gap := range r.Gaps {
		got += " " + gap.Gateway + ":" + gap.Kind
	}
	if got != want || r.Complete != (len(r.Gaps) == 0) {
		t.Errorf("got %q, complete %v; want %q", got, r.Complete, want)
	}
}

func TestBooksCountOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := cluster{}
		a, b, c, d := all.start("a", "", ""), all.start("b", "", "one"), all.start("c", "", "one"), all.start("d", "", "two")
		a.expect(t, "", "3")
		c.expect(t, "", "3")
		b.schema.Zone, c.stuck, d.fault = time.UTC, errors.New("slow"), errors.New("broken")
		a.expect(t, "", "2 b:settings c:undelivered d:unreached")
		b.stats.Dropped, c.stats.Pending = 1, 1
		b.Retire(t.Context())
		c.Retire(t.Context())
		delete(all, "b")
		delete(all, "c")
		a.expect(t, "", "1 b:dropped c:unreached d:unreached")
	})
}

func TestGoneGatewaysAreRemembered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all, dir := cluster{}, t.TempDir()
		all.start("a", "", "")
		all.start("b", dir, "")
		clear(all)
		time.Sleep(40 * 24 * time.Hour)
		all.start("renamed", dir, "")
		c := all.start("c", "", "")
		c.expect(t, "last", "2 a:unreached")
		c.expect(t, "", "2")
		all.start("a", "", "")
		c.expect(t, "last", "3 a:lost")
	})
}

func TestCopiedDirectory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all, dir, clone := cluster{}, t.TempDir(), t.TempDir()
		a := all.start("a", dir, "")
		if err := os.CopyFS(clone, os.DirFS(dir)); err != nil {
			t.Fatal(err)
		}
		b := all.start("b", clone, "")
		a.expect(t, "", "2 b:copied")
		time.Sleep(40 * 24 * time.Hour)
		b.expect(t, "", "2")
		delete(all, "a")
		b.expect(t, "", "1 a:unreached")
	})
}

func TestReplacedBooks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		cluster{}.start("a", dir, "one")
		a := cluster{}.start("a", dir, "one")
		a.expect(t, "", "1")
		a.merge(map[string]service{"a": {Dropped: map[int64]time.Time{time.Now().Unix() - 1: time.Now().UTC()}}})
		a.expect(t, "", "1 a:dropped")
		cluster{}.start("a", dir, "two").expect(t, "", "1 a:lost")
	})
	for change, lost := range map[[2]string]bool{{"", ownBooks}: false, {ownBooks, "database"}: false, {ownBooks, ""}: true} {
		r := roster{Books: change[0]}
		if r.noteBooks(change[1], time.Unix(1, 0)); r.Moved.IsZero() == lost {
			t.Errorf("%q: moved at %v", change, r.Moved)
		}
	}
}

func TestRenamedPayersConcernOnlyInvoices(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start, a := time.Now(), cluster{}.start("a", "", "")
		a.schema.By = []string{"tenant", "plan"}
		a.expect(t, "", "1")
		v, err := a.Survey(t.Context())
		if end := start.Add(time.Hour); err != nil || v.Coverage(start, end).Complete || !v.Coverage(time.Now(), end).Complete {
			t.Error(v, err)
		}
	})
}

func TestStoredRoster(t *testing.T) {
	r, err := loadRoster("testdata", "new-name", false, time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC))
	if err != nil || r.Gateways["gone"].Last.Day() != 5 || !r.Gateways["old-name"].retired() {
		t.Errorf("%+v, %v", r, err)
	}
}

func TestCallersAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := cluster{}.start("a", "", "")
		g.stuck = errors.New("slow")
		callers := NewCallers(g.Reader)
		for _, flood := range []struct{ payers, years, answers, queries int }{
			{1, 1, payerAnswers, 1}, {1, 100, payerQueries, payerQueries}, {300, 1, roundQueries, roundQueries},
		} {
			answers := 0
			for i := range 300 {
				r, err := callers.Report(t.Context(), map[string]string{"tenant": fmt.Sprint("t", i%flood.payers)},
					url.Values{"month": {fmt.Sprint(2000+i%flood.years, "-01")}, "tenant": {"other"}})
				if errors.Is(err, ErrBusy) {
					continue
				}
				if answers++; err != nil || r.Table()[1][0] != fmt.Sprint("T", i%flood.payers) || r.Complete || r.Gaps != nil {
					t.Fatalf("%+v, %v", r, err)
				}
			}
			if queries := int(g.queries.Swap(0)); answers != flood.answers || queries != flood.queries {
				t.Errorf("%+v: %d answers from %d queries", flood, answers, queries)
			}
			time.Sleep(Round)
		}
	})
}

func TestParse(t *testing.T) {
	for query, want := range map[string]string{
		"":                                       "01-01 00:00 02-01 00:00 [tenant] map[]",
		"month=last&by=total":                    "12-01 00:00 01-01 00:00 [] map[]",
		"by=Route,hour&tenant=a&where.route=r":   "[route hour] map[route:r tenant:A]",
		"from=2026-12-05T10:00:00Z":              "12-05 15:00 02-01 00:00",
		"from=&by=&to=2026-11-05T10:00:01+05:30": "11-01 00:00 11-05 11:00 [tenant]",
		"month=2026-13":                          "not a month",
		"month=2026-12&to=2027-01":               "either `month`",
		"from=yesterday":                         "not a valid time",
		"from=2026-12-05&to=2026-12-05":          "before the end time",
		"by=hour,day":                            "not both",
		"tenant=a&tenant=b":                      "specify it only once",
	} {
		params, _ := url.ParseQuery(query)
		q, err := schema.Parse(params, time.Date(2026, 12, 31, 20, 0, 0, 0, time.UTC))
		if got := fmt.Sprintln(q.From.Format("01-02 15:04"), q.To.Format("01-02 15:04"), q.By, q.Where, err); !strings.Contains(got, want) {
			t.Errorf("%s: got %s", query, got)
		}
	}
}

func TestTablesDefuseCells(t *testing.T) {
	if got := string(Table{{"=1+1", " @x", "a;-2", `a,"b`, "a-b"}}.CSV()); got != `'=1+1,' @x,a;'-2,"a,""b",a-b`+"\n" {
		t.Error(got)
	}
	if got := string(Table{{"a"}, {"\x1b[0m"}}.Text()); got != "A\n\"\\x1b[0m\"\n" {
		t.Errorf("%q", got)
	}
}
