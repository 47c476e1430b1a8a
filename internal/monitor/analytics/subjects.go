package analytics

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"weir/internal/monitor/analytics/forecast"
	"weir/internal/usage"
)

// The kinds of subjects.
const (
	tenant = "tenant"
	route  = "route"
	policy = "policy"
	pool   = "pool"
)

const (
	weightLife = 7 * 24 * time.Hour // after which a request counts a third towards being busy
	candidates = 4                  // subjects that are weighed, for each that is watched
	maxRoutes  = 32                 // remembered for a subject
)

// Subject is a tenant, route, policy or pool.
type Subject struct {
	Kind string `json:"kind" doc:"What the series measures: tenant, route, policy or pool."`
	Name string `json:"name" doc:"The name of the tenant, route, policy or pool."`
}

func (s Subject) compare(o Subject) int {
	return cmp.Or(cmp.Compare(o.Kind, s.Kind), cmp.Compare(s.Name, o.Name)) // tenants first, then routes
}

// watched is what is known of a subject.
type watched struct {
	Series  [len(metrics)]series
	Learned time.Duration
	Routes  []string // that its requests took
	Demand  *demand  // only for routes
}

// demand turns intervals into the hours that a forecaster takes.
type demand struct {
	Forecaster forecast.Forecaster
	Hour       int64
	Sum        float64
	Seen       time.Duration
}

// add scales an hour with gaps up, and leaves it out if more than half is missing.
func (d *demand) add(in *Interval, requests float64) {
	if hour := in.hour(); hour != d.Hour {
		d.Hour, d.Sum, d.Seen = hour, 0, 0
	}
	if in.Complete {
		d.Sum, d.Seen = d.Sum+requests, d.Seen+in.End.Sub(in.Start)
	}
	if in.End.Minute() == 0 && d.Seen >= time.Hour/2 {
		d.Forecaster.Add(d.Hour, d.Sum/d.Seen.Hours())
	}
}

// tenantOf returns the values of a payer's dimensions, joined by colons.
func (set *Settings) tenantOf(p usage.Payer) string {
	if p == "" {
		return ""
	}
	values := make([]string, len(set.By))
	for i, dimension := range set.By {
		if values[i] = p.Get(dimension); values[i] == usage.Overflow {
			return ""
		}
	}
	return strings.Join(values, ":")
}

// subjectsOf returns the subjects that a row counts for.
func (set *Settings) subjectsOf(k usage.Key) []Subject {
	all := []Subject{{policy, k.Policy}}
	if k.Policy == "" {
		all = []Subject{{tenant, set.tenantOf(k.Payer)}, {route, k.Route}, {pool, set.Routes[k.Route]}}
	}
	return slices.DeleteFunc(all, func(s Subject) bool { return !set.has(s) })
}

func (set *Settings) has(s Subject) bool {
	switch s.Kind {
	case route:
		_, ok := set.Routes[s.Name]
		return ok
	case policy:
		return set.Policies[s.Name]
	case pool:
		return set.Pools[s.Name]
	}
	return s.Name != ""
}

// sum adds an interval up by subject, and decides which subjects are watched.
func (s *state) sum(in *Interval, set *Settings) map[Subject]usage.Counts {
	for subject := range s.Weights {
		s.Weights[subject] *= 1 - float64(s.Interval)/float64(weightLife)
		if !set.has(subject) || subject.Kind == tenant && !slices.Equal(s.By, set.By) {
			delete(s.Weights, subject)
			delete(s.Watched, subject)
		}
	}
	s.By = set.By
	sums := map[Subject]usage.Counts{}
	for _, row := range in.Rows {
		s.Version.Seen += row.Requests + row.Refused
		for _, subject := range set.subjectsOf(row.Key) {
			c := sums[subject]
			c.Add(row.Counts)
			sums[subject] = c
			s.Weights[subject] += float64(row.Requests + row.Refused)
			if w := s.Watched[subject]; w != nil && len(w.Routes) < maxRoutes && !slices.Contains(w.Routes, row.Route) {
				w.Routes = append(w.Routes, row.Route)
			}
		}
	}
	s.choose(set)
	return sums
}

// choose watches the busiest subjects. A newcomer must be twice as busy as the subject that it replaces.
func (s *state) choose(set *Settings) {
	weight := func(subject Subject) float64 {
		if s.Watched[subject] != nil {
			return 2 * s.Weights[subject]
		}
		return s.Weights[subject]
	}
	var tenants, others int
	for _, subject := range slices.SortedFunc(maps.Keys(s.Weights), func(a, b Subject) int { return cmp.Or(cmp.Compare(weight(b), weight(a)), a.compare(b)) }) {
		rank, most := &others, set.Subjects
		if subject.Kind == tenant {
			rank, most = &tenants, set.Tenants
		}
		if *rank++; *rank > candidates*most {
			delete(s.Weights, subject)
		}
		if *rank > most {
			delete(s.Watched, subject)
		} else if s.Watched[subject] == nil {
			if s.Watched[subject] = new(watched); subject.Kind == route {
				s.Watched[subject].Demand = new(demand)
			}
		}
	}
}

// related reports whether the requests of two subjects share a route.
func (s *state) related(a, b Subject) bool {
	x, y := s.Watched[a], s.Watched[b]
	return x != nil && y != nil && slices.ContainsFunc(x.Routes, func(name string) bool { return slices.Contains(y.Routes, name) })
}
