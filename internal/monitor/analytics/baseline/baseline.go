// Package baseline says which values are usual for an hour of the week. It keeps the lowest, mean and highest value
// of each hour for three weeks, and compares like with like: a Sunday morning with earlier Sunday mornings.
//
// It assumes nothing about which days are a weekend. A band spans the neighbouring hours too, so it tolerates
// summer time and jobs that start late. Hours are counted from the Unix epoch.
package baseline

import "slices"

const (
	day  = 24
	week = 7 * day
	kept = 3*week + day + 2 // yesterday's band needs three weeks too, and a neighbour
)

// History is one series. The zero value is ready. Its fields are exported for encoding.
type History struct {
	Last  int64 // the newest hour
	Hours [kept]Hour
}

// Hour sums up the values of an hour.
type Hour struct {
	Low, Mean, High float32
	N               uint8
	Odd             bool // some were part of an anomaly
}

// Band is the range of usual values.
type Band struct {
	Low, Usual, High float64
	Peak             float64 // the highest value that was no anomaly
	lower, upper     float64 // the two middle means, which Usual lies between
}

// Widen returns b with room for o.
func (b Band) Widen(o Band) Band {
	b.Low, b.High = min(b.Low, o.Low), max(b.High, o.High)
	return b
}

// Add records a value. Odd values never narrow a band, and widen it only if they recur.
func (h *History) Add(hour int64, value float64, odd bool) {
	for next := max(h.Last, hour-kept) + 1; next <= hour; next++ {
		h.Hours[next%kept] = Hour{}
	}
	h.Last = hour
	c, v := &h.Hours[hour%kept], float32(value)
	if c.N++; c.N <= 1 {
		*c = Hour{Low: v, High: v, N: 1}
	}
	c.Low, c.High, c.Odd = min(c.Low, v), max(c.High, v), c.Odd || odd
	c.Mean += (v - c.Mean) / float32(c.N)
}

// At returns an hour. Its N is 0 if nothing is known of it.
func (h *History) At(hour int64) Hour {
	if hour < 0 || hour > h.Last || hour <= h.Last-kept {
		return Hour{}
	}
	return h.Hours[hour%kept]
}

// Daily returns the band of this hour in the last seven days, and the number of days that it rests on.
func (h *History) Daily(hour int64) (Band, int) { return h.following(hour, day, 7) }

// Weekly returns the band of this hour and weekday in the last three weeks, and the number of weeks that it rests on.
func (h *History) Weekly(hour int64) (Band, int) { return h.following(hour, week, 3) }

// following widens a band by yesterday's deviation from its own band, so a lasting change is usual after a day.
func (h *History) following(hour, period, periods int64) (Band, int) {
	b, n := h.band(hour, period, periods)
	was, known := h.band(hour-day, period, periods)
	if y := h.At(hour - day); y.N > 0 && known > 0 {
		down, up := (float64(y.Mean)+1)/(was.upper+1), (float64(y.Mean)+1)/(was.lower+1)
		b = b.Widen(Band{Low: max(0, (b.Low+1)*down-1), High: (b.High+1)*up - 1})
	} else if y.Odd {
		b = b.Widen(Band{Low: float64(y.Low), High: float64(y.High)})
	}
	return b, n
}

// Risen returns the top of this hour's weekly band after a recent rise, or 0. A rise counts if 12 hours of the last three
// days had twice their usual mean. Yesterday alone would lose sight of it after a weekend or a holiday.
func (h *History) Risen(hour int64) float64 {
	const half = day / 2
	ratios, peak := make([]float64, 0, 3*day), 0.0
	for at := hour - half - 3*day; at < hour-half; at++ {
		was, known := h.band(at, week, 3)
		if ratio := (float64(h.At(at).Mean) + 1) / (was.upper + 1); known > 0 && ratio >= 2 {
			ratios, peak = append(ratios, ratio), max(peak, float64(h.At(at).High))
		}
	}
	if len(ratios) < half {
		return 0
	}
	slices.Sort(ratios)
	b, _ := h.band(hour, week, 3)
	return min(peak, (b.High+1)*ratios[len(ratios)-half]-1) // a quiet hour's ratio says little about a busy one
}

func (h *History) band(hour, period, periods int64) (Band, int) {
	clean, odd := make([]Hour, 0, 7), make([]Hour, 0, 7)
	for i := range periods {
		at := hour - (i+1)*period
		c := h.At(at)
		for _, near := range [...]Hour{h.At(at - 1), h.At(at + 1)} {
			if near.N > 0 && (c.Odd || !near.Odd) {
				c.Low, c.High = min(c.Low, near.Low), max(c.High, near.High)
			}
		}
		if c.Odd {
			odd = append(odd, c)
		} else if c.N > 0 {
			clean = append(clean, c)
		}
	}
	switch {
	case len(clean) == 0:
		return Band{}, 0
	case len(odd) > 1:
		return median(clean).Widen(median(odd)), len(clean)
	}
	return median(clean), len(clean)
}

// median takes the wider band where there are two middles.
func median(hours []Hour) Band {
	var low, mean, high [7]float64
	n := len(hours)
	for i, c := range hours {
		low[i], mean[i], high[i] = float64(c.Low), float64(c.Mean), float64(c.High)
	}
	slices.Sort(low[:n])
	slices.Sort(mean[:n])
	slices.Sort(high[:n])
	return Band{low[(n-1)/2], (mean[(n-1)/2] + mean[n/2]) / 2, high[n/2], high[n-1], mean[(n-1)/2], mean[n/2]}
}
