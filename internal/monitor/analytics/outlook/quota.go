package outlook

import (
	"cmp"
	"fmt"
	"math"
	"sort"
	"sync"
	"time"

	"weir/internal/monitor/analytics/forecast"
)

const (
	patternAfter = 72 // hours learned before the model replaces the plain pace
	earlyChance  = 0.1

	horizonDays = 30 // how far the forecast of a quota that never renews looks ahead
	provenAfter = 25 // hours watched that suffice for an alert, however long the period is
)

// Quota is the forecast for one key of one quota. Its times are in the quota's zone.
type Quota struct {
	Policy    string    `json:"policy" doc:"The policy's name."`
	Key       string    `json:"key" doc:"The key that the forecast is for."`
	Override  string    `json:"override,omitempty" doc:"The policy override that applies to the key, if any."`
	Node      string    `json:"node,omitempty" doc:"The gateway that tracks this quota. Present only if the policy's scope is local."`
	Summary   string    `json:"summary" doc:"A one-sentence summary of the forecast."`
	Outlook   string    `json:"outlook" doc:"The summary without the key's name, such as: will probably run out on 24 December around 14:00."`
	Limit     int64     `json:"limit" doc:"The quota's limit, in units."`
	Used      int64     `json:"used" doc:"The units used so far in the current period."`
	AsOf      time.Time `json:"as_of" doc:"When usage was last read."`
	Resets    time.Time `json:"resets,omitzero" doc:"When the quota resets. Omitted if it never renews, in which case the forecast covers 30 days."`
	Exhausted bool      `json:"exhausted" doc:"Whether the quota is already used up."`
	Chance    float64   `json:"chance" doc:"The probability that the quota runs out within the forecast period, from 0 to 1."`

	// When it has run out with a chance of 50, 10 and 90 %; nil if that is not before Resets.
	RunsOut *time.Time `json:"runs_out" doc:"When the chance of running out reaches 50%. Null if that time is beyond the forecast period or the quota is used up."`
	Early   *time.Time `json:"runs_out_early" doc:"When the chance of running out reaches 10%. Null if that time is beyond the forecast period or the quota is used up."`
	Late    *time.Time `json:"runs_out_late" doc:"When the chance of running out reaches 90%. Null if that time is beyond the forecast period or the quota is used up."`

	Demand  Range   `json:"demand" doc:"The expected demand for the whole period, including units already used."`
	Basis   string  `json:"basis" doc:"The forecast method: pace (the recent rate) or pattern (the learned traffic pattern)."`
	Watched float64 `json:"hours_watched" doc:"How long the key has been tracked, in hours."`
}

// Current reports whether the forecast's period is still running.
func (q Quota) Current(now time.Time) bool { return q.Resets.IsZero() || now.Before(q.Resets) }

// Range is an expected amount, and bounds that hold the real one 9 times in 10.
type Range struct {
	Expected float64 `json:"expected" doc:"The expected demand, in units for a quota or requests for a route."`
	Low      float64 `json:"low" doc:"The lower bound of the 90% prediction interval."`
	High     float64 `json:"high" doc:"The upper bound of the 90% prediction interval."`
}

func newRange(mid, low, high float64) Range {
	return Range{math.Round(mid), math.Round(low), math.Round(high)}
}

// projection returns what will be spent in the next hours.
type projection func(hours float64) forecast.Total

// byPace continues the recent rate. Its spread is a rule of thumb: it grows with how far it looks beyond what it has seen.
func (t *track) byPace() projection {
	// A key that had spent little when it was noticed is new, and the quiet time before says nothing.
	f := t.Recent.plus(t.Earlier.times(t.Earlier.Units / max(1, t.Earlier.Units+max(0, t.Recent.Units))))
	units, seen := max(0, f.Units), max(f.Hours, time.Minute.Hours())
	return func(hours float64) forecast.Total {
		return forecast.Total{Median: units / seen * hours, Spread: math.Hypot(0.2+0.15*math.Log1p(hours/seen), 1/math.Sqrt(units+1))}
	}
}

// byPattern follows the model from At, which lies some way into its first hour.
func (t *track) byPattern(into float64) projection {
	totals := t.Model.Totals(int(into+t.horizon().Hours()) + 2)
	until := func(hours float64) float64 {
		h := int(hours)
		return totals[h].Median + (hours-float64(h))*(totals[h+1].Median-totals[h].Median)
	}
	// The model learns of a surge when the hour ends. Until then, the surge is taken to last another hour.
	surge := 0.0
	if _, _, high := t.Model.Next(int(into) + 1); t.Hour.Units > high {
		surge = (t.Hour.Units - high) / max(t.Hour.Hours, time.Minute.Hours())
	}
	return func(hours float64) forecast.Total {
		return forecast.Total{Median: until(into+hours) - until(into) + surge*min(hours, 1), Spread: totals[int(hours)+1].Spread}
	}
}

func (t *track) renews() bool { return t.Last.Period != "never" }

