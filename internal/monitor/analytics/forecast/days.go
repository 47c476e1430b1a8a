package forecast

import (
	"math"
	"slices"
)

// days learns daily sums. It works without logs, because a sum contains every burst and every idle night.
type days struct {
	sums   [28]float32           // by day, in a ring; negative if unknown
	shape  [24]float32           // the mean amount by hour of the day
	errors [len(methods)]float64 // each method's mean squared error for the next day
	closed int64                 // days learned
	today  int64
	sum    float64 // of today
	hours  uint32  // a bit for each hour in sum
}

// methods compete: the one that has predicted the last days best is used.
var methods = [...]struct {
	weekdays bool    // they differ
	memory   float64 // what is left of a day's weight on the next
}{{true, 0.93}, {false, 0.93}, {true, 0.4}, {false, 0.4}}

// plan is the expected sum of a day, by day of the week.
type plan struct {
	day   [7]float64
	level float64 // their mean
	known float64 // how many days it rests on
}

// add takes an hour's amount. seen is how often this hour of the day has come, including now.
func (d *days) add(hour int64, amount float64, seen uint8) {
	if day := hour / 24; day != d.today {
		d.close()
		for d.today = max(d.today+1, day-int64(len(d.sums))); d.today < day; d.today++ {
			d.sums[d.today%int64(len(d.sums))] = -1
		}
	}
	d.sum, d.hours = d.sum+amount, d.hours|1<<(hour%24)
	d.shape[hour%24] += max(0.07, 1/float32(seen)) * (float32(amount) - d.shape[hour%24])
}

// close ends today. It scales a day with missing hours up, unless too much of it is missing.
func (d *days) close() {
	if d.closed == 0 {
		copy(d.sums[:], slices.Repeat([]float32{-1}, len(d.sums)))
	}
	covered, sum := 0.0, -1.0
	for h, share := range d.shares() {
		covered += share * float64(d.hours>>h&1)
	}
	if covered > 0.3 && (d.hours&1 != 0 || d.closed > 0) { // the day on which a series begins is incomplete
		sum = d.sum / covered
		for m := 0; m < len(methods) && d.closed > 0; m++ {
			e := sum - d.plan(m).day[d.today%7]
			d.errors[m] += max(0.1, 1/float64(d.closed)) * (e*e - d.errors[m])
		}
		d.closed++
	}
	d.sums[d.today%int64(len(d.sums))], d.sum, d.hours = float32(sum), 0, 0
}

// shares returns each hour's part of a day.
func (d *days) shares() (shares [24]float64) {
	all := 0.0
	for h, x := range d.shape {
		shares[h] = float64(x) + 1e-9
		all += shares[h]
	}
	for h := range shares {
		shares[h] /= all
	}
	return shares
}

// past yields the known days, the latest first.
func (d *days) past(yield func(weekday int64, sum float64) bool) {
	for day := d.today - 1; day >= max(0, d.today-int64(len(d.sums))) && d.closed > 0; day-- {
		if sum := d.sums[day%int64(len(d.sums))]; sum >= 0 && !yield(day%7, float64(sum)) {
			return
		}
	}
}

func (d *days) plan(method int) (p plan) {
	factors := [7]float64{1, 1, 1, 1, 1, 1, 1}
	if medians, ok := d.medians(); ok && methods[method].weekdays {
		factors = medians
	}
	came, usual, weight := 0.0, 1e-30, 1.0
	for weekday, sum := range d.past {
		came, usual, p.known = came+weight*sum, usual+weight*factors[weekday], p.known+weight
		weight *= methods[method].memory
	}
	for i, factor := range factors {
		p.day[i] = factor * came / usual
		p.level += p.day[i] / 7
	}
	return p
}

// medians returns the typical sum of each day of the week, a little above 0. It returns false until all have been seen.
func (d *days) medians() (medians [7]float64, ok bool) {
	var sums [7][len(d.sums) / 7]float64
	var counts [7]int
	least := 1e-9
	for weekday, sum := range d.past {
		sums[weekday][counts[weekday]] = sum
		counts[weekday]++
		least += sum / 1000
	}
	for i, n := range counts {
		if n == 0 {
			return medians, false
		}
		slices.Sort(sums[i][:n])
		medians[i] = max(least, (sums[i][n/2]+sums[i][(n-1)/2])/2)
	}
	return medians, true
}

// best returns the best method's plan, and a day's variance as a share of the squared level.
func (d *days) best() (p plan, variance float64) {
	least := slices.Min(d.errors[:])
	p = d.plan(slices.Index(d.errors[:], least))
	return p, least/math.Pow(p.level+1, 2) + 1/(p.level+1)
}
