package simulate

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"weir/gateway/policy"
	"weir/internal/base/printable"
	"weir/limiter"
)

const (
	minGood    = 5   // clients to propose anything
	abuseFor   = 600 // seconds in which an abuser is to get least
	fullAfter  = 300 // seconds that an empty bucket may take to fill
	headroom   = 2   // for days that the log has not seen
	ratesTried = 73  // eight to a decade, from 3.6 an hour to a million a second
)

// Bucket is a token bucket with a limit per minute.
type Bucket struct {
	Limit int64 `json:"limit"`
	Burst int64 `json:"burst"`
}

func (b Bucket) spec() limiter.Spec {
	return limiter.Spec{Rate: limiter.Rate{N: b.Limit, Per: time.Minute, Burst: b.Burst}}
}

// String returns the bucket in words.
func (b Bucket) String() string { return allows(b.spec()) }

// Suggestion is a limit that good clients would not have noticed, with what it would have done.
type Suggestion struct {
	Bucket
	Window  string    `json:"window"`
	Policy  string    `json:"policy"` // as YAML
	Share   float64   `json:"share"`
	Needed  Bucket    `json:"needed"` // before headroom and rounding
	Without []Without `json:"without"`
	Halves  []Half    `json:"halves"`
	*Report
}

// Without is the proposal without a client, and without those listed before it.
type Without struct {
	Client string `json:"client"`
	Bucket
}

// Half is a proposal fitted to one half of the days and judged by the other. There, clients count as good after a single day.
type Half struct {
	Fitted string `json:"fitted"` // first or second
	Bucket
	Clients        int `json:"good_clients"`
	RefusedClients int `json:"refused_clients"`
	Requests       int `json:"requests"`
	Refused        int `json:"refused"`
}

// demand holds, for each rate, the least burst that refuses none of a client's requests. That is the highest level of a bucket
// which the requests fill and the rate drains.
type demand struct {
	sender      int
	last        int64
	level, peak [ratesTried]float64
}

// rates are in requests a second.
var rates = func() (all [ratesTried]float64) {
	for i := range all {
		all[i] = math.Pow(10, float64(i)/8-3)
	}
	return all
}()

// Suggest proposes a token bucket that a share of the good clients would never have noticed. The log must have been read with one
// policy that counts requests by client; its numbers don't matter.
func (l *Log) Suggest(share float64) (s *Suggestion, err error) {
	l.sort()
	good := l.demands()
	if len(good) < minGood {
		return nil, fmt.Errorf("the log has %s, too few to suggest a limit: at least %d are required, each seen on two days with "+
			"%d or more requests, at least half of them successful. Use a longer, unsampled log%s",
			printable.Count(len(good), "good client"), minGood, minRequests, strings.Join(append([]string{""}, l.warnings...), "\n"))
	}
	s = &Suggestion{Window: "1m", Share: share}
	var tightest int
	s.Bucket, s.Needed, tightest = fit(good, share)
	s.Policy = fmt.Sprintf("{name: %s, dimensions: [%s], limit: %d, window: 1m, burst: %d}", l.Limits[0].Policy, strings.Join(l.Limits[0].Dimensions, ", "), s.Limit, s.Burst)
	for range 3 {
		w := Without{Client: l.Senders[tightest].Name}
		good = slices.DeleteFunc(good, func(d *demand) bool { return d.sender == tightest })
		w.Bucket, _, tightest = fit(good, share)
		s.Without = append(s.Without, w)
	}
	if s.Halves, err = l.halves(share); err != nil {
		return nil, err
	}
	tried := *l
	tried.Recording = l.with(s.Bucket)
	if s.Report, err = tried.Simulate(); err != nil {
		return nil, err
	}
	if slices.ContainsFunc(s.Halves, func(h Half) bool { return float64(h.RefusedClients) > (1-share)*float64(h.Clients) }) {
		s.Warnings = append(s.Warnings, "a limit based on half of the log's days refuses good clients on the other days, so try the limit in shadow mode first")
	}
	return s, nil
}