// horizon returns how far the forecast looks ahead.
func (t *track) horizon() time.Duration {
	if !t.renews() {
		return horizonDays * 24 * time.Hour
	}
	return max(0, t.Last.End.Sub(t.At))
}

func (t *track) forecast() Quota {
	r, zone := t.Last, location(t.Last.Zone)
	q := Quota{Policy: r.Policy, Key: r.Key, Override: r.Override, Node: r.Node, Limit: r.Limit, Used: t.Used, Exhausted: t.Used >= r.Limit,
		AsOf: t.At.Truncate(time.Second).In(zone), Chance: 1, Basis: "pace", Watched: math.Round(t.Watched*100) / 100}
	if t.renews() {
		q.Resets = r.End.In(zone)
	}
	project := t.byPace()
	if t.Model != nil && t.Model.Hours() >= patternAfter {
		if into := t.At.Sub(time.Unix((t.Model.Hour()+1)*3600, 0)).Hours(); into >= 0 && into < forgetAfter.Hours() {
			project, q.Basis = t.byPattern(into), "pattern"
		}
	}
	left, used, rest := t.horizon(), float64(t.Used), float64(r.Limit-t.Used)
	total := project(left.Hours())
	low, high := total.Range()
	q.Demand = newRange(used+total.Median, used+low, used+high)
	when := func(chance float64) *time.Time {
		if total.Chance(rest) < chance {
			return nil
		}
		minutes := sort.Search(int(left.Minutes()), func(m int) bool { return m > 0 && project(float64(m)/60).Chance(rest) >= chance })
		return new(q.AsOf.Add(time.Duration(minutes) * time.Minute).Truncate(time.Minute))
	}
	if !q.Exhausted {
		q.Chance, q.Early, q.RunsOut, q.Late = min(math.Floor(total.Chance(rest)*100)/100, 0.99), when(earlyChance), when(0.5), when(1-earlyChance)
	}
	q.Outlook = q.outlook()
	q.Summary = cmp.Or(q.Key, q.Policy) + " " + q.Outlook
	return q
}

// judge updates AtRisk. The bar to begin is higher than the bar to end, so that an alert does not flap. A key's first burst is not
// enough, unless it takes half of the quota.
func (t *track) judge(q Quota) {
	proven := t.Watched >= min(t.Last.End.Sub(t.Last.Start).Hours()/30, provenAfter) || t.fullness() >= 0.5
	t.AtRisk = proven && q.Chance >= 0.5 || t.AtRisk && q.Chance >= earlyChance
}

// outlook is the rest of a sentence that begins with the key's name.
func (q Quota) outlook() (s string) {
	reset := q.Resets.Format("2 January")
	if clock := q.Resets.Format("15:04"); clock != "00:00" {
		reset += " at " + clock
	}
	lasts := " last until the reset on " + reset
	if q.Resets.IsZero() {
		lasts = fmt.Sprintf(" last for the next %d days", horizonDays)
	}
	switch {
	case q.Exhausted && q.Resets.IsZero():
		return "has run out; the quota never renews"
	case q.Exhausted:
		return "has run out; the quota resets on " + reset
	case q.RunsOut != nil:
		likely, early := q.rounded(*q.RunsOut), q.rounded(*q.Early)
		s = "will probably run out on " + likely.Format("2 January around 15:04")
		if early.Month() != likely.Month() && likely.Sub(early) > 7*24*time.Hour {
			s += ", with a 10% chance by " + early.Format("2 January")
		} else if early.Day() != likely.Day() {
			s += ", with a 10% chance by the " + ordinal(early.Day())
		} else if early.Before(likely) {
			s += ", with a 10% chance by " + early.Format("15:04")
		}
	case q.Early != nil:
		s = "will probably" + lasts + ", with a 10% chance of running out by " + q.rounded(*q.Early).Format("2 January around 15:04")
	default:
		s = "should" + lasts
	}
	switch {
	case q.Basis != "pace":
	case q.Watched < 2:
		s += fmt.Sprintf(" (rough estimate based on %.0f min of data)", max(1, q.Watched*60))
	default:
		s += " (at its recent pace)"
	}
	return s
}

// rounded drops the minutes of a time that is hours away.
func (q Quota) rounded(t time.Time) time.Time {
	if t.Sub(q.AsOf) < 6*time.Hour {
		return t
	}
	return t.Add(-time.Duration(t.Minute()) * time.Minute)
}

func ordinal(day int) string {
	if day/10 == 1 || day%10 > 3 {
		return fmt.Sprint(day, "th")
	}
	return fmt.Sprint(day, []string{"th", "st", "nd", "rd"}[day%10])
}

var zones sync.Map

// location returns a zone, or UTC if only the gateway that named it knows it.
func location(name string) *time.Location {
	zone, ok := zones.Load(name)
	if !ok {
		loaded, _ := time.LoadLocation(name)
		zone, _ = zones.LoadOrStore(name, cmp.Or(loaded, time.UTC))
	}
	return zone.(*time.Location)
}
