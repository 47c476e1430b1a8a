package billing

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"weir/internal/cluster"
	"weir/internal/config"
	"weir/internal/customer"
	"weir/internal/usage"
	"weir/internal/usage/books"
	"weir/internal/usage/invoice"
	"weir/internal/usage/report"
)

// fleet is gateways in memory with one usage store. In a synctest bubble its time begins with January 2000.
type fleet struct {
	*testing.T
	mu        sync.Mutex
	gateways  map[string]*gateway
	sums      []usage.Sum // Start is when they were used
	gaps      []report.Gap
	accepted  []report.Gap
	index     books.Index // decides which queries are refused
	hashed    []string
	key       string
	by        string // the payers' dimension
	customers customer.Directory
	doubt     string // about the customers
	unshared  bool   // Each gateway has its own control store.
}

func newFleet(t *testing.T) *fleet {
	return &fleet{T: t, gateways: map[string]*gateway{}, by: "tenant"}
}

type gateway struct {
	*Biller
	fleet     *fleet
	conf      atomic.Pointer[config.Config]
	handlers  map[string]func(context.Context, []byte) ([]byte, error)
	announced atomic.Int64
	silent    bool // it is a member, and does not answer
}

const plainConfig = `
routes: [{name: search, respond: {body: ok}}]
prices: [{name: calls, currency: EUR, included: 10, tiers: [{up_to: 100, price: 1}, {price: 0.5}]}]
`

func (f *fleet) start(name, dataDir, conf string) *gateway {
	g := &gateway{fleet: f, handlers: map[string]func(context.Context, []byte) ([]byte, error){}}
	g.load(conf)
	g.Biller = New(Options{
		Gateway:   name,
		DataDir:   dataDir,
		Peers:     g,
		Customers: &f.customers,
		Config:    g.conf.Load,
		Schema: func() report.Schema {
			return report.Schema{Zone: time.UTC, By: []string{f.by}, Stored: usage.NewScheme(nil, f.hashed, f.key).Stored}
		},
		DoubtCustomers:  func(time.Time) string { return f.doubt },
		SharesCustomers: func() bool { return !f.unshared },
		Announce:        func(_ context.Context, s *invoice.Statement) { g.announced.Add(int64(len(s.Invoices))) },
		Survey:          func(context.Context) (Usage, error) { return f, nil },
	})
	f.mu.Lock()
	f.gateways[name] = g
	f.mu.Unlock()
	g.refresh(f.Context())
	return g
}

func (g *gateway) load(text string) {
	g.fleet.Helper()
	head := "listeners: [{name: w, address: ':8000'}]\n"
	if g.fleet.by == "tenant" {
		head += "dimensions: [{name: tenant, from: 'header:t'}]\nusage: {by: [tenant]}\n"
	}
	conf, err := config.Parse("test", []byte(head+text), func(string) (string, bool) { return "", false })
	if err != nil {
		g.fleet.Fatal(err)
	}
	g.conf.Store(conf)
}

// edit changes the configuration, an hour after the last usage and an hour before the next.
func (g *gateway) edit(text string) {
	time.Sleep(time.Hour)
	g.load(text)
	g.refresh(g.fleet.Context())
	time.Sleep(time.Hour)
}

func (g *gateway) Handle(topic string, h func(context.Context, []byte) ([]byte, error)) {
	g.handlers[topic] = h
}

func (g *gateway) Running() []string {
	g.fleet.mu.Lock()
	defer g.fleet.mu.Unlock()
	return slices.Sorted(maps.Keys(g.fleet.gateways))
}

func (g *gateway) Ask(ctx context.Context, name, topic string, body []byte) ([]byte, error) {
	g.fleet.mu.Lock()
	other := g.fleet.gateways[name]
	g.fleet.mu.Unlock()
	time.Sleep(time.Millisecond) // lets concurrent calls interleave
	switch {
	case other.silent:
		return nil, errors.New("no answer")
	case other.handlers[topic] == nil:
		return nil, cluster.ErrNoHandler
	}
	return other.handlers[topic](ctx, body)
}

// use counts requests on a day such as 2000-01-05, or now, under the totals and the policies.
func (f *fleet) use(day, tenant, route string, n int64, policies ...string) {
	at, err := time.Parse(time.DateOnly, day)
	if err != nil {
		at = time.Now()
	}
	for _, policy := range append(policies, "") {
		key := usage.Key{Payer: usage.Payer(f.by + "=" + tenant), Route: route, Policy: policy}
		f.sums = append(f.sums, usage.Sum{Key: key, Start: at, Counts: usage.Counts{Requests: n, Units: n}})
	}
}

