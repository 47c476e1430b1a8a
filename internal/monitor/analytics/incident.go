package analytics

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"
)

const (
	together     = 2              // intervals within which findings begin at the same time
	calmEnough   = 3              // intervals without a finding that end an anomaly
	spreading    = 3 * time.Hour  // that a general drop takes to show in the routes
	longest      = 25 * time.Hour // by then the bands have followed
	maxIncidents = 200
	maxFindings  = 20  // that are shown, and kept after the end
	mainShare    = 0.7 // of a rise, for a tenant or route to be named
)

// Anomaly is one incident, with all the series that showed it.
type Anomaly struct {
	ID       string    `json:"id" doc:"The anomaly's ID."`
	Status   string    `json:"status" doc:"The anomaly's status: open, ended, planned, or wrong (marked as a false alarm)."`
	Summary  string    `json:"summary" doc:"A one-line description of the anomaly."`
	Title    string    `json:"title" doc:"The summary without its times."`
	Began    time.Time `json:"began" doc:"When the anomaly began."`
	Ended    time.Time `json:"ended,omitzero" doc:"When the anomaly ended. Omitted while it is ongoing."`
	Metric   string    `json:"metric" doc:"The affected metric: errors, latency, refusals or requests."`
	Tenant   string    `json:"tenant,omitempty" doc:"The affected tenant, if any."`
	Route    string    `json:"route,omitempty" doc:"The affected route, if any."`
	Policy   string    `json:"policy,omitempty" doc:"The affected policy, if any."`
	Pool     string    `json:"pool,omitempty" doc:"The affected pool, if any."`
	Event    string    `json:"event,omitempty" doc:"The name of the planned event that explains the anomaly, if any."`
	Findings []Finding `json:"findings" doc:"The series that showed unusual values. The summary describes the first one."`
}

type incident struct {
	Anomaly
	Last time.Time // the end of the last unusual interval
	Calm int       // complete intervals since
}

func (s *state) open() []*incident {
	return slices.DeleteFunc(slices.Clone(s.Incidents), func(inc *incident) bool { return !inc.Ended.IsZero() })
}

// trim forgets the oldest incidents that have ended.
func (s *state) trim() {
	extra := len(s.Incidents) - maxIncidents
	s.Incidents = slices.DeleteFunc(s.Incidents, func(inc *incident) bool {
		extra--
		return extra >= 0 && !inc.Ended.IsZero()
	})
}

func indexOf(all []Finding, f *Finding) int {
	return slices.IndexFunc(all, func(o Finding) bool { return o.Subject == f.Subject && o.alike(f) })
}

// holding returns the incident that f would continue, or nil.
func holding(open []*incident, f *Finding) *incident {
	for _, inc := range open {
		if indexOf(inc.Findings, f) >= 0 {
			return inc
		}
	}
	return nil
}

// place returns the incident that a new finding belongs to, and begins one if there is none.
func (s *state) place(f *Finding, open []*incident) *incident {
	for _, inc := range slices.Backward(open) {
		if s.explains(inc, f) {
			return inc
		}
	}
	id := sha256.Sum256(fmt.Append(nil, f.At.Unix(), f.Subject, f.Metric))
	inc := &incident{Anomaly: Anomaly{ID: fmt.Sprintf("%x", id[:4]), Began: f.At}}
	if f.Metric == Latency {
		inc.Began = f.At.Add(-s.Interval)
	}
	s.Incidents = append(s.Incidents, inc)
	return inc
}

func (s *state) explains(inc *incident, f *Finding) bool {
	age := f.At.Sub(inc.Began)
	return slices.ContainsFunc(inc.Findings, func(o Finding) bool {
		switch related := s.related(o.Subject, f.Subject); {
		case age <= together*s.Interval:
			return related || o.alike(f)
		case !o.alike(f): // more requests lead to refusals, and slowness to errors
			return o.Subject == f.Subject && !o.drop() && !f.drop()
		case f.drop() && (age <= spreading || o.Kind != tenant):
			return true
		default: // the same requests, seen from another side
			return related && o.Kind != f.Kind && inc.name(f.Kind) == "" || inc.name(f.Kind) == f.Name
		}
	})
}

func (a *Anomaly) name(kind string) string {
	return map[string]string{tenant: a.Tenant, route: a.Route, policy: a.Policy, pool: a.Pool}[kind]
}

// add keeps each series' most unusual interval.
func (inc *incident) add(f Finding, in *Interval) {
	f.round()
	if i := indexOf(inc.Findings, &f); i < 0 {
		inc.Findings = append(inc.Findings, f)
	} else if was := &inc.Findings[i]; f.factor() > was.factor() {
		f.Surprise = was.Surprise
		*was = f
	}
	inc.Last, inc.Calm = in.End, 0
}

