package invoice

import (
	"context"
	"fmt"
	"math"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"weir/internal/config"
	"weir/internal/usage"
	"weir/internal/usage/books"
	"weir/internal/usage/report"
)

// ledger is books that keep every request.
type ledger []usage.Sum

func (ledger) Coverage(_, _ time.Time) report.Coverage { return report.Coverage{Complete: true} }

func (l ledger) Query(_ context.Context, q usage.Query) (sums []usage.Sum, _ error) {
	for _, s := range slices.Backward(l) {
		if at := s.Start; !at.Before(q.From) && at.Before(q.To) && s.Policy == q.Where["policy"] {
			if s.Start, s.Policy = (time.Time{}), ""; slices.Contains(q.By, "hour") {
				s.Start = time.Unix(books.HourOf(at, q.From.Location()).Start, 0)
			}
			sums = append(sums, s)
		}
	}
	return sums, nil
}

func (l ledger) invoice(t rapid.TB, prices []config.Price, zone *time.Location, month, by string) *Statement {
	schema := report.Schema{Zone: zone, By: []string{"tenant"}, Stored: func(_, v string) string { return "#" + v }}
	q, err := Parse(schema, url.Values{"month": {month}, "by": {by}}, time.Time{})
	if err != nil {
		t.Fatal(err)
	}
	s, err := MakeWithPlans(context.Background(), l, prices, nil, schema, q, q.To)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func request(tenant, route string, at time.Time, units int64) usage.Sum {
	return usage.Sum{Key: usage.Key{Payer: usage.Payer("tenant=#" + tenant), Route: route}, Start: at, Counts: usage.Counts{Requests: 1, Units: units}}
}

// digits reads a decimal without its point.
func digits(text string) int64 {
	n, _ := strconv.ParseInt(strings.Replace(text, ".", "", 1), 10, 64)
	return n
}

const wallClock = "2006-01-02T15"

// naive prices one unit at a time, in integers, and compares times as the text on the wall clock.
// It returns minor units by payer and currency, and quantities by hour and tier.
func naive(l ledger, prices []config.Price, month string) map[string]int64 {
	type run struct {
		account, tier string
		cost, scale   int64
	}
	want, used, current := map[string]int64{}, map[string]int64{}, map[string]*run{}
	var runs []*run
	for _, r := range l {
		tenant, clock := r.Payer.Get("tenant"), r.Start.Format(wallClock)
		holds := func(when string) bool { return when == "" || strings.Contains(when, strconv.Quote(tenant[1:])) }
		i := slices.IndexFunc(prices, func(p config.Price) bool { return holds(p.When) && (p.Routes == nil || p.Routes[0] == r.Route) })
		if !strings.HasPrefix(clock, month) {
			continue
		} else if i < 0 {
			want["unpriced"] += r.Units
			continue
		}
		p, terms := prices[i], config.PriceOverride{}
		for _, o := range append(slices.Clone(p.Overrides), config.PriceOverride{Included: &p.Included, Tiers: p.Tiers}) {
			if holds(o.When) && clock >= o.From && (o.Until == "" || clock < o.Until) {
				if terms.Included == nil {
					terms.Included = o.Included
				}
				if terms.Tiers == nil {
					terms.Tiers = o.Tiers
				}
			}
		}
		for key := tenant + p.Name; r.Units > 0; r.Units-- {
			number, price := 0, "0"
			if used[key]++; used[key] > *terms.Included {
				number = 1 + slices.IndexFunc(terms.Tiers, func(t config.Tier) bool { return t.UpTo == 0 || used[key] <= t.UpTo })
				price = terms.Tiers[number-1].Price
			}
			tier := fmt.Sprint(number, " at ", price)
			if current[key] == nil || current[key].tier != tier {
				current[key] = &run{tenant + p.Currency, tier, 0, p.Per * map[string]int64{"JPY": 10000, "EUR": 100, "KWD": 10}[p.Currency]}
				runs = append(runs, current[key])
			}
			current[key].cost += digits(price)
			want[key+r.Start.Format(wallClock+"Z07:00 ")+tier]++
		}
	}
	for _, r := range runs {
		want[r.account] += (2*r.cost + r.scale) / (2 * r.scale)
	}
	return want
}

func pick[T any](t *rapid.T, from ...T) T { return rapid.SampledFrom(from).Draw(t, "one") }

func drawPrices(t *rapid.T, moment func() time.Time) (prices []config.Price) {
	when := func() string { return pick(t, "", `tenant == "a"`, `tenant in ["b", "c"]`) }
	tiers := func() (all []config.Tier) {
		for _, upTo := range pick(t, []int64{20, 21, 60, 0}, []int64{35, 0}, []int64{0}) {
			all = append(all, config.Tier{UpTo: upTo, Price: pick(t, "0.0050", "1.0050", "0.3333", "2.5000", "0.0000")})
		}
		return all
	}
	for i := range pick(t, 1, 2, 3) {
		p := config.Price{Name: fmt.Sprint("p", i), When: when(), Routes: pick(t, nil, []string{"x"}), Measure: "units",
			Currency: pick(t, "EUR", "JPY", "KWD"), Included: pick[int64](t, 0, 7, 40), Per: pick[int64](t, 1, 3, 1000), Tiers: tiers()}
		for range pick(t, 2, 4, 1, 0) {
			p.Overrides = append(p.Overrides, config.PriceOverride{When: when(), From: pick(t, moment().Format(wallClock), ""),
				Until: pick(t, "", moment().Format(wallClock)), Included: pick(t, nil, new(int64(0)), new(int64(30))), Tiers: pick(t, tiers(), nil)})
		}
		prices = append(prices, p)
	}
	return prices
}

func TestAgainstNaiveCalculation(t *testing.T) {
	for _, place := range []string{"Europe/Berlin 2026-03", "Europe/Berlin 2026-10", "Asia/Kathmandu 2026-12",
		"America/Havana 2026-11", "America/Asuncion 2023-10", "Australia/Lord_Howe 2026-04"} {
		name, month, _ := strings.Cut(place, " ")
		zone, err := time.LoadLocation(name)
		if err != nil {
			t.Fatal(err)
		}
		start, _ := time.ParseInLocation("2006-01", month, zone)
		_, change := start.ZoneBounds()
		if change.Year() != start.Year() {
			change = start.AddDate(0, 0, 9)
		}
		t.Run(place, rapid.MakeCheck(func(t *rapid.T) {
			moment := func() time.Time {
				return pick(t, change, start, start.AddDate(0, 1, 0)).Add(time.Duration(rapid.IntRange(-12, 12).Draw(t, "quarters")) * 15 * time.Minute)
			}
			prices, l := drawPrices(t, moment), ledger{}
			for range 30 {
				l = append(l, request(pick(t, "a", "b", "d"), pick(t, "x", "y"), moment(), rapid.Int64Range(1, 40).Draw(t, "units")))
			}
			slices.SortFunc(l, func(a, b usage.Sum) int { return a.Start.Compare(b.Start) })

			s, got, totals := l.invoice(t, prices, zone, month, "hour"), map[string]int64{}, map[string]int64{}
			for _, in := range s.Invoices {
				tenant := in.Payer["tenant"]
				for _, line := range in.Lines {
					got[tenant+in.Currency] += digits(line.Amount)
					for _, p := range line.Trace {
						got[fmt.Sprint(tenant, line.Name, p.Start.Format(wallClock+"Z07:00 "), line.Tier, " at ", line.Price)] += p.Quantity
					}
					line.Trace = nil
				}
				if totals[in.Currency] += digits(in.Total); digits(in.Total) != got[tenant+in.Currency] {
					t.Errorf("the lines don't add up to %s", in.Total)
				}
			}
			for currency, sum := range totals {
				if digits(s.Totals[currency]) != sum {
					t.Errorf("the invoices don't add up to %v", s.Totals)
				}
			}
			for _, u := range s.Unpriced {
				got["unpriced"] += u.Units
			}
			if diff := cmp.Diff(naive(l, prices, month), got) + cmp.Diff(s, l.invoice(t, prices, zone, month, "")); diff != "" {
				t.Error(diff)
			}
		}))
	}
}

func TestMeasuresAndPoliciesAddUp(t *testing.T) {
	at := time.Date(2026, 12, 3, 0, 0, 0, 0, time.UTC)
	l := ledger{request("a", "x", at, 1), request("a", "x", at, 1<<53+1), request("b", "x", at, 1), request("", "x", at, 1)}
	l[0].Counts, l[1].Policy, l[3].Payer = usage.Counts{Requests: 5, Errors: 2, BytesOut: 1500}, "tokens", ""
	s := l.invoice(t, []config.Price{
		{Name: "calls", When: `tenant == "a"`, Measure: "successes", Currency: "EUR", Price: "0.335", Per: 1},
		{Name: "traffic", Measure: "bytes_out", Currency: "EUR", Price: "2", Per: 1000},
		{Name: "tokens", When: `tenant == "a" || int(tenant) > 0`, Policy: "tokens", Measure: "units", Currency: "JPY", Price: "10000", Per: 1},
	}, time.UTC, "2026-12", "")
	if got := fmt.Sprint(s.Totals); got != "map[EUR:4.01 JPY:90071992547409930000]" {
		t.Error(got)
	}
	if u := s.Unpriced; len(u) != 2 || !strings.Contains(u[0].Reason, "no payer") || !strings.Contains(u[1].Reason, "failed") {
		t.Error(u)
	}
}

func TestHugeQuantityDoesNotVanish(t *testing.T) {
	at := time.Date(2026, 12, 3, 0, 0, 0, 0, time.UTC)
	l := ledger{request("a", "x", at, 1), request("a", "x", at.Add(time.Hour), math.MaxInt64)}
	s := l.invoice(t, []config.Price{{Measure: "units", Currency: "JPY", Price: "1", Per: 1}}, time.UTC, "2026-12", "hour")
	if digits(s.Totals["JPY"]) != math.MaxInt64 {
		t.Error(s.Totals)
	}
}
