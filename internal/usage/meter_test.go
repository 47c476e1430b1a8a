package usage

import (
	"hash/maphash"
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

var seed = maphash.MakeSeed()

// count counts as the gateway does, under the totals and policy p.
func count(m *Meter, route, tenant string, used Counts) {
	id := ID{PayerID{Lo: maphash.String(seed, tenant)}, maphash.String(seed, route)}
	if !m.Add(id, &used) {
		m.BeginWithPlan(id, &used, byTenant, func() Payer { return Payer("tenant=" + tenant) }, Plan{}, route, []byte(",p"))
	}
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
				count(m, "api", strconv.Itoa(i%10), Counts{Requests: 1, Units: 3})
			}
		})
	}
	for i := range 200 {
		sums.Add(m.Flush(nil, noon.Add(time.Duration(i)*10*time.Second)))
	}
	counting.Wait()
	sums.Add(m.Flush(nil, noon))
	for key, got := range sums {
		if want := (Counts{Requests: 2000, Units: 6000}); got != want {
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
		count(m, "api", "regular", admitted)
		flush(m, minute)
	}
	for i := range 1000 {
		count(m, "api", "refused"+strconv.Itoa(i), Counts{Refused: 1})
	}
	for i := range 1000 {
		count(m, "api", strconv.Itoa(i), admitted)
	}
	count(m, "new", "regular", admitted)
	sums := flush(m, 1)
	if sums[Key{"tenant=regular", "new", ""}] != admitted || sums[Key{"tenant=" + Overflow, "api", ""}] != (Counts{Requests: 995, Refused: 996}) {
		t.Errorf("got %+v", sums)
	}
	if payers, overflow := m.Stats(); payers != 10 || overflow != 1991 {
		t.Errorf("%d payers, overflow %d", payers, overflow)
	}
	for minute := 2; minute <= 62; minute++ {
		flush(m, minute)
		if payers, _ := m.Stats(); minute == 7 && payers != 1 || minute == 62 && payers != 0 {
			t.Errorf("%d payers in minute %d", payers, minute)
		}
	}
}

func TestBusyPayerKeepsItsPlace(t *testing.T) {
	m := meterFor(1)
	count(m, "api", "acme", admitted)
	for minute := range 2 * forgetRegular {
		count(m, "api", "other", admitted)
		count(m, "api", "acme", admitted)
		if sums := flush(m, minute); sums[Key{"tenant=acme", "api", ""}].Requests == 0 {
			t.Fatalf("minute %d: %+v", minute, sums)
		}
	}
}

func TestMorePayersThanCellsAreKept(t *testing.T) {
	const payers = keptCells<<shardBits + 1
	m, sums := meterFor(payers), Adder{}
	for range 3 {
		for _, i := range rand.Perm(2 * payers) {
			count(m, "api", strconv.Itoa(i%payers), admitted)
		}
		sums.Add(m.Flush(nil, noon)...)
	}
	rows := sums.Rows()
	if wrong := slices.IndexFunc(rows, func(r Row) bool { return r.Requests != 6 }); wrong >= 0 || len(rows) != 2*payers {
		t.Errorf("%d rows; row %d is wrong", len(rows), wrong)
	}
	flush(m, 1)
	flush(m, 2)
	if n := len(m.shards[0].cells); n != fewCells {
		t.Errorf("an idle shard keeps %d cells", n)
	}
}

func TestSumsSplitListsOfPolicies(t *testing.T) {
	row := func(policy string, requests, units int64) Row {
		return Row{Key{"tenant=acme", "api", policy}, Counts{Requests: requests, Units: units}}
	}
	rows := []Row{row(",a,b", 1, 1), row(",a", 2, 20), row("b", 2, math.MaxInt64), row("", 4, 300), row(",a,b", 8, 4000)}
	want := []Row{row("", 15, 4321), row("a", 11, 4021), row("b", 11, math.MaxInt64)}
	tally, adder := Tally{}, Adder{}
	tally.Add(rows)
	adder.Add(rows...)
	if !slices.Equal(tally.Rows(), want) || !slices.Equal(adder.Rows(), want) || adder.Len() != len(want) {
		t.Errorf("the tally has %v, and the adder %v", tally.Rows(), adder.Rows())
	}
}