// with returns the recording with b as its only limit.
func (rec *Recording) with(b Bucket) Recording {
	out := *rec
	out.Limits = []policy.Limit{rec.Limits[0]}
	out.Limits[0].Spec = b.spec()
	return out
}

// demands returns the demand of each good client that the limit applies to.
func (rec *Recording) demands() (good []*demand) {
	each, _ := rec.activity()
	of := make([]*demand, len(each))
	for _, r := range rec.Requests {
		ask := &rec.Asks[r.Ask]
		if !each[ask.Sender].Good || len(ask.Steps) == 0 {
			continue
		}
		d := of[ask.Sender]
		if d == nil {
			d = &demand{sender: ask.Sender, last: r.At}
			of[ask.Sender], good = d, append(good, d)
		}
		idle := float64(r.At-d.last) / 1e9
		for i, rate := range &rates {
			d.level[i] = max(0, d.level[i]-rate*idle) + 1
			d.peak[i] = max(d.peak[i], d.level[i])
		}
		d.last = r.At
	}
	return good
}

// fit finds the burst that satisfies the share of clients at each rate, and picks the pair that gives an abuser least. tightest is
// the sender that sets the burst.
func fit(good []*demand, share float64) (proposed, needed Bucket, tightest int) {
	least := math.Inf(1)
	for i, rate := range &rates {
		if abuseFor*rate > least {
			break
		}
		slices.SortFunc(good, func(a, b *demand) int { return cmp.Or(cmp.Compare(a.peak[i], b.peak[i]), a.sender-b.sender) })
		d := good[int(math.Ceil(share*float64(len(good))))-1]
		if burst := d.peak[i]; burst <= fullAfter*rate && burst+abuseFor*rate < least {
			least, tightest = burst+abuseFor*rate, d.sender
			needed = Bucket{int64(math.Ceil(60 * rate)), int64(math.Ceil(burst))}
			proposed = Bucket{roundUp(headroom * 60 * rate), roundUp(headroom * burst)}
		}
	}
	return proposed, needed, tightest
}

// roundUp returns the next number that a person would write into a file.
func roundUp(x float64) int64 {
	decade := math.Pow(10, math.Floor(math.Log10(max(1, x))))
	for _, m := range []float64{1, 1.2, 1.5, 2, 2.5, 3, 4, 5, 6, 8} {
		if v := math.Ceil(m * decade); v >= x {
			return int64(v)
		}
	}
	return int64(10 * decade)
}

// halves tests the rule on days that it has not seen. It skips a half with too few good clients.
func (rec *Recording) halves(share float64) ([]Half, error) {
	starts := []int{0} // of the days
	for i, r := range rec.Requests[1:] {
		if r.At/int64(day) != rec.Requests[i].At/int64(day) {
			starts = append(starts, i+1)
		}
	}
	halves, cut := []Half{}, starts[len(starts)/2]
	if cut == 0 {
		return halves, nil
	}
	parts := [2]Recording{*rec, *rec}
	parts[0].Requests, parts[1].Requests = rec.Requests[:cut], rec.Requests[cut:]
	for i, name := range []string{"first", "second"} {
		good := parts[i].demands()
		if len(good) < minGood {
			continue
		}
		h := Half{Fitted: name}
		h.Bucket, _, _ = fit(good, share)
		unseen, refused := parts[1-i].with(h.Bucket), make([]int, len(rec.Senders))
		if _, err := unseen.replay(1, nil, func(r *Request, _ int) { refused[rec.Asks[r.Ask].Sender]++ }); err != nil {
			return nil, err
		}
		each, _ := unseen.activity()
		for s, a := range each {
			if a.served() {
				h.Clients, h.Requests = h.Clients+1, h.Requests+a.Requests
				h.RefusedClients, h.Refused = h.RefusedClients+min(1, refused[s]), h.Refused+refused[s]
			}
		}
		halves = append(halves, h)
	}
	return halves, nil
}
