package forecast

import "math"

// Total is a forecast of the sum over some hours. It is log-normal.
type Total struct {
	Median float64
	Spread float64 // the standard deviation of its logarithm
}

// Chance returns how likely the sum is at least amount.
func (t Total) Chance(amount float64) float64 {
	return 0.5 * math.Erfc(math.Log((max(amount, 0)+1)/(t.Median+1))/(math.Sqrt2*max(t.Spread, 0.01)))
}

// Range returns bounds that hold the sum 9 times in 10.
func (t Total) Range() (low, high float64) {
	z := math.Log1p(t.Median)
	return amountOf(z - 1.645*t.Spread), amountOf(z + 1.645*t.Spread)
}

// Totals returns the sums of the next 0, 1, … hours.
//
// Averages of logs leave bursts out, but a long total contains its share of them. Beyond Horizon, the correction therefore moves
// from the typical error of a day to the ratio of all that came to all that was expected.
func (f *Forecaster) Totals(hours int) []Total {
	totals := make([]Total, max(hours, 0)+1)
	sum, longBias := 0.0, math.Log((f.came+1)/(f.foreseen+1))
	for h := 1; h <= hours; h++ {
		sum += amountOf(f.expect(f.hour+int64(h)) + f.left(h)*f.off[f.hour&last])
		i, far := min(h, Horizon)-1, max(0, 1-Horizon/float64(h))
		variance := f.vari[i]
		if f.checks < Horizon {
			variance = firstVariance
		}
		median := amountOf(math.Log1p(sum) + (1-far)*f.bias[i] + far*longBias)
		totals[h] = Total{max(median, totals[h-1].Median), math.Sqrt(variance)}
	}
	return totals
}

// Reach returns in how many hours the running total reaches amount with at least the given probability. It returns false if that
// takes more than limit hours, or if nothing is known yet.
func (f *Forecaster) Reach(amount, probability float64, limit int) (hours int, ok bool) {
	for h, t := range f.Totals(limit) {
		if f.n > 0 && h > 0 && t.Chance(amount) >= probability {
			return h, true
		}
	}
	return 0, false
}

// Chance returns how likely the next h hours bring at least amount.
func (f *Forecaster) Chance(amount float64, h int) float64 {
	return f.Totals(h)[max(h, 0)].Chance(amount)
}

// checkTotal compares the last h hours' total with what was expected before them. One h an hour is enough, and as 25
// hours make a round, each h meets every hour of the day.
func (f *Forecaster) checkTotal(h int) {
	if h == 0 || f.n < ring {
		return
	}
	off := f.off[(f.hour-int64(h))&last]
	expected, real := 0.0, 0.0
	for i := 1; i <= h; i++ {
		at := (f.hour - int64(h-i)) & last
		expected += amountOf(f.usual[at] + f.left(i)*off)
		real += f.seen[at]
	}
	e := math.Log((real + 1) / (expected + 1))
	rate := max(0.05, 1/float64(f.checks/Horizon+2))
	if f.checks < Horizon {
		f.vari[h-1] = firstVariance
	}
	f.checks++
	f.bias[h-1] += rate * (e - f.bias[h-1])
	f.vari[h-1] += rate * ((e-f.bias[h-1])*(e-f.bias[h-1]) - f.vari[h-1])
}