func (f *fleet) Scan(ctx context.Context, q usage.Query, visit func(usage.Sum)) error {
	if _, err := f.index.Plan(q, time.UTC); err != nil {
		return report.Invalid(err.Error())
	}
	for _, s := range f.sums {
		byPolicy := slices.Contains(q.By, usage.ByPolicy)
		tenant, filters := q.Where[f.by]
		switch {
		case s.Start.Before(q.From), !s.Start.Before(q.To), filters && s.Payer.Get(f.by) != tenant:
		case byPolicy && s.Policy == "", !byPolicy && s.Policy != q.Where[usage.ByPolicy]:
		default:
			if !slices.Contains(q.By, usage.ByDay) {
				s.Start = time.Time{}
			}
			if !slices.Contains(q.By, usage.ByPlan) {
				s.Payer, _ = s.Payer.CutPlan()
			}
			visit(s)
		}
	}
	return ctx.Err()
}

func (f *fleet) Query(context.Context, usage.Query) ([]usage.Sum, error) {
	return nil, errors.New("invoices must use Scan")
}

func (f *fleet) Check(context.Context, usage.Query) error { return nil }

func (f *fleet) Coverage(from, to time.Time) report.Coverage {
	touching := func(gaps []report.Gap) []report.Gap {
		return slices.DeleteFunc(slices.Clone(gaps), func(g report.Gap) bool { return !g.Touches(from, to) })
	}
	gaps := touching(f.gaps)
	return report.Coverage{Complete: len(gaps) == 0, Gaps: gaps, Accepted: touching(f.accepted)}
}

// brief writes a statement as "number tenant=total", with its late quantities, and the kinds of its gaps (!) and notices (?).
func brief(s *invoice.Statement, err error) string {
	if err != nil {
		return "error: " + err.Error()
	}
	var words []string
	for _, in := range s.Invoices {
		words = append(words, strings.TrimSpace(in.Number+" "+in.Payer["tenant"]+in.Payer["customer"]+"="+in.Total))
		for _, l := range in.Lines {
			if l.Late != "" {
				words = append(words, fmt.Sprintf("(%s: %d at %s)", l.Late, l.Quantity, l.Price))
			}
		}
	}
	for _, g := range s.Gaps {
		words = append(words, "!"+g.Kind)
		if g.Fix == "" && slices.Contains([]string{kindRenamed, kindLate, kindClosing}, g.Kind) {
			words = append(words, "without a fix")
		}
	}
	for _, n := range s.Notices {
		words = append(words, "?"+n.Kind)
	}
	if s.Complete != (len(s.Gaps) == 0) {
		words = append(words, "wrong completeness")
	}
	return strings.Join(words, " ")
}

// shows checks a month, which may be followed by other parameters.
func (g *gateway) shows(month, want string) *invoice.Statement {
	g.fleet.Helper()
	params, _ := url.ParseQuery("month=" + month)
	s, err := g.Invoices(g.fleet.Context(), params)
	g.fleet.expect(s, err, want)
	return s
}

func (g *gateway) closes(o Order, want string) {
	g.fleet.Helper()
	s, err := g.Close(g.fleet.Context(), o)
	g.fleet.expect(s, err, want)
}

func (f *fleet) expect(s *invoice.Statement, err error, want string) {
	f.Helper()
	part, wantsError := strings.CutPrefix(want, "error: ")
	if got := brief(s, err); got != want && !(wantsError && err != nil && strings.Contains(got, part)) {
		f.Errorf("got  %s\nwant %s\n%+v", got, want, s)
	}
}

func (g *gateway) warns(want string) {
	g.fleet.Helper()
	ctx := g.fleet.Context()
	if err := g.inspect(ctx, g.refresh(ctx), g.Config()); err != nil {
		g.fleet.Fatal(err)
	}
	if got := strings.Join(append(g.Warnings(), g.GapWarnings()...), "\n"); !strings.Contains(got, want) || want == "" && got != "" {
		g.fleet.Errorf("the warnings are %q, want %q", got, want)
	}
}

// alerts checks the kinds of the gateway's gaps, and that each is also a warning.
func (g *gateway) alerts(want ...string) {
	g.fleet.Helper()
	var kinds []string
	for _, gap := range g.Gaps() {
		kinds = append(kinds, gap.Kind)
		if gap.Fix == "" || !slices.Contains(g.GapWarnings(), Describe(gap)) {
			g.fleet.Errorf("the gap is %+v, and the warnings are %q", gap, g.GapWarnings())
		}
	}
	if !slices.Equal(kinds, want) {
		g.fleet.Errorf("the gaps are %q, want %q", kinds, want)
	}
}

func inBubble(t *testing.T, test func(*fleet)) {
	synctest.Test(t, func(t *testing.T) { test(newFleet(t)) })
}

const aMonth = 31 * 24 * time.Hour