func TestAnyBytesInValues(t *testing.T) {
	s, seen, long := NewScheme([]string{"tenant", "key"}, []string{"key"}, "key"), map[string]bool{Overflow: true}, strings.Repeat("€", 500)
	for _, v := range []string{"acme", "müller=x", "a\tkey=b", "\x00", "weir:hex:00", "\xff", Overflow, long, long + "x", s.Stored("tenant", long), strings.Repeat("\x80", 999)} {
		payer := NewPayer(map[string]string{"tenant": s.Stored("tenant", v), "key": s.Stored("key", v)})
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

func TestCountingAllocatesNothing(t *testing.T) {
	m := meterFor(1)
	for _, tenant := range []string{"known", "without a place"} {
		if n := testing.AllocsPerRun(100, func() { count(m, "api", tenant, admitted) }); n > 0 {
			t.Errorf("%s: %v allocations", tenant, n)
		}
	}
}

// With 100,000 payers, flushes drop cells and many requests need Begin.
func BenchmarkCount(b *testing.B) {
	for _, payers := range []int{1000, 100_000} {
		b.Run(strconv.Itoa(payers), func(b *testing.B) {
			m, tenants := meterFor(payers), make([]string, payers)
			for i := range tenants {
				tenants[i] = "tenant-" + strconv.Itoa(i)
			}
			var rows []Row
			for i := 0; b.Loop(); i++ {
				count(m, "api", tenants[rand.IntN(payers)], admitted)
				if i%20_000 == 0 {
					rows = m.Flush(rows, noon)
				}
			}
		})
	}
}

func TestKnownPayersSurviveAFlood(t *testing.T) {
	m := meterFor(10)
	m.SetNamed(map[string][]string{"tenant": {"acme", "beta"}})
	m.SetEarlier([]uint64{Payer("tenant=old").Digest(), Payer("tenant=older").Digest()})
	for _, minute := range []int{0, 10} { // the second time, with places that were given up
		for i := range 100 {
			count(m, "api", "made-up"+strconv.Itoa(minute+i), admitted)
			count(m, "api", "acme\tuser="+strconv.Itoa(minute+i), admitted)
		}
		known := []string{"acme", "beta", "old", "older"}
		for _, tenant := range known {
			count(m, "api", tenant, Counts{Refused: 1})
		}
		sums := flush(m, minute)
		for _, tenant := range known {
			if _, found := sums[Key{Payer: Payer("tenant=" + tenant), Route: "api"}]; !found {
				t.Errorf("minute %d: %s was crowded out", minute, tenant)
			}
		}
		if payers, _ := m.Stats(); payers != 10+12+len(known) {
			t.Errorf("minute %d: %d payers have a place", minute, payers)
		}
		for i := range 9 {
			flush(m, minute+1+i)
		}
	}
}

func TestPayerHasOnePlaceUnderAllPlans(t *testing.T) {
	m := NewMeter()
	m.SetPayers(1)
	const acme = Payer("customer=acme")
	scheme := NewScheme([]string{"customer"}, nil, "")
	for i, plan := range []Plan{{Name: "gold"}, {Name: "gold", Default: true}, {Default: true}, {}} {
		id := ID{Payer: PayerID{Lo: 1}, Item: uint64(i)}
		m.BeginWithPlan(id, &Counts{Requests: 1}, scheme, func() Payer { return acme }, plan, "api", nil)
		stored := m.Flush(nil, time.Time{})[0].Payer
		if payer, got := stored.Only([]string{ByPlan, "customer"}).CutPlan(); payer != acme || got != plan || stored.Digest() != acme.Digest() {
			t.Errorf("usage under %+v is stored for %q", plan, stored)
		}
	}
}
