package policy

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"weir/internal/config"
	"weir/internal/net/http1"
	"weir/limiter"
)

func added(add func(*http1.Head)) string {
	var h http1.Head
	add(&h)
	return string(h.Buf)
}

// limited makes a bill that policies with these rates were charged for at 0, those named in shadows in shadow.
func limited(t testing.TB, spent []int64, rates []limiter.Rate, shadows ...int) (x *Bill, refused int) {
	t.Helper()
	x = &Bill{charged: charged{set: &Set{conf: new(config.Config)}}}
	for i, r := range rates {
		name := fmt.Sprintf("p%d", i)
		l, err := limiter.New(name, limiter.Spec{Rate: r}, limiter.Options{})
		if err != nil {
			t.Fatal(err)
		}
		key := limiter.Key{Hi: 1, Lo: 2}
		for range spent[i] {
			l.Take(key, 1, 0)
		}
		p := &policy{Policy: &config.Policy{Name: name, Window: config.Window{Every: r.Per}}, soft: slices.Contains(shadows, i)}
		v := &variant{policy: p, limiter: l, soft: p.soft, Numbers: config.Numbers{Limit: r.N, Burst: r.Burst}}
		v.describe()
		x.uses = append(x.uses, use{p: p, v: v, key: key, n: 1})
		x.add(&x.uses[i])
	}
	return x, x.take(0)
}

func TestRateLimitFields(t *testing.T) {
	per := func(n, burst int64, d time.Duration) limiter.Rate { return limiter.Rate{N: n, Per: d, Burst: burst} }
	f := func(spent []int64, rates []limiter.Rate, policies, state string, shadows ...int) {
		t.Helper()
		x, _ := limited(t, spent, rates, shadows...)
		got := added(x.AddFields)
		want := ""
		if policies != "" {
			want = "RateLimit-Policy: " + policies + "\r\nRateLimit: " + state + "\r\n"
		}
		if got != want {
			t.Errorf("got %q\nwant %q", got, want)
		}
	}
	f([]int64{0}, []limiter.Rate{per(10, 10, time.Second)}, `"p0";q=10;w=1`, `"p0";r=9;t=1`)
	f([]int64{3}, []limiter.Rate{per(10, 10, time.Minute)}, `"p0";q=10;w=60`, `"p0";r=6;t=24`)
	f([]int64{10}, []limiter.Rate{per(10, 10, time.Minute)}, `"p0";q=10;w=60`, `"p0";r=0;t=6`) // refused: when one more is there
	f([]int64{0}, []limiter.Rate{per(1, 5, 1500*time.Millisecond)}, `"p0";q=1;w=2`, `"p0";r=4;t=2`)
	// The tightest first: the fewest requests left; the others in their order.
	f([]int64{0, 8, 0}, []limiter.Rate{per(10, 10, time.Second), per(10, 10, time.Second), per(10, 10, time.Second)},
		`"p1";q=10;w=1, "p0";q=10;w=1, "p2";q=10;w=1`, `"p1";r=1;t=1, "p0";r=9;t=1, "p2";r=9;t=1`)
	f([]int64{0, 0}, []limiter.Rate{per(1000, 1000, time.Second), per(10, 10, time.Second)},
		`"p1";q=10;w=1, "p0";q=1000;w=1`, `"p1";r=9;t=1, "p0";r=999;t=1`)
	// A refused one is the tightest, and the others show what they have without this request.
	f([]int64{0, 2}, []limiter.Rate{per(10, 10, time.Second), per(2, 2, time.Minute)},
		`"p1";q=2;w=60, "p0";q=10;w=1`, `"p1";r=0;t=30, "p0";r=10;t=0`)
	// Policies in shadow are nobody's business.
	f([]int64{0, 5}, []limiter.Rate{per(10, 10, time.Second), per(5, 5, time.Second)}, `"p0";q=10;w=1`, `"p0";r=9;t=1`, 1)
	f([]int64{5}, []limiter.Rate{per(5, 5, time.Second)}, "", "", 0)
	f(nil, nil, "", "")
}

func TestLegacyRateLimitFields(t *testing.T) {
	x, _ := limited(t, []int64{3, 0}, []limiter.Rate{{N: 10, Per: time.Minute, Burst: 20}, {N: 100, Per: time.Second, Burst: 100}})
	x.set.conf.Headers = config.Headers{RateLimit: "off", Legacy: true}
	if got, want := added(x.AddFields), "X-RateLimit-Limit: 10\r\nX-RateLimit-Remaining: 16\r\nX-RateLimit-Reset: 24\r\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	x.set.conf.Headers = config.Headers{RateLimit: "off"}
	if got := added(x.AddFields); len(got) != 0 {
		t.Errorf("got %q", got)
	}
}

