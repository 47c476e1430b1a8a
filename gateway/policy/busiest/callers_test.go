package busiest

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"weir/gateway/policy/quota"
	"weir/internal/base/mono"
	"weir/limiter"
)

const start = mono.Time(time.Hour)

var key = limiter.Key{Hi: 1, Lo: 2}

func expect[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("%s: got %v, want %v", what, got, want)
	}
}

// newLimit returns a limit of 10 units that practically never refills.
func newLimit(t *testing.T, name string, count uint64) Limit[string] {
	t.Helper()
	spec := limiter.Spec{Algorithm: limiter.TokenBucket, Rate: limiter.Rate{N: 1, Per: 100 * time.Hour, Burst: 10}}
	l, err := limiter.New(name, spec, limiter.Options{})
	if err != nil {
		t.Fatal(err)
	}
	return Limit[string]{Variant: name, Count: count, Limiter: l}
}

// note counts one request that spends a unit of each limit.
func note(c *Callers[string], name string, now mono.Time, limits ...Limit[string]) {
	var uses []Use[string]
	for _, l := range limits {
		uses = append(uses, Use[string]{Caller: []byte(name), Limit: l, Key: key, Units: 1})
	}
	c.Note(Request{Start: now, Weight: 1}, uses)
}

func TestSample(t *testing.T) {
	c := NewCallers[string](start)
	for range exactPerTick {
		expect(t, "the weight in light traffic", c.Sample(start), 1)
	}
	const requests = 64_000
	var picked, estimate uint64
	for i := range requests {
		if n := c.Sample(start.Add(time.Duration(i) * time.Microsecond)); n > 0 {
			picked++
			estimate += n
		}
	}
	if picked > requests/50 || estimate < requests*0.95 || estimate > requests*1.05 {
		t.Errorf("%d samples estimate %d requests, want about 1000 and %d", picked, estimate, requests)
	}
	c.Tick(start.Add(time.Second))
	expect(t, "the weight after a tick", c.Sample(start), 1)
}

func TestNote(t *testing.T) {
	c := NewCallers[string](start)
	l := newLimit(t, "p", 1)
	uses := []Use[string]{
		{Caller: []byte("a"), Limit: l, Key: key, Units: 1},
		{Caller: []byte("a"), Limit: l, Key: key, Units: 17},
	}
	c.Note(Request{From: quota.Caller{Customer: "acme"}, Start: start, Weight: 64}, uses)
	expect(t, "a new bucket", uses[0].First, true)
	expect(t, "a known bucket", uses[1].First, false)
	c.Describe(uses[0], []byte(strings.Repeat("x", 2*MaxNameBytes)), []string{"secret"})

	b := c.Named(strings.Repeat("x", MaxNameBytes), start)[0]
	expect(t, "the value", b.Values[0], "secret")
	expect(t, "the customer", b.Caller.Customer, "acme")
	expect(t, "the average cost", b.Cost, 2)
	expect(t, "the requests of a caller with two uses", c.Top(1)[0].Requests, 64)

	for i := range 2 * maxBuckets {
		note(c, "a", start, newLimit(t, "q", uint64(i)))
	}
	expect(t, "buckets", len(c.Named("a", start)), maxBuckets)
}

// A caller that an operator asked about stays watched, unless the operator asks about too many others.
func TestAskedAboutAreKept(t *testing.T) {
	c := NewCallers[string](start)
	c.Follow("a", newLimit(t, "p", 1), key, start)
	for i := range 3 * maxCallers {
		c.watchLocked(fmt.Appendf(nil, "busy-%d", i), start).weight += 1000
	}
	if c.all["a"] == nil || len(c.all) != maxCallers {
		t.Errorf("forgotten, among %d", len(c.all))
	}
	for i := range 2 * maxCallers {
		c.watchLocked(fmt.Appendf(nil, "asked-%d", i), start).asked = start.Add(time.Duration(i + 1))
	}
	if c.all["a"] != nil || len(c.all) != maxCallers {
		t.Errorf("kept for ever, among %d", len(c.all))
	}
}

// Frequent callers are found among many that come once, and memory stays bounded.
func TestBusiestAreFound(t *testing.T) {
	c := NewCallers[string](start)
	l := newLimit(t, "p", 1)
	random := rand.New(rand.NewPCG(1, 2))
	for i := range 60_000 {
		user := fmt.Sprintf("once-%d", i)
		if n := random.IntN(100); n < 5 {
			user = fmt.Sprintf("often-%d", n)
		}
		note(c, user, start, l)
	}
	var names []string
	for _, b := range c.Top(5) {
		names = append(names, b.Name)
	}
	slices.Sort(names)
	expect(t, "the busiest", fmt.Sprint(names), "[often-0 often-1 often-2 often-3 often-4]")
	expect(t, "callers", len(c.all), maxCallers)
}

