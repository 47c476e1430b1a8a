package predict

import (
	"testing"
	"time"
)

func TestPeaks(t *testing.T) {
	monday := time.Date(2027, 1, 4, 0, 0, 0, 0, time.UTC)
	at := func(day, hour, minute int) time.Time {
		return monday.Add(time.Duration((day*24+hour)*60+minute) * time.Minute)
	}
	now := monday
	m := &Memory{Clock: func() (time.Time, bool) { return now, true }}
	level := func() float64 {
		switch day := int(now.Sub(monday).Hours()) / 24; {
		case day == 2 && now.Hour() == 20:
			return 500 // a sale
		case day%7 < 5 && now.Hour() >= 9 && now.Hour() < 17:
			return 30
		}
		return 10
	}
	const none = -1
	var p Peaks
	for _, c := range []struct {
		name string
		at   time.Time
		want float64
	}{
		{"after one day", at(1, 8, 55), none},
		{"over ten minutes before the peak", at(2, 8, 49), 10},
		{"ten minutes before it", at(2, 8, 50), 30},
		{"after the peak", at(2, 17, 0), 10},
		{"a day after the sale", at(3, 20, 0), 10},
		{"the second Monday", at(7, 8, 50), 30},
		{"a week after the sale", at(9, 20, 0), 10},
		{"the second Saturday", at(12, 9, 0), 10},
		{"two weeks after the sale", at(16, 20, 0), 10},
		{"the fourth Monday", at(21, 8, 50), 30},
	} {
		for ; now.Before(c.at); now = now.Add(30 * time.Second) {
			p.Note(m, "api", level())
		}
		saved, err := m.MarshalBinary()
		restarted := &Memory{Clock: m.Clock}
		if err != nil || restarted.UnmarshalBinary(saved) != nil {
			t.Fatalf("%s: the history can't be saved and loaded", c.name)
		}
		if got, ok := restarted.NextPeak("api"); ok != (c.want != none) || ok && got != c.want {
			t.Errorf("%s: got %v, %v; want %v", c.name, got, ok, c.want)
		}
	}
}
