package simulate

import (
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"weir/gateway/policy"
	"weir/gateway/policy/traffic"
	"weir/internal/base/mono"
	"weir/limiter"
)

// Traffic swings around the limit. A light recording replays exactly, and a heavy one within 4 % of the requests:
// runs average the costs, while a nearly empty bucket favours cheap requests.
func TestTryAgreesWithTheLimiter(t *testing.T) {
	for _, algorithm := range []limiter.Algorithm{limiter.TokenBucket, limiter.SlidingWindow, limiter.FixedWindow} {
		for requests, tolerance := range map[int64]float64{4000: 0, 410_000: 0.04} {
			spec := limiter.Spec{Algorithm: algorithm, Parts: 10, Rate: limiter.Rate{N: 400, Per: time.Second, Burst: 400}}
			live, _ := limiter.New("p", spec, limiter.Options{})
			tape := new(traffic.Recorder).Install([]string{"p"}, 1<<20, 0)["p"]
			random, now, want := rand.New(rand.NewPCG(1, 2)), mono.Time(0), int64(0)
			for i := range requests {
				now += mono.Time(random.ExpFloat64() * float64(2e6+i/2000%2*6e6))
				cost := 1 + random.Int64N(3)
				if !live.Take(limiter.Key{}, cost, now).OK {
					want++
				}
				tape.Begin(traffic.ID{}, nil, &traffic.Run{First: now, Last: now, Count: 1, Units: float64(cost)})
			}
			e := tape.Excerpt(0, MaxReplayed)
			e.Epoch = 0
			w, err := Try(policy.Recorded{Limits: []policy.Limit{{Spec: spec}}, Own: 1, Index: map[uint64]int{0: 0}}, []traffic.Excerpt{e}, 4000, 0, time.Unix(0, int64(now)))
			if err != nil {
				t.Fatal(err)
			}
			t.Logf("%v: %d of %d refused, replayed %d", algorithm, want, requests, w.Now.Refused)
			if w.Requests != requests || math.Abs(float64(w.Now.Refused-want)) > tolerance*float64(requests) || w.Then.Refused != 0 || w.Covered.Exact != (tolerance == 0) {
				t.Errorf("%v: %d requests, %v, %v, %+v", algorithm, w.Requests, w.Now, w.Then, w.Covered)
			}
		}
	}
}

func TestTryOnOneRun(t *testing.T) {
	f := func(l policy.Limit, run traffic.Run, now, then int64) {
		t.Helper()
		l.Spec.Rate, run.Units = limiter.Rate{N: 10, Burst: 10, Per: time.Second}, float64(run.Count)
		e := traffic.Excerpt{Tracks: []traffic.Track{{Runs: []traffic.Run{run}}}}
		w, err := Try(policy.Recorded{Limits: []policy.Limit{l}, Own: 1, Index: map[uint64]int{0: 0}}, []traffic.Excerpt{e}, 12, 0, time.Unix(60, 0))
		if (err != nil) != (now < 0) || err == nil && (w.Now.Refused != now || w.Then.Refused != then) {
			t.Errorf("%+v, %v", w, err)
		}
	}
	quota := limiter.Spec{Algorithm: limiter.Quota, Calendar: limiter.Calendar{Period: "month", Location: time.UTC}}
	f(policy.Limit{Spec: quota}, traffic.Run{Count: 5, Used: 8}, 3, 1)
	f(policy.Limit{Spec: limiter.Spec{Algorithm: limiter.Concurrency}}, traffic.Run{Count: 15, Refused: 5, Open: 10}, 5, 3)
	f(policy.Limit{Spec: limiter.Spec{Algorithm: limiter.FixedWindow}, RetriesFor: time.Hour}, traffic.Run{Count: 5000}, -1, -1) // too much work
}