func TestOccasionalCallerOutlastsIdleOnes(t *testing.T) {
	c, now := NewCallers[string](start), start
	steady := c.watchLocked([]byte("steady"), now)
	for i := range 3 * maxCallers {
		if i%10 == 0 {
			steady.weight++
		}
		c.watchLocked(fmt.Append(nil, i), now).weight++
		now = now.Add(time.Second)
		c.Tick(now)
	}
	expect(t, "the steady caller is watched", c.all["steady"] == steady, true)
}

func TestRates(t *testing.T) {
	c, now := NewCallers[string](start), start
	l := newLimit(t, "p", 1)
	pass := func(seconds, perSecond int) Bucket[string] {
		for range seconds {
			for range perSecond {
				l.Limiter.Take(key, 1, now)
				note(c, "a", now, l)
			}
			now = now.Add(time.Second)
			c.Tick(now)
		}
		return c.Follow("a", l, key, now)
	}
	b := pass(0, 0)
	expect(t, "before the first tick", b.LastSecond(), nil)

	b = pass(10, 2)
	expect(t, "the last second", *b.LastSecond(), Rates{Refused: 2})
	expect(t, "the last minute", *b.LastMinute(), Rates{Allowed: 1, Refused: 1})
	expect(t, "limited since", b.LimitedSince(), start.Add(5*time.Second))
	expect(t, "the active rate", c.Active()[0].Rate, Rates{Allowed: 1, Refused: 1})

	b = pass(90, 0)
	expect(t, "an idle minute", *b.LastMinute(), Rates{})
	expect(t, "the last hour", fmt.Sprintf("%.2f", b.LastHour()), "{0.10 0.10}")
	expect(t, "samples", len(b.samples), rateSamples)
	expect(t, "active buckets", len(c.Active()), 0)
	expect(t, "ranked callers", len(c.Top(1)), 0)
}

func TestDemandSinceTheRefusalsBegan(t *testing.T) {
	for name, c := range map[string]struct {
		perSecond []int
		want      float64
	}{
		"steady after a quiet time": {[]int{1, 0, 0, 0, 15, 15, 15, 15}, 15},
		"one burst":                 {[]int{1, 0, 0, 0, 40, 0, 0, 0}, 0},
		"too early to tell":         {[]int{1, 0, 0, 0, 15}, 0},
	} {
		callers, now := NewCallers[string](start), start
		l := newLimit(t, "p", 1)
		for _, requests := range c.perSecond {
			for range requests {
				l.Limiter.Take(key, 1, now)
				note(callers, "a", now, l)
			}
			now = now.Add(time.Second)
			callers.Tick(now)
		}
		expect(t, name, callers.Active()[0].SinceLimited, c.want)
	}
}

func TestPolicyWithoutDimensionsIsActiveButNoCaller(t *testing.T) {
	c := NewCallers[string](start)
	note(c, "", start, newLimit(t, "p", 1))
	c.Tick(start.Add(time.Second))
	expect(t, "active buckets", len(c.Active()), 1)
	expect(t, "ranked callers", len(c.Top(1)), 0)
}

func TestRetain(t *testing.T) {
	c := NewCallers[string](start)
	stays, goes := newLimit(t, "stays", 1), newLimit(t, "goes", 2)
	note(c, "a", start, stays, goes)
	note(c, "b", start, goes)
	c.Retain(func(old string) (Limit[string], bool) { return newLimit(t, "new", 1), old == "stays" })
	if got := c.Named("a", start); len(got) != 1 || got[0].Variant != "new" {
		t.Errorf("got %+v, want one bucket of the new limit", got)
	}
	expect(t, "callers by name", len(c.all), 1)
	expect(t, "callers in the list", len(c.list), 1)
}

func TestACrowdIsSampledEarlier(t *testing.T) {
	c, l := NewCallers[string](start), newLimit(t, "p", 1)
	for i := range maxCallers + 2*exactPerTick {
		if i == maxCallers {
			c.Tick(start.Add(time.Second))
		}
		note(c, fmt.Sprint("caller-", i), start, l)
	}
	c.Tick(start.Add(2 * time.Second))
	expect(t, "requests counted exactly in a crowd", c.exact.Load(), exactInCrowd)
	c.Tick(start.Add(3 * time.Second))
	expect(t, "after the crowd", c.exact.Load(), exactPerTick)
}

func TestCountsIncludeTheFirstRequest(t *testing.T) {
	c, l := NewCallers[string](start), newLimit(t, "p", 1)
	for range 13 {
		l.Limiter.Take(key, 1, start)
		note(c, "a", start, l)
	}
	c.Tick(start.Add(time.Second))
	expect(t, "the first second", c.Active()[0].Recent, Counts{Allowed: 10, Refused: 3, Seconds: 1})

	for i := range 70 {
		c.Tick(start.Add(time.Duration(2+i) * time.Second))
	}
	idle := c.ActiveOr(func(_ string, idle time.Duration) bool { return idle > time.Minute })[0]
	expect(t, "an idle minute", idle.Recent, Counts{Seconds: 60})
	expect(t, "idle", idle.IsIdle, true)
}
