package overload

import (
	"math"
	"time"
)

const (
	// The recent traffic spans the longest of these.
	recentRequests = 48.0
	recentTimes    = 3.0 // response times
	recentTime     = 200 * time.Millisecond

	// The usual traffic spans the longest of these.
	usualRequests = 1000
	usualTimes    = 100 // response times
	usualTime     = 30 * time.Second

	risenDemand = 1.25 // recent over usual arrivals
	swelling    = 1.25 // recent arrivals over ends
)

// traffic measures how fast requests arrive and end.
type traffic struct {
	recentArrivals, recentEnds fadingSum
	usualArrivals, usualEnds   fadingSum
	work                       fadingSum // usual latencies of the recent responses
}

// fadingSum is a sum that forgets, and the time that it spans in ns.
type fadingSum struct{ sum, time float64 }

// add follows a time in which the share kept has not been forgotten.
func (f *fadingSum) add(n int, elapsed, kept float64) {
	f.sum = kept*f.sum + float64(n)
	f.time = kept * (f.time + elapsed)
}

func (f *fadingSum) rate() float64 { return f.sum / max(1, f.time) }
func (f *fadingSum) gap() float64  { return f.time / max(1, f.sum) }

func (t *traffic) add(arrived, ended int, d time.Duration, responseTime float64) {
	elapsed := float64(max(0, d))
	if t.usualArrivals.sum == 0 { // The time before the first request says nothing about the traffic.
		elapsed = 0
	}
	span := max(recentRequests*t.recentArrivals.gap(), recentTimes*responseTime, float64(recentTime))
	kept := span / (span + elapsed)
	t.recentArrivals.add(arrived, elapsed, kept)
	t.recentEnds.add(ended, elapsed, kept)
	t.work.add(0, elapsed, kept)

	span = max(usualRequests*t.usualEnds.gap(), usualTimes*responseTime, float64(usualTime))
	kept = span / (span + elapsed)
	t.usualArrivals.add(arrived, elapsed, kept)
	t.usualEnds.add(ended, elapsed, kept)
}

// isSwelling reports whether requests arrive much faster than they end.
func (t *traffic) isSwelling() bool { return t.recentArrivals.sum > swelling*t.recentEnds.sum+some }

// hasRisen reports whether more requests arrive than usual. If the pool has never been steady, the server's throughput stands
// for the usual demand.
func (t *traffic) hasRisen(wasSteady bool) bool {
	rate := t.usualEnds.rate()
	if wasSteady {
		rate = t.usualArrivals.rate()
	}
	usual := max(0, rate) * t.recentArrivals.time
	return t.recentArrivals.sum > risenDemand*usual+2*math.Sqrt(usual)
}
