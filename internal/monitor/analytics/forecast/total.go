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

// drift is how far the level of a series is taken to wander in a day.
const drift = 0.025

// Totals returns the sums of the next 0, 1, … hours. Their spread combines the noise of single days, the doubt about the level,
// and its drift.
func (f *Forecaster) Totals(hours int) []Total {
	p, noise := f.days.best()
	if p.known == 0 {
		noise = 0
	}
	shares := f.days.shares()
	usual := func(hour int64) float64 {
		if hour = max(hour, 0); p.known == 0 {
			return f.Usual(hour)
		}
		return p.day[hour/24%7] * shares[hour%24]
	}
	doubt := noise/(p.known+1) + 1/math.Pow(1+float64(f.n)/24, 2)
	unusual := f.latest - usual(f.hour)
	totals := make([]Total, max(hours, 0)+1)
	sum := 0.0
	for h := 1; h <= hours; h++ {
		days := float64(h) / 24
		sum += max(0, usual(f.hour+int64(h))+unusual*max(0, f.left(h))*max(0, 1-days))
		variance := math.Log1p(noise/days + doubt + drift*drift*days)
		totals[h] = Total{sum, math.Sqrt(variance)}
	}
	return totals
}
