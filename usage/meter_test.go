package usage

import (
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"
	"unicode"
	"unicode/utf8"
)

var (
	byTenant = NewScheme([]string{"tenant"}, nil, "key")
	noon     = time.Date(2026, 12, 1, 12, 0, 0, 0, time.UTC)
	admitted = Counts{Requests: 1}
)

func meterFor(payers int) *Meter {
	m := NewMeter()
	m.SetPayers(payers)
	return m
}

func tab(s *Scheme, route string, values ...string) *Tab {
	t := new(Tab)
	t.Open(s, route)
	for _, v := range values {
		t.Add(v)
	}
	return t
}

func flush(m *Meter, minute int) Tally {
	sums := Tally{}
	sums.Add(m.Flush(nil, noon.Add(time.Duration(minute)*time.Minute)))
	return sums
}

func TestCountWhileFlushing(t *testing.T) {
	m, sums := meterFor(100), Tally{}
	var counting sync.WaitGroup
	for range 4 {
		counting.Go(func() {
			for i := range 5000 {
				m.Count(tab(byTenant, "api", strconv.Itoa(i%10)), Counts{Requests: 1, Units: 3}, []Charge{{"p", 2}})
			}
		})
	}
	for range 200 {
		sums.Add(m.Flush(nil, noon))
	}
	counting.Wait()
	sums.Add(m.Flush(nil, noon))
	for key, got := range sums {
		if want := (Counts{Requests: 2000, Units: map[string]int64{"": 6000, "p": 4000}[key.Policy]}); got != want {
			t.Errorf("%v: got %+v, want %+v", key, got, want)
		}
	}
	if len(sums) != 20 {
		t.Errorf("got %d rows, want 20", len(sums))
	}
}

func TestFloodOfPayers(t *testing.T) {
	m := meterFor(10)
	for minute := range 2 {
		m.Count(tab(byTenant, "api", "regular"), admitted, nil)
		flush(m, minute)
	}
	for i := range 1000 {
		m.Count(tab(byTenant, "api", "refused"+strconv.Itoa(i)), Counts{Refused: 1}, nil)
	}
	for i := range 1000 {
		m.Count(tab(byTenant, "api", strconv.Itoa(i)), admitted, nil)
	}
	m.Count(tab(byTenant, "new", "regular"), admitted, nil)
	sums := flush(m, 1)
	if sums[Key{"tenant=regular", "new", ""}] != admitted || sums[Key{"tenant=" + Overflow, "api", ""}] != (Counts{Requests: 996, Refused: 996}) {
		t.Errorf("got %+v", sums)
	}
	if payers, overflow := m.Stats(); payers != 10 || overflow != 1992 {
		t.Errorf("%d payers, overflow %d", payers, overflow)
	}
	for minute := 2; minute <= 62; minute++ {
		flush(m, minute)
		if payers, _ := m.Stats(); minute == 7 && payers != 1 || minute == 62 && payers != 0 {
			t.Errorf("%d payers in minute %d", payers, minute)
		}
	}
}

func TestMorePayersThanShortcuts(t *testing.T) {
	const payers = shortcuts + 1
	m, sums := meterFor(payers), Adder{}
	for range 2 {
		for _, i := range rand.Perm(3 * payers) {
			m.Count(tab(byTenant, "api", strconv.Itoa(i%payers)), admitted, []Charge{{"p", 1}})
		}
		sums.Add(m.Flush(nil, noon))
	}
	if wrong := slices.IndexFunc(sums.Rows, func(r Row) bool { return r.Requests != 6 }); wrong >= 0 || len(sums.Rows) != 2*payers {
		t.Errorf("%d rows; row %d is wrong", len(sums.Rows), wrong)
	}
}

func TestTwoSchemesGiveOneRow(t *testing.T) {
	m, huge := meterFor(10), Counts{Requests: 1, Units: math.MaxInt64}
	m.Count(tab(byTenant, "api", "acme"), huge, nil)
	m.Count(tab(NewScheme([]string{"user", "tenant"}, nil, "key"), "api", "", "acme"), huge, nil)
	if got := m.Flush(nil, noon); !slices.Equal(got, []Row{{Key{"tenant=acme", "api", ""}, Counts{Requests: 2, Units: math.MaxInt64}}}) {
		t.Errorf("got %+v", got)
	}
}

func TestAnyBytesInValues(t *testing.T) {
	s, seen, long := NewScheme([]string{"tenant", "key"}, []string{"key"}, "key"), map[string]bool{Overflow: true}, strings.Repeat("€", 500)
	for _, v := range []string{"acme", "müller=x", "a\tkey=b", "\x00", "weir:hex:00", "\xff", Overflow, long, long + "x", s.Stored("tenant", long), strings.Repeat("\x80", 999)} {
		m := meterFor(1)
		m.Count(tab(s, "", v, v), admitted, nil)
		payer := m.Flush(nil, noon)[0].Payer
		got := payer.Get("tenant")
		if seen[got] || got != s.Stored("tenant", v) || len(got) > 320 || !utf8.ValidString(got) || strings.ContainsFunc(got, unicode.IsControl) {
			t.Errorf("%q is stored as %q", v, got)
		}
		if seen[got] = true; string(payer.Only([]string{"key"})) != string(s.AppendHash([]byte("key="), v)) {
			t.Errorf("%q has another hash in %q", v, payer)
		}
	}
}

// The hash is a stored format: the start of HMAC-SHA-256. This is test case 2 of RFC 4231.
func TestHash(t *testing.T) {
	if got := NewScheme(nil, []string{"d"}, "Jefe").Stored("d", "what do ya want for nothing?"); got != "#5bdcc146bf60754e6a042426" {
		t.Errorf("got %s", got)
	}
}

// counter returns a function that counts one request of 1,000 tenants in turn.
func counter() func() {
	m, t, charges, n := meterFor(1000), new(Tab), []Charge{{"per-tenant", 1}}, 0
	var tenants [1000]string
	for i := range tenants {
		tenants[i] = "tenant-" + strconv.Itoa(i)
		m.Count(tab(byTenant, "api", tenants[i]), admitted, charges)
	}
	m.Flush(nil, noon)
	return func() {
		n++
		t.Open(byTenant, "api")
		t.Add(tenants[n%len(tenants)])
		m.Count(t, admitted, charges)
	}
}

func TestCountAllocatesNothing(t *testing.T) {
	if n := testing.AllocsPerRun(900, counter()); n > 0 {
		t.Errorf("%v allocations", n)
	}
}

func BenchmarkCount(b *testing.B) {
	count := counter()
	for b.Loop() {
		count()
	}
}
