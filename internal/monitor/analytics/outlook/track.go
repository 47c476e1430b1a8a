package outlook

import (
	"maps"
	"math"
	"time"

	"weir/gateway/policy/quota"
	"weir/internal/monitor/analytics/forecast"
)

const (
	maxGap     = 10 * time.Minute // between two readings; the hourly pattern learns nothing from a longer one
	minCovered = 0.25             // of an hour, for it to be learned
	paceMemory = 24.0             // hours
)

// track is the history of one bucket. Its exported fields are stored.
type track struct {
	Last     quota.Reading
	Listed   time.Time        // when a gateway last reported the bucket
	At       time.Time        // when Used was read
	Parts    map[string]int64 // spent in this period, by gateway; the part of one that is gone stays
	Used     int64
	Previous float64   // the share of the limit that the last period used
	Active   time.Time // when Used last rose

	Recent  flow    // fades over paceMemory
	Earlier flow    // of the period before the bucket was noticed; it fades too
	Hour    flow    // of the hour that At is in
	Watched float64 // hours
	Model   *forecast.Forecaster
	AtRisk  bool
}

// flow is what was spent in some hours.
type flow struct{ Units, Hours float64 }

func (f flow) times(x float64) flow { return flow{f.Units * x, f.Hours * x} }
func (f flow) plus(g flow) flow     { return flow{f.Units + g.Units, f.Hours + g.Hours} }

func newTrack(r quota.Reading, now time.Time) *track {
	t := &track{Last: r, At: r.Start, Active: now}
	if before := r.Noticed.Sub(r.Start).Hours(); before > 0 {
		t.At, t.Used = r.Noticed, r.Before
		t.Earlier = flow{float64(r.Before), before}.times(min(1, paceMemory/before))
	}
	return t
}

func (t *track) fullness() float64 { return float64(t.Used) / float64(max(t.Last.Limit, 1)) }

// rank also counts the last period, so that a reset does not cost the large customers their history.
func (t *track) rank() float64 {
	return max(t.fullness(), t.Previous/2, float64(t.Last.Total)/float64(max(t.Last.Limit, 1)))
}

// observe takes the latest reading of each gateway that answered.
func (t *track) observe(readings map[string]quota.Reading, now time.Time) {
	t.Listed = now
	maps.DeleteFunc(readings, func(_ string, r quota.Reading) bool { return r.Unread || r.Start.Before(t.Last.Start) })
	if len(readings) == 0 {
		return
	}
	for _, r := range readings {
		if r.Start.After(t.Last.Start) {
			t.Previous, t.Used, t.Parts, t.AtRisk, t.Last.Start = t.fullness(), 0, nil, false, r.Start
			t.advance(r.Start)
		}
	}
	open := t.Used < t.Last.Limit // a quota that has run out hides the demand
	limit := t.Last.Limit
	used := t.merge(readings)
	if t.Last.Limit > limit { // the risk applied to the old limit
		t.AtRisk = false
	}
	spent := flow{float64(used - t.Used), max(0, now.Sub(t.At).Hours())}
	if open && used >= t.Used/2 { // a smaller drop is a refund, a larger one a reset
		fade := math.Exp(-spent.Hours / paceMemory)
		t.Recent, t.Earlier, t.Watched = t.Recent.times(fade).plus(spent), t.Earlier.times(fade), t.Watched+spent.Hours
		if spent.Hours <= maxGap.Hours() {
			t.Hour = t.Hour.plus(spent)
		}
	}
	if used > t.Used {
		t.Active = now
	}
	t.Used = used
	t.advance(now)
}

// merge returns what the fleet has spent. Gateways don't gossip about a key far from its limit, so only the sum of their parts tells.
func (t *track) merge(readings map[string]quota.Reading) int64 {
	parts, reset := map[string]int64{}, false
	var sum, heard int64
	for node, r := range readings {
		if r.Start.Equal(t.Last.Start) {
			parts[node], heard, reset = r.Own, max(heard, r.Total), reset || r.Own < t.Parts[node]/2
			key := min(r.Key, t.Last.Key)    // each gateway hashes a secret in its own way
			if !r.Seen.Before(t.Last.Seen) { // the latest request says which limit applies
				t.Last = r
			}
			t.Last.Key = key
		}
	}
	if t.Parts == nil || reset {
		t.Parts = map[string]int64{}
	}
	maps.Copy(t.Parts, parts)
	maps.DeleteFunc(t.Parts, func(_ string, n int64) bool { return n == 0 })
	for _, n := range t.Parts {
		sum += n
	}
	return max(sum, heard)
}

// advance moves At, and teaches the model an hour that has ended.
func (t *track) advance(to time.Time) {
	if hour := t.At.Unix() / 3600; to.Unix()/3600 > hour {
		if t.Hour.Hours >= minCovered {
			if t.Model == nil {
				t.Model = new(forecast.Forecaster)
			}
			t.Model.Add(hour, t.Hour.Units/t.Hour.Hours)
		}
		t.Hour = flow{}
	}
	t.At = to
}
