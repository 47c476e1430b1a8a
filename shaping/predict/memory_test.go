package predict

import (
	"fmt"
	"os"
	"testing"
	"time"

	"weir/limiter"
)

func TestUsual(t *testing.T) {
	for _, c := range []struct {
		levels map[int]float32 // by days ago
		want   float32
		basis  string
	}{
		{map[int]float32{0: 2}, 0, ""},
		{map[int]float32{1: 2}, 2, "hour_of_day"},
		{map[int]float32{1: 9, 2: 3, 3: 2}, 3, "hour_of_day"},
		{map[int]float32{1: 9, 7: 0}, 0, "hour_of_week"},
		{map[int]float32{7: 9, 14: 2}, 2, "hour_of_week"},
		{map[int]float32{28: 2}, 0, ""},
	} {
		p := profile{}
		for ago, level := range c.levels {
			p[hourOf(monday.AddDate(0, 0, -ago))] = need{Level: level}
		}
		if n, basis := p.usual(hourOf(monday)); n.Level != c.want || basis != c.basis {
			t.Errorf("%v: %v by %q", c.levels, n, basis)
		}
	}
}

func TestMemoryIsBounded(t *testing.T) {
	var m Memory
	for i := range 2 * maxProfiles {
		m.note(fmt.Sprint(i), monday, need{Level: 1, Rate: 1}, nil)
	}
	full := len(m.profiles)
	m.note("new", monday.AddDate(0, 0, 22), need{Level: 1, Rate: 1}, nil)
	if full != maxProfiles || len(m.profiles) != 1 {
		t.Errorf("%d profiles, and %d after three weeks", full, len(m.profiles))
	}
}

// TestLimit starts from the stored sample, in which Monday at 9 needed a factor of 1.5.
func TestLimit(t *testing.T) {
	l, now := Limit{Memory: new(Memory), Key: "limit"}, monday.Add(23*time.Hour)
	sample, _ := os.ReadFile("testdata/needs-v1.json")
	if err := l.Memory.UnmarshalBinary(sample); err != nil {
		t.Fatal(err)
	}
	for _, bad := range []string{"", `{"version":2}`, `{"version":1,"profiles":{"a":{"1":{"level":2}}}}`} {
		if l.Memory.UnmarshalBinary([]byte(bad)) == nil {
			t.Errorf("accepted %q", bad)
		}
	}
	l.Memory.Clock = func() (time.Time, bool) { return now, true }
	step := func(after time.Duration, steps int, pressure float64, lends bool, state string) {
		t.Helper()
		now = now.Add(after)
		for range steps {
			l.Step(limiter.Observation{Every: 100 * time.Millisecond, Pressure: pressure, Asked: 11, Admitted: 10})
		}
		if rate, burst := l.Factors(); (rate > burst) != lends || rate > 1.65 || l.View().State != state {
			t.Errorf("factors %v and %v, %+v", rate, burst, l.View())
		}
	}
	step(0, climbWait, 0, false, learning)
	step(56*time.Minute, 1, 0, false, active)
	step(0, 4*climbWait, 0, true, active)
	step(0, 1, 0.3, false, suspended)
	step(time.Minute, 1, 0.3, false, suspended)
	step(0, brakeSteps, 0.3, false, suspended)
	step(time.Minute, restSteps, 0, false, suspended)
	step(restTime, climbWait, 0, true, active)
	l.Memory.Clock = nil
	step(0, 1, 0, false, "")
}
