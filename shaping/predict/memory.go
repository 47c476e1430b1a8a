// Package predict lets adaptive limits and adaptive gates start from what the hour usually needs.
//
// A [Memory] keeps, for each of them and each hour of three weeks, the most that was needed while the upstream was calm. A [Limit]
// or [Gate] puts the forecast on top of the ordinary controller. Both climb towards it in steps that each need a healthy upstream,
// and fall back when the upstream begins to queue. [Peaks] keeps the pools' demand in the same way, for autoscalers.
// Nothing here runs on the request path.
package predict

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync"
	"time"
)

const (
	day, week   = 24, 7 * 24 // hours
	looksBack   = 3          // weeks, or days
	looksAhead  = 5 * time.Minute
	maxProfiles = 256
	version     = 1

	// A suspended forecast returns after both of these have passed without pressure. The steps count if the clock jumps.
	restTime  = 5 * time.Minute
	restSteps = 10
)

// need is the peak of an hour. The zero value is an hour that needed nothing.
type need struct {
	Level    float32 `json:"level,omitempty"`    // a limit's factor, or a gate's seats
	Rate     float32 `json:"rate,omitempty"`     // requests a second at that level
	Pressure float32 `json:"pressure,omitempty"` // on a limit at that level
}

// profile holds needs by hourOf.
type profile map[int32]need

// hourOf counts hours since 1970 on the clock of t's zone, so that mornings stay put when daylight saving time begins.
func hourOf(t time.Time) int32 {
	_, offset := t.Zone()
	return int32((t.Unix() + int64(offset)) / 3600)
}

// usual returns the lower median of the same hour in the last weeks, or else days. basis is empty if there is none.
func (p profile) usual(hour int32) (n need, basis string) {
	for _, by := range []struct {
		hours int32
		basis string
	}{{week, "hour_of_week"}, {day, "hour_of_day"}} {
		seen := make([]need, 0, looksBack)
		for i := range int32(looksBack) {
			if n, ok := p[hour-(i+1)*by.hours]; ok {
				seen = append(seen, n)
			}
		}
		if len(seen) > 0 {
			slices.SortFunc(seen, func(a, b need) int { return cmp.Compare(a.Level, b.Level) })
			return seen[(len(seen)-1)/2], by.basis
		}
	}
	return need{}, ""
}

// Memory holds what limits and gates needed. It is safe for concurrent use. The zero value and nil are switched off.
type Memory struct {
	// Clock returns the local time, and whether to learn and forecast. It must not block. Set it before the first step.
	Clock func() (now time.Time, on bool)

	mu       sync.Mutex
	profiles map[string]profile
	swept    int32 // the hour in which old needs were last removed
}

func (m *Memory) now() (t time.Time, on bool) {
	if m == nil || m.Clock == nil {
		return t, false
	}
	return m.Clock()
}

// note keeps n if it has the hour's highest score, and returns the forecast.
func (m *Memory) note(key string, now time.Time, n need, score func(need) float32) (usual need, basis string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	hour := hourOf(now)
	if hour != m.swept {
		m.swept = hour
		maps.DeleteFunc(m.profiles, func(_ string, p profile) bool {
			maps.DeleteFunc(p, func(h int32, _ need) bool { return h < hour-looksBack*week })
			return len(p) == 0
		})
	}
	p := m.profiles[key]
	if p == nil {
		if n.Level == 0 || len(m.profiles) >= maxProfiles {
			return need{}, ""
		}
		if m.profiles == nil {
			m.profiles = map[string]profile{}
		}
		p = profile{}
		m.profiles[key] = p
	}
	if old := p[hour]; old.Level == 0 || n.Level > 0 && score(n) > score(old) {
		p[hour] = n
	}
	usual, basis = p.usual(hour)
	if next, by := p.usual(hourOf(now.Add(looksAhead))); next.Level > usual.Level {
		return next, by
	}
	return usual, basis
}

type stored struct {
	Version  int                `json:"version"`
	Profiles map[string]profile `json:"profiles"`
}

// MarshalBinary returns what was learned, as JSON.
func (m *Memory) MarshalBinary() ([]byte, error) {
	s := stored{version, map[string]profile{}}
	m.mu.Lock()
	for key, p := range m.profiles {
		s.Profiles[key] = maps.Clone(p)
	}
	m.mu.Unlock()
	return json.Marshal(s)
}

// UnmarshalBinary replaces what was learned. After an error, m is unchanged.
func (m *Memory) UnmarshalBinary(data []byte) error {
	var s stored
	if err := json.Unmarshal(data, &s); err != nil {
		return fmt.Errorf("reading hourly concurrency history: %w", err)
	}
	if s.Version != version {
		return fmt.Errorf("the hourly concurrency history has version %d, but this release of weir reads version %d", s.Version, version)
	}
	for key, p := range s.Profiles {
		for _, n := range p {
			if n != (need{}) && (n.Level <= 0 || n.Rate <= 0) {
				return fmt.Errorf("the hourly concurrency history for %q is damaged: level %g at rate %g", key, n.Level, n.Rate)
			}
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.profiles = s.Profiles
	return nil
}

// View is a forecast as the admin API shows it. It is zero if prediction is off.
type View struct {
	State  string  `json:"state" doc:"The prediction's state: learning, active or suspended."`
	Basis  string  `json:"basis,omitempty" doc:"The history that the prediction is based on: hour_of_week or hour_of_day."`
	Factor float64 `json:"factor,omitempty" doc:"The predicted multiplier for an adaptive policy's limit."`
	Seats  int     `json:"seats,omitempty" doc:"The predicted number of permits that a pool needs."`
}

// The states of a View.
const (
	learning  = "learning"
	active    = "active"
	suspended = "suspended"
)

// guard suspends a forecast under pressure.
type guard struct {
	until time.Time
	steps int
}

// step returns the state of a forecast with that basis.
func (g *guard) step(now time.Time, pressed bool, basis string) string {
	g.steps = max(0, g.steps-1)
	if pressed {
		g.until, g.steps = now.Add(restTime), restSteps
	}
	switch {
	case basis == "":
		return learning
	case g.steps > 0 || now.Before(g.until):
		return suspended
	}
	return active
}

func round2(x float64) float64 { return math.Round(100*x) / 100 }
