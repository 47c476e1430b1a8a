// Package forecast predicts hourly amounts (requests, bytes, tokens) a day ahead and when a total will be reached: one
// pass, constant memory. Single hours are forecast in logs, so that bursts count little. Totals come from plain daily sums.
package forecast

import (
	"math"

	"weir/internal/monitor/analytics/packed"
)

// Horizon is how many hours ahead Next looks.
const Horizon = 24

const (
	ring   = 32 // hours kept: a power of two, more than Horizon
	last   = ring - 1
	most   = 1e15 // larger amounts count as this one
	forget = 0.99 // memory of the errors, per hour

	// These stand in until errors have been measured.
	firstSize  = 0.4
	firstBound = 2.5
)

// Forecaster learns one series. The zero value is ready.
type Forecaster struct {
	hour int64 // the last hour seen, counted from any midnight
	n    int64 // hours learned

	day             [24]float32  // usual log amount by hour of the day
	week            [168]float32 // and by hour of the week
	dayN            [24]uint8    // how often each was seen
	weekN           [168]uint8
	dayErr, weekErr float64       // how far off each has been lately
	usual, off      [ring]float64 // for the last hours: the usual, and the smoothed deviation from it

	xy, xx    [Horizon]float64 // regression of a deviation on the one h hours before: what is left of it then
	size      [Horizon]float64 // mean absolute error in logs
	low, high [Horizon]float64 // the range that held 9 of 10 errors, as multiples of size

	latest float64 // the last amount
	days   days
}

// expect is the usual log amount of an hour, by whichever of day and week has been the better guide.
func (f *Forecaster) expect(hour int64) float64 {
	d, w := hour%24, hour%168
	if f.weekN[w] > 1 && f.weekErr < f.dayErr {
		return float64(f.week[w])
	}
	if f.dayN[d] > 0 {
		return float64(f.day[d])
	}
	return f.usual[f.hour&last] + f.off[f.hour&last] // a first day: as it is now
}

// left is the share of a deviation that is left after h hours.
func (f *Forecaster) left(h int) float64 {
	h = min(h, Horizon) - 1
	return min(max(f.xy[h]/(f.xx[h]+0.1), -1), 1)
}

// Add tells an hour's amount. Hours come in order; one that is left out counts as usual.
func (f *Forecaster) Add(hour int64, amount float64) {
	if hour < 0 || math.IsNaN(amount) || math.IsInf(amount, 0) {
		return
	}
	amount = min(max(amount, 0), most)
	z := math.Log1p(amount)
	if f.n == 0 {
		f.hour = hour - 1
		f.usual[f.hour&last] = z
	}
	if hour <= f.hour {
		return
	}
	f.hour = max(f.hour, hour-ring)
	for f.hour+1 < hour {
		u := f.expect(f.hour + 1)
		f.push(u, f.off[f.hour&last])
	}
	u := f.expect(hour)
	r := z - u
	for h := 1; h <= min(Horizon, f.Hours()); h++ {
		i, o := h-1, f.off[(hour-int64(h))&last]
		e := r - f.left(h)*o
		if f.size[i] == 0 {
			f.low[i], f.high[i] = firstBound, firstBound
		} else {
			f.low[i] = track(f.low[i], -e/f.size[i])
			f.high[i] = track(f.high[i], e/f.size[i])
		}
		f.size[i] += max(1-forget, 1/float64(f.Hours()-i)) * (math.Abs(e) - f.size[i])
		f.xy[i] = 0.998*f.xy[i] + o*r
		f.xx[i] = 0.998*f.xx[i] + o*o
	}
	old := f.off[f.hour&last]
	f.push(u, old+0.6*(r-old))

	d, w := hour%24, hour%168
	if f.dayN[d] > 0 && f.weekN[w] > 0 {
		f.dayErr += (1 - forget) * (math.Abs(z-float64(f.day[d])) - f.dayErr)
		f.weekErr += (1 - forget) * (math.Abs(z-float64(f.week[w])) - f.weekErr)
	}
	learn(&f.day[d], &f.dayN[d], 0.1, z)
	learn(&f.week[w], &f.weekN[w], 0.2, z)
	f.days.add(hour, amount, f.dayN[d])
	f.latest = amount
	f.n++
}

// learn averages at first and then forgets at the given rate.
func learn(m *float32, n *uint8, rate, z float64) {
	*n = min(*n, 254) + 1
	*m += float32(max(rate, 1/float64(*n)) * (z - float64(*m)))
}

// track moves a bound so that 1 in 20 errors stays above it.
func track(bound, e float64) float64 {
	if e > bound {
		return bound + 0.05*0.95
	}
	return max(0, bound-0.05*0.05)
}

func (f *Forecaster) push(usual, off float64) {
	f.hour++
	i := f.hour & last
	f.usual[i], f.off[i] = usual, off
}

// Next returns the expected amount of the h-th hour from now (1 to Horizon) and a range that holds it 9 times in 10.
func (f *Forecaster) Next(h int) (mid, low, high float64) {
	h = min(max(h, 1), Horizon)
	z := f.expect(f.hour+int64(h)) + f.left(h)*f.off[f.hour&last]
	size, below, above := f.size[h-1], f.low[h-1], f.high[h-1]
	if measured := max(0, f.Hours()-h); measured < Horizon {
		size, below, above = max(size, firstSize*(1-float64(measured)/Horizon)), firstBound, firstBound
	}
	return amountOf(z), amountOf(z - below*size), amountOf(z + above*size)
}

func amountOf(log float64) float64 { return min(max(math.Expm1(log), 0), most) }

// Hour returns the last hour that Add took. Next counts from it.
func (f *Forecaster) Hour() int64 { return f.hour }

// Hours returns how many hours the forecaster has learned from.
func (f *Forecaster) Hours() int { return int(f.n) }

// Usual returns the usual amount of an hour, leaving aside what is unusual now.
func (f *Forecaster) Usual(hour int64) float64 { return amountOf(f.expect(max(hour, 0))) }

// MarshalBinary returns all that the forecaster has learned.
func (f *Forecaster) MarshalBinary() ([]byte, error) { return packed.Marshal(1, f.fields()) }

// UnmarshalBinary restores what MarshalBinary returned.
func (f *Forecaster) UnmarshalBinary(data []byte) error { return packed.Unmarshal(data, 1, f.fields()) }

func (f *Forecaster) fields() []any {
	return []any{&f.hour, &f.n, f.day[:], f.week[:], f.dayN[:], f.weekN[:], &f.dayErr, &f.weekErr, f.usual[:], f.off[:],
		f.xy[:], f.xx[:], f.size[:], f.low[:], f.high[:], &f.latest,
		f.days.sums[:], f.days.shape[:], f.days.errors[:], &f.days.closed, &f.days.today, &f.days.sum, &f.days.hours}
}
