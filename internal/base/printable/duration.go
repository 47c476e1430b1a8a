package printable

import (
	"fmt"
	"math"
	"strings"
	"time"
)

// Duration rounds d to one unit, as in "5 days". Below two of a unit it uses the next smaller one, unless d is exactly one.
func Duration(d time.Duration) string {
	if d == 0 {
		return "0 seconds"
	}
	units := []struct {
		name string
		size time.Duration
	}{{"day", 24 * time.Hour}, {"hour", time.Hour}, {"minute", time.Minute}, {"second", time.Second}}
	for _, unit := range units {
		if d == unit.size || d >= 2*unit.size {
			return Count(d.Round(unit.size)/unit.size, unit.name)
		}
	}
	return fmt.Sprintf("%d ms", d.Round(time.Millisecond).Milliseconds())
}

// Latency returns a measured time with a decimal below 10: 0.4 ms, 23 ms, 4.5 s.
func Latency(d time.Duration) string {
	value, unit := d.Seconds(), "s"
	if d < time.Second {
		value, unit = 1000*value, "ms"
	}
	if value >= 10 {
		return fmt.Sprintf("%.0f %s", math.Round(value), unit)
	}
	return fmt.Sprintf("%g %s", math.Round(10*value)/10, unit)
}

// ExactDuration returns d as people write it: 5s, 1m30s, 24h.
func ExactDuration(d time.Duration) string {
	s := d.String()
	if strings.HasSuffix(s, "m0s") {
		s = s[:len(s)-2]
	}
	if strings.HasSuffix(s, "h0m") {
		s = s[:len(s)-2]
	}
	return s
}
