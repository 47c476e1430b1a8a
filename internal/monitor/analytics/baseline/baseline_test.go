package baseline

import (
	"slices"
	"testing"
)

func TestWeekly(t *testing.T) {
	const now = 5*week + 12
	for name, c := range map[string]struct {
		at   []int64 // hours ago at which the value was 99 instead of 9
		odd  bool
		want [3]float64
	}{
		"steady":                    {nil, false, [3]float64{9, 9, 9}},
		"this weekday differs":      {[]int64{week, 2 * week, 3 * week}, false, [3]float64{9, 99, 99}},
		"summer time moves a job":   {[]int64{week - 1, 2*week - 1}, false, [3]float64{9, 9, 99}},
		"an anomaly leaves no echo": {[]int64{week}, true, [3]float64{9, 9, 9}},
		"a weekly anomaly is usual": {[]int64{week, 2 * week}, true, [3]float64{9, 9, 99}},
		"yesterday's change lasts":  {[]int64{day}, true, [3]float64{9, 9, 99}},
	} {
		var h History
		for hour := range int64(now) {
			if slices.Contains(c.at, now-hour) {
				h.Add(hour, 99, c.odd)
			} else {
				h.Add(hour, 9, false)
			}
		}
		if got, _ := h.Weekly(now); [3]float64{got.Low, got.Usual, got.High} != c.want {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
		h.Add(2*now, 1, false)
		if _, days := h.Daily(2 * now); days != 0 {
			t.Errorf("%s: %d days outlived a gap of weeks", name, days)
		}
	}
}

func TestRiseOutlastsADayOff(t *testing.T) {
	const now = 5*week + 12
	f := func(hoursAgo, length int64, want float64) {
		t.Helper()
		var h History
		for hour := range int64(now) {
			if since := hour - (now - hoursAgo); 0 <= since && since < length {
				h.Add(hour, 39, true)
			} else {
				h.Add(hour, 9, false)
			}
		}
		if got := h.Risen(now); got != want {
			t.Errorf("got %v, want %v", got, want)
		}
	}
	f(3*day, day, 39)
	f(3*day, 5, 0)   // an incident
	f(20, 20, 0)     // still an open anomaly
	f(5*day, day, 0) // over
}

func TestNightlyJobDoesNotRaiseNoon(t *testing.T) {
	const noon = 5*week + 12
	var h History
	for hour := range int64(noon) {
		switch {
		case hour%day >= 6:
			h.Add(hour, 1000, false)
		case noon-hour < 4*day:
			h.Add(hour, 100, true)
		default:
			h.Add(hour, 0, false)
		}
	}
	if got := h.Risen(noon); got > 1000 {
		t.Errorf("noon may have %v", got)
	}
}
