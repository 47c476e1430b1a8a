// Package anomaly finds what is unusual in a series of measurements while it arrives: one pass, constant memory, no
// training and no settings per series. Feed it one value per bucket of 5 minutes to an hour.
//
// Each value yields two deviations: the present level's from the long-term one, and the value's from what is usual at this
// time of day. A deviation's surprise is the share of history that was at least as large, in bits, so no distribution or
// unit is assumed. The detector takes the root mean square of the two, less some bits for recent events that were as strong.
package anomaly

import (
	"cmp"
	"math"
	"time"

	"weir/internal/monitor/analytics/packed"
)

const (
	fast     = 0.1              // share of the newest value in the present level: some 10 points
	slow     = 0.005            // the same for the long-term level: some 200 points
	slots    = 96               // parts of a day with a usual value each: 15 minutes
	slotRate = 0.1              // share of the newest value in a slot's usual one
	lengthen = 0.7              // 1: the same chance of an alarm at every point; 0: the same number of alarms in every series
	event    = 6                // bits of surprise that make an event
	pause    = 30               // points without such surprise that end it
	forget   = 2000             // points after which an event counts a third
	weary    = 2                // bits taken off per doubling of the earlier events that were as strong
	mute     = 60               // points without a second alarm after an alarm
	memory   = 1 << 15          // points after which old deviations count half
	leap     = 64               // a value counts as at most this many times the size of the series so far
	limit    = 1e30             // larger values count as this one
	offset   = 10 - 10*lengthen // keeps the bar where it would be with lengthen = 1 after 1000 points
)

// Threshold is the default bar for an alarm, in bits of surprise.
const Threshold = 4.5

// Detector watches one series. The zero value is ready.
type Detector struct {
	Threshold float64 // the bar for an alarm, in bits of surprise; 0 means the constant's value

	n            int64
	now, long    float64
	usual        [slots]float32
	seen         [slots]uint16
	level, daily tail
	events       [32]past
	current      uint8 // the last of them
	lastEvent    int64
	lastAlarm    int64
}

type past struct {
	strength float64
	at       int64
}

// Add takes the next value and returns how surprising it is in bits and whether that is a new alarm.
// It ignores NaN and infinities. The time of day is read in the location of at.
func (d *Detector) Add(at time.Time, x float64) (surprise float64, alarm bool) {
	if math.IsNaN(x) || math.IsInf(x, 0) {
		return 0, false
	}
	x = min(max(x, -limit), limit)
	// One absurd value must not blind the averages for weeks. A real leap is learned within a few points.
	if d.n > slots && d.level.top > 0 {
		most := leap * max(math.Abs(d.long), d.level.largest()/fast)
		x = min(max(x, -most), most)
	}
	slot := slotOf(at)
	d.n++
	rate := 1 / float64(d.n)
	d.now += max(fast, rate) * (x - d.now)
	d.long += max(slow, rate) * (x - d.long)
	off := 0.0
	if d.seen[slot] > 0 {
		off = x - float64(d.usual[slot])
	}
	d.seen[slot] = min(d.seen[slot], math.MaxUint16-1) + 1
	d.usual[slot] += float32(max(slotRate, 1/float64(d.seen[slot])) * (x - float64(d.usual[slot])))

	surprise = math.Hypot(d.level.surprise(d.now-d.long), d.daily.surprise(off)) / math.Sqrt2
	if d.n <= 10 {
		return 0, false
	}
	surprise = d.habituate(surprise)
	if surprise < cmp.Or(d.Threshold, Threshold) || d.lastAlarm > 0 && d.n-d.lastAlarm <= mute {
		return surprise, false
	}
	d.lastAlarm = d.n
	return surprise, true
}

func slotOf(at time.Time) int {
	hour, minute, _ := at.Clock()
	return (hour*60 + minute) * slots / (24 * 60)
}

// MarshalBinary returns all that the detector has learned. Threshold is a setting and is left out.
func (d *Detector) MarshalBinary() ([]byte, error) { return packed.Marshal(1, d.fields()) }

// UnmarshalBinary restores what MarshalBinary returned.
func (d *Detector) UnmarshalBinary(data []byte) error { return packed.Unmarshal(data, 1, d.fields()) }

func (d *Detector) fields() []any {
	fields := []any{&d.n, &d.now, &d.long, d.usual[:], d.seen[:], &d.current, &d.lastEvent, &d.lastAlarm,
		d.level.count[:], &d.level.total, &d.level.top, d.daily.count[:], &d.daily.total, &d.daily.top}
	for i := range d.events {
		fields = append(fields, &d.events[i].strength, &d.events[i].at)
	}
	return fields
}

// habituate takes off what the same strength has already been seen for: the tenth burst of a kind is no news.
func (d *Detector) habituate(surprise float64) float64 {
	if surprise < event {
		return 0
	}
	earlier := 0.0
	for _, e := range d.events {
		if e.strength >= surprise {
			earlier += math.Exp(float64(e.at-d.n) / forget)
		}
	}
	if d.n-d.lastEvent > pause || d.lastEvent == 0 {
		d.current = (d.current + 1) % uint8(len(d.events))
		d.events[d.current] = past{surprise, d.n}
	} else {
		d.events[d.current].strength = max(d.events[d.current].strength, surprise)
	}
	d.lastEvent = d.n
	return max(0, surprise-weary*math.Log2(1+earlier))
}

// tail remembers how large the deviations were: a count for each power of two.
type tail struct {
	count [160]float32
	total float32
	top   uint8 // the largest power of two so far
}

// smallest is the power of two of count[0].
const smallest = -40

func (t *tail) largest() float64 { return math.Ldexp(1, int(t.top)+smallest) }

// surprise returns, in bits, how rare a deviation of x's size or more has been, and remembers it.
func (t *tail) surprise(x float64) float64 {
	share, exp := math.Frexp(math.Abs(x))
	if x == 0 {
		share, exp = 0.5, smallest
	}
	i := uint8(min(max(exp-smallest, 0), len(t.count)-1))
	more := t.count[i] * float32(2-2*share)
	for _, c := range t.count[min(i, t.top)+1 : t.top+1] {
		more += c
	}
	bits := lengthen*math.Log2(float64(t.total)+1) - math.Log2(float64(more)+0.5) + offset
	t.count[i]++
	t.top = max(t.top, i)
	if t.total++; t.total > memory {
		t.total = 0
		for i := range t.count {
			t.count[i] /= 2
			t.total += t.count[i]
		}
	}
	return max(0, bits)
}