// review updates what an open incident is about, or ends it.
func (inc *incident) review(in *Interval, set *Settings) {
	if slices.ContainsFunc(inc.Findings, func(f Finding) bool { return f.At.Equal(in.Start) }) {
		inc.attribute(in, set)
	}
	if in.Complete && inc.Last.Before(in.End) {
		inc.Calm++
	}
	if inc.Calm >= calmEnough || in.End.Sub(inc.Began) >= longest {
		inc.Ended, inc.Findings = inc.Last, inc.shown()
	}
}

func (a *Anomaly) shown() []Finding {
	return slices.Clone(a.Findings[:min(len(a.Findings), maxFindings)])
}

// attribute names the tenant, route, policy and pool that account for most of the gravest metric's change.
func (inc *incident) attribute(in *Interval, set *Settings) {
	change := func(f Finding) float64 { return math.Abs(f.Value - f.Usual) }
	gravity := func(f Finding) int { return slices.Index(metrics[:], f.Metric) }
	slices.SortFunc(inc.Findings, func(a, b Finding) int {
		return cmp.Or(gravity(a)-gravity(b), cmp.Compare(change(b), change(a)), a.compare(b.Subject))
	})
	largest, names, count := inc.Findings[0], map[string]string{}, map[string]int{}
	for _, f := range inc.Findings {
		if f.alike(&largest) {
			if count[f.Kind]++; count[f.Kind] > 1 {
				delete(names, f.Kind)
			} else if change(f) >= mainShare*change(largest) {
				names[f.Kind] = f.Name
			}
		}
	}
	for kind, name := range mainSources(&largest, in, set) {
		if count[kind] == 0 {
			names[kind] = name
		}
	}
	for _, kind := range []string{route, tenant} { // the narrowest view leads
		view := largest
		view.Subject = Subject{kind, names[kind]}
		if i := indexOf(inc.Findings, &view); i > 0 {
			inc.Findings[0], inc.Findings[i] = inc.Findings[i], inc.Findings[0]
		}
	}
	inc.Metric, inc.Tenant, inc.Route, inc.Policy, inc.Pool = largest.Metric, names[tenant], names[route], names[policy], names[pool]
}

// mainSources returns the subjects that make up most of a count that has risen, by kind. They need not be watched.
func mainSources(f *Finding, in *Interval, set *Settings) map[string]string {
	if f.drop() || f.Metric == Latency {
		return nil
	}
	shares, total := map[Subject]float64{}, 0.0
	for _, row := range in.Rows {
		if slices.Contains(set.subjectsOf(row.Key), f.Subject) {
			value, _ := measure(f.Metric, row.Counts)
			total += value
			shares[Subject{tenant, set.tenantOf(row.Payer)}] += value
			shares[Subject{route, row.Route}] += value
		}
	}
	names := map[string]string{}
	for subject, value := range shares {
		if value > mainShare*total {
			names[subject.Kind] = subject.Name
		}
	}
	return names
}

// Describe says in one line what is unusual. It writes times in now's location.
func (a *Anomaly) Describe(now time.Time) string {
	began := a.Began.In(now.Location())
	when := "since " + clockTime(began, now)
	if !a.Ended.IsZero() {
		when = "from " + clockTime(began, now) + " to " + clockTime(a.Ended.In(now.Location()), began)
	}
	return fmt.Sprintf("%s %s %s", a.title(), when, began.Format("MST"))
}

// title says what is unusual, and where.
func (a *Anomaly) title() string {
	f := a.Findings[0]
	var where []string
	for _, kind := range []string{tenant, route, policy, pool} {
		if name := a.name(kind); kind == f.Kind && name == "" {
			where = append(where, kind+" "+f.Name+" and others")
		} else if kind == f.Kind || name != "" && (kind == tenant || kind == route) {
			where = append(where, kind+" "+name)
		}
	}
	var what string
	switch ratio := f.Value / f.Usual; {
	case f.Value == 0:
		what = fmt.Sprintf("no requests instead of %.0f", f.Usual)
	case f.drop():
		what = fmt.Sprintf("%.2g%% of the usual requests", 100*ratio)
	case f.Usual < 1 && f.Metric == Latency:
		what = fmt.Sprintf("a latency of %.0f ms instead of under 1 ms", f.Value)
	case f.Usual < 1:
		what = fmt.Sprintf("%.0f %s instead of almost none", f.Value, f.Metric)
	default:
		what = fmt.Sprintf("%.0f × the usual %s", ratio, f.Metric)
	}
	return strings.Join(where, ", ") + ": " + what
}

// clockTime leaves out the date if it is the same as that of known.
func clockTime(t, known time.Time) string {
	if t.Format(time.DateOnly) == known.Format(time.DateOnly) {
		return t.Format("15:04")
	}
	return t.Format("2 Jan 15:04")
}
