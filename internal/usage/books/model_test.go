package books_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"weir/internal/usage"
	"weir/internal/usage/books"
)

const day = 24 * time.Hour

// model is the naive store: a list of all records.
type model struct {
	*testing.T
	random  *rand.Rand
	zone    *time.Location
	start   time.Time // a midnight; records fall into the next four days
	records []usage.Record
	numbers map[string]uint64
}

func newModel(t *testing.T, zone, date string) *model {
	location, err := time.LoadLocation(zone)
	must(t, err)
	start, err := time.ParseInLocation(time.DateOnly, date, location)
	must(t, err)
	return &model{T: t, random: rand.New(rand.NewPCG(1, uint64(start.Unix()))), zone: location, start: start, numbers: map[string]uint64{}}
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

var values = map[string][]string{
	"tenant": {"", "acme", `o'b"\=ü`},
	"user":   {"", "ann", strings.Repeat("long", 50)},
	"route":  {"", "api"},
	"policy": {"", "", "rate", "quota"},
}

func (m *model) pick(name string) string { return values[name][m.random.IntN(len(values[name]))] }

// next returns a journal's next n records.
func (m *model) next(journal string, n int) (records []usage.Record) {
	for range n {
		m.numbers[journal]++
		r := usage.Record{Gateway: "gw", Journal: journal, Number: m.numbers[journal], Minute: m.start.Add(time.Duration(m.random.IntN(95*60)) * time.Minute).UTC()}
		for _, route := range values["route"] {
			n := func() int64 { return m.random.Int64N(1 << m.random.IntN(55)) }
			r.Rows = append(r.Rows, usage.Row{
				Key:    usage.Key{Payer: usage.NewPayer(map[string]string{"tenant": m.pick("tenant"), "user": m.pick("user")}), Route: route, Policy: m.pick("policy")},
				Counts: usage.Counts{Requests: n(), Refused: n(), Errors: n(), Units: n(), BytesIn: n(), BytesOut: n(), Time: time.Duration(n())},
			})
		}
		records = append(records, r)
	}
	m.records = append(m.records, records...)
	return records
}

func (m *model) days(from, to int, by ...string) usage.Query {
	return usage.Query{From: m.start.AddDate(0, 0, from), To: m.start.AddDate(0, 0, to), By: by}
}

// line names the line of an answer that a row belongs to.
func (m *model) line(q usage.Query, key usage.Key, at time.Time) (line string, matches bool) {
	fields := maps.Collect(key.Payer.All())
	maps.Copy(fields, map[string]string{"payer": string(key.Payer), "route": key.Route, "policy": key.Policy,
		"hour": at.In(m.zone).Format("2006-01-02 15 Z07:00"), "day": at.In(m.zone).Format(time.DateOnly)})
	for _, name := range q.By {
		line += fmt.Sprintf("%q", fields[name])
	}
	_, filters := q.Where["policy"]
	matches = !at.Before(q.From) && at.Before(q.To) && (filters || slices.Contains(q.By, "policy")) == (key.Policy != "")
	for name, value := range q.Where {
		matches = matches && fields[name] == value
	}
	return line, matches
}

// ask fails the test if the books give another answer than the model. It returns their error.
func (m *model) ask(b usage.Books, q usage.Query) error {
	m.Helper()
	sums, err := b.Query(m.Context(), q)
	if err != nil {
		return err
	}
	got, want := map[string]usage.Counts{}, map[string]usage.Counts{}
	for _, sum := range sums {
		line, _ := m.line(q, sum.Key, sum.Start)
		got[line] = sum.Counts
	}
	for _, r := range m.records {
		for _, row := range r.Rows {
			if line, matches := m.line(q, row.Key, r.Minute); matches {
				row.Add(want[line])
				want[line] = row.Counts
			}
		}
	}
	if !maps.Equal(got, want) || len(sums) != len(want) {
		m.Fatalf("wrong count: %+v: %d sums (-want +got):\n%s", q, len(sums), cmp.Diff(want, got))
	}
	clear(got)
	err = b.(books.Scanner).Scan(m.Context(), q, func(part usage.Sum) {
		line, _ := m.line(q, part.Key, part.Start)
		part.Add(got[line])
		got[line] = part.Counts
	})
	if err == nil && !maps.Equal(got, want) {
		m.Fatalf("wrong count: %+v: the scan (-want +got):\n%s", q, cmp.Diff(want, got))
	}
	return err
}

// audit compares all days.
func (m *model) audit(b usage.Books) {
	m.Helper()
	for _, by := range []string{"payer", "route", "policy"} {
		must(m, m.ask(b, m.days(0, 5, "day", "payer", by)))
	}
}

// query returns a random query for whole hours.
func (m *model) query() usage.Query {
	hour := func(n int) time.Duration { return time.Duration(m.random.IntN(n)) * time.Hour }
	q := usage.Query{From: m.start.Add(hour(60)), Where: map[string]string{}}
	q.To = q.From.Add(hour(80))
	for _, name := range []string{"tenant", "user", "payer", "route", "policy", "hour", "day"} {
		if m.random.IntN(4) == 0 {
			q.By = append(q.By, name)
		}
		if values[name] != nil && m.random.IntN(6) == 0 {
			q.Where[name] = m.pick(name)
		}
	}
	return q
}