func TestLegacyFieldsShowTheLimitThatRefusesFirst(t *testing.T) {
	f := func(wantLimit, wantRemaining string, policies ...string) {
		t.Helper()
		yaml := oneRoute + "headers: {legacy: true}\npolicies:\n"
		for i, p := range policies {
			yaml += fmt.Sprintf("  - {name: p%d, %s}\n", i, p)
		}
		b, _ := plain.charge(newRegistry(t, yaml))
		lines := added(b.AddFields)
		limit, _ := headerOf(lines, "X-RateLimit-Limit")
		remaining, _ := headerOf(lines, "X-RateLimit-Remaining")
		if limit != wantLimit || remaining != wantRemaining {
			t.Errorf("%q: %s of %s are left, want %s of %s", policies, remaining, limit, wantRemaining, wantLimit)
		}
	}
	const five = "limit: 5, window: 1d"
	f("5", "4", "limit: 1000, window: 7d, cost: 10", five)
	f("1000", "700", five, "limit: 1000, window: 7d, cost: 300")
	f("10", "8", five, "limit: 10, window: 7d, cost: 2") // Both admit four more, but this one takes longer to refill.
	f("5", "4", "limit: 1, window: 7d, cost: 0", five)
	f("5", "4", five, "limit: 1, window: 7d, cost: 0, settle: response.bytes")
	f("5", "4", "limit: 1, algorithm: concurrency", five)
	f("3", "2", "limit: 3, algorithm: concurrency")
	f("9", "9", five, "limit: 9, window: 7d, cost: 10")
}

// TestRateLimitFieldsParse holds the fields against the standard's grammar and the limiters' own answers.
func TestRateLimitFieldsParse(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		n := rapid.IntRange(1, 5).Draw(rt, "policies")
		spent, rates := make([]int64, n), make([]limiter.Rate, n)
		for i := range rates {
			rates[i] = limiter.Rate{N: rapid.Int64Range(1, 1000).Draw(rt, "limit"), Per: time.Duration(rapid.Int64Range(1, 100_000).Draw(rt, "ms")) * time.Millisecond}
			rates[i].Burst = rapid.Int64Range(1, 50).Draw(rt, "burst")
			spent[i] = rapid.Int64Range(0, 51).Draw(rt, "spent")
		}
		x, refused := limited(t, spent, rates)
		lines := added(x.AddFields)
		var sets [2][]item
		for i, name := range []string{"RateLimit-Policy", "RateLimit"} {
			v, times := headerOf(lines, name)
			items, err := parseItems(v)
			if err != nil || times != 1 || len(items) != n {
				rt.Fatalf("%s: %q, %d times: %v", name, v, times, err)
			}
			sets[i] = items
		}
		ds := x.decisions()
		for k, state := range sets[1] {
			if state.name != sets[0][k].name {
				rt.Fatalf("the fields name other policies: %q", lines)
			}
			var i int
			if _, err := fmt.Sscanf(state.name, "p%d", &i); err != nil {
				rt.Fatal(err)
			}
			q := rates[i].N
			if d := rates[i].Per; d < time.Second {
				q = int64(float64(q) * (float64(time.Second) / float64(d)))
			}
			if state.params["r"] != max(0, ds[i].Left) || sets[0][k].params["q"] != q {
				rt.Fatalf("%q of %+v, decision %+v", lines, rates[i], ds[i])
			}
			if k == 0 && refused >= 0 && i != refused && ds[i].OK {
				rt.Fatalf("p%d refused, but %q", refused, lines)
			}
			var first int
			fmt.Sscanf(sets[1][0].name, "p%d", &first) //nolint:errcheck // it was parsed above
			if ds[first].OK && ds[first].Left > ds[i].Left {
				rt.Fatalf("p%d is tighter than the first: %q", i, lines)
			}
		}
	})
}

// item is a member of a structured field list (RFC 9651) whose members are strings with integer parameters: all that
// RateLimit and RateLimit-Policy hold.
type item struct {
	name   string
	params map[string]int64
}

// parseItems is a parser of such lists that shares nothing with what renders them.
func parseItems(s string) ([]item, error) {
	var all []item
	for {
		s = strings.TrimLeft(s, " ")
		it := item{params: map[string]int64{}}
		if s == "" || s[0] != '"' {
			return nil, fmt.Errorf("no string at %q", s)
		}
		s = s[1:]
		for {
			if s == "" || s[0] < ' ' || s[0] > '~' {
				return nil, fmt.Errorf("open string at %q", s)
			}
			c := s[0]
			s = s[1:]
			if c == '"' {
				break
			}
			if c == '\\' {
				if s == "" || s[0] != '"' && s[0] != '\\' {
					return nil, fmt.Errorf("bad escape at %q", s)
				}
				c, s = s[0], s[1:]
			}
			it.name += string(c)
		}
		for strings.HasPrefix(s, ";") {
			end := strings.IndexAny(s[1:]+",", ";,") + 1
			key, value, _ := strings.Cut(strings.TrimLeft(s[1:end], " "), "=")
			n, err := strconv.ParseInt(value, 10, 64)
			if err != nil || n > 999_999_999_999_999 || n < 0 || key == "" || strings.Trim(key, "abcdefghijklmnopqrstuvwxyz") != "" {
				return nil, fmt.Errorf("bad parameter at %q", s)
			}
			it.params[key], s = n, s[end:]
		}
		all = append(all, it)
		if s == "" {
			return all, nil
		}
		if s[0] != ',' {
			return nil, fmt.Errorf("no comma at %q", s)
		}
		s = s[1:]
	}
}

// headerOf returns the value of a field in header lines, and how often it is there.
func headerOf(lines, name string) (value string, times int) {
	for line := range strings.SplitSeq(lines, "\r\n") {
		if k, v, ok := strings.Cut(line, ": "); ok && strings.EqualFold(k, name) {
			value = v
			times++
		}
	}
	return value, times
}
