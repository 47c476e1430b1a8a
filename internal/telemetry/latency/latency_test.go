package latency

import (
	"math"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"
)

func TestQuantilesAreClose(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var all []time.Duration
		var halves [2]Histogram
		for i, exponent := range rapid.SliceOfN(rapid.Float64Range(4, 12), 1, 200).Draw(t, "exponents") {
			all = append(all, time.Duration(math.Pow(10, exponent)))
			halves[i%2].Observe(all[i])
		}
		slices.Sort(all)
		sum := halves[0].Read().Plus(halves[1].Read(), 1)
		for _, q := range []float64{0.5, 0.99} {
			want := all[int(math.Ceil(q*float64(len(all))))-1]
			if got := sum.Quantile(q); math.Abs(float64(got)/float64(want)-1) > 0.13 {
				t.Fatalf("quantile %v is %v, want %v", q, got, want)
			}
		}
	})
}

func TestTakeEmptiesAHistogram(t *testing.T) {
	var h Histogram
	for _, d := range []time.Duration{math.MinInt64, time.Second, time.Second + 1, math.MaxInt64} {
		h.Observe(d)
	}
	c := h.Take()
	if c.Total() != 4 || c.UpTo(time.Second) != 2 || len(c.Plus(c, -1)) != 0 || h.Read().Quantile(0.5) != 0 {
		t.Errorf("took %v, and left %v", c, h.Read())
	}
}
