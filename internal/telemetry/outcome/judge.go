package outcome

import (
	"cmp"
	"maps"
	"net/netip"
	"runtime"
	"slices"
	"sync/atomic"
	"time"
)

// StepLength is the time between two calls of [Judge.Step].
const StepLength = 5 * time.Second

const (
	minute       = int(time.Minute / StepLength) // in steps
	memorySteps  = 5 * minute
	lastingSteps = 3 // Fewer are a hiccup.

	few     = 5 // requests; fewer are strays, whatever their share
	several = 3 // clients that are no coincidence
	many    = 5 // clients among which a single one doesn't count
)

// Judge follows a gateway's clients. It is safe for concurrent use, but calls of Step must not overlap.
type Judge struct {
	recorder
	latest atomic.Pointer[result]

	// Only Step uses these.
	now      int // number of the current step
	watches  map[Place]*watch
	unrouted window
	waits    usualWaits
	proxies  map[netip.Addr]int // latest step in which each was found

	changedAt   time.Time // latest change of the configuration
	changedStep int       // its step, or 0
}

// result is what a step has found. It is immutable.
type result struct {
	findings  []Diagnosis
	impatient []string
	proxies   []netip.Addr
	steps     []map[Place]*tally // events of the last reportSteps
}

// watch follows a listener, a route, or one pool of a route's split.
type watch struct {
	errors     errorWatch
	floor      floorWatch
	impatience impatienceWatch
	refusals   refusalWatch
	paths      pathWatches
	seen       int // latest step with an event or a finding

	hasFinding bool
	changedAt  time.Time // change that came just before the finding, or zero
}

// Context is what a step needs to know about the gateway.
type Context struct {
	Tolerated float64                // share of the requests or clients that may fail
	ChangedAt time.Time              // latest change of the configuration
	IsDown    func(pool string) bool // Such a pool has its own alert.
}

// New returns a judge that has seen nothing.
func New() *Judge {
	j := &Judge{recorder: recorder{batches: make([]batch, runtime.GOMAXPROCS(0))}, proxies: map[netip.Addr]int{}}
	j.latest.Store(new(result))
	j.tails.Store(new(map[uint32]time.Duration))
	return j
}

// Diagnoses returns what the last step has found. Don't change the result.
func (j *Judge) Diagnoses() []Diagnosis { return j.latest.Load().findings }

// ImpatientRoutes returns the routes on which only one client keeps giving up. Don't change the result.
func (j *Judge) ImpatientRoutes() []string { return j.latest.Load().impatient }

// Step judges the events since the last step.
func (j *Judge) Step(c Context) {
	j.now++
	if j.now > 1 && !c.ChangedAt.Equal(j.changedAt) { // The start is no change.
		j.changedStep = j.now
	}
	j.changedAt = c.ChangedAt
	tallies := j.take()
	j.tails.Store(new(j.waits.learn(j.now, tallies)))
	records := j.sortByWatch(tallies)

	// Listeners come first, and a split's pools before their route, because their findings replace the route's.
	places := slices.SortedFunc(maps.Keys(j.watches), func(a, b Place) int {
		return cmp.Or(cmp.Compare(a.Route, b.Route), cmp.Compare(b.Pool, a.Pool), cmp.Compare(a.Listener, b.Listener))
	})
	s := step{Judge: j, Context: c, strays: j.unrouted.counts().refused, explained: map[string]bool{}}
	for _, place := range places {
		s.judge(place, cmp.Or(records[place], &record{step: j.now}))
	}

	maps.DeleteFunc(j.watches, func(_ Place, w *watch) bool { return j.now-w.seen > memorySteps })
	maps.DeleteFunc(j.proxies, func(_ netip.Addr, seen int) bool { return j.now-seen > minute })
	j.latest.Store(&result{
		findings:  s.findings,
		impatient: s.impatient,
		proxies:   slices.Collect(maps.Keys(j.proxies)),
		steps:     appendLatest(j.latest.Load().steps, tallies, reportSteps),
	})
}

// sortByWatch returns a record for each listener, route and pool that has had events.
func (j *Judge) sortByWatch(tallies map[Place]*tally) (records map[Place]*record) {
	strays := &record{step: j.now}
	add := func(place Place, t *tally) {
		entry(&j.watches, place).seen = j.now
		r := entry(&records, place)
		r.step = j.now
		r.add(t)
	}
	for place, t := range tallies {
		add(Place{Listener: place.Listener}, t)
		if place.Route == "" {
			strays.add(t)
		} else {
			add(Place{Route: place.Route}, t)
		}
		if place.Pool != "" {
			add(Place{Route: place.Route, Pool: place.Pool}, t)
		}
	}
	j.unrouted = appendLatest(j.unrouted, strays, censusSteps)
	return records
}

// step is the state of one call of Step.
type step struct {
	*Judge
	Context
	strays    clients         // see background
	explained map[string]bool // reasons that a listener's finding names
	findings  []Diagnosis
	impatient []string // see Judge.ImpatientRoutes
}

func (s *step) judge(place Place, r *record) {
	w := s.watches[place]
	var found *statement
	if place.Route == "" {
		found = s.judgeListener(w, r)
	} else {
		found = s.judgeRoute(w, r, place)
	}
	if found != nil && !w.hasFinding {
		w.changedAt = time.Time{}
		if s.changedStep <= found.first && s.followsChange(found.first) {
			w.changedAt = s.Judge.changedAt
		}
	}
	w.hasFinding = found != nil
	if found == nil {
		return
	}
	w.seen = s.now
	if s.hasFindingFor(place.Route) {
		return
	}
	s.findings = append(s.findings, Diagnosis{
		Finding: Finding{
			Listener: place.Listener,
			Route:    place.Route,
			Summary:  found.summary(place, w.changedAt),
			IsNotice: found.isNotice || s.Tolerated >= 1,
			QuietFor: time.Duration(s.now-found.last) * StepLength,
		},
		IsRefusal:   found.source.Kind == Refusal,
		IsOnePath:   found.isOnePath,
		IsOneClient: found.isOneClient,
		Reason:      found.source.Reason,
		Pool:        found.source.Pool,
		CalledPool:  found.source.CalledPool,
	})
}

// hasFindingFor reports whether one of a route's pools already has a finding, which stands for the route's.
func (s *step) hasFindingFor(route string) bool {
	return route != "" && len(s.findings) > 0 && s.findings[len(s.findings)-1].Route == route
}

// followsChange reports whether the configuration has changed since a minute before a step.
func (j *Judge) followsChange(step int) bool {
	return j.changedStep > 0 && step-j.changedStep <= minute
}

func (s *step) judgeListener(w *watch, r *record) *statement {
	lost := w.refusals.step(r, background{Judge: s.Judge})
	idle := w.refusals.findIdle(r)
	for _, address := range findProxies(w.refusals.window) {
		s.proxies[address] = s.now
	}
	if lost != nil {
		s.explained[lost.cause.Reason] = true
	}
	return describeRefusals(cmp.Or(lost, idle))
}

func (s *step) judgeRoute(w *watch, r *record, place Place) *statement {
	lone := w.impatience.step(r, s.Tolerated)
	f := w.errors.step(r, s.Tolerated, lone)
	var notice *statement
	var lost *refusing
	if place.Pool == "" {
		whole := w.refusals.step(r, background{Judge: s.Judge, unrouted: s.unrouted, strays: s.strays})
		lost = cmp.Or(whole, w.paths.step(r, background{Judge: s.Judge}))
		if lone != nil && lone.isLasting {
			notice = describeImpatient(lone)
			s.impatient = append(s.impatient, place.Route)
		}
		if abandoned := w.floor.step(r); abandoned != nil && f == nil && lone == nil {
			return describeGivingUp(abandoned)
		}
		if f == nil && lost == nil && s.Tolerated < 1 {
			f = w.errors.findBrokenPath(s.now, s.waits.familiar)
		}
	}
	if f != nil {
		cause := commonest(f.window, false, (*clients).count)
		if cause.Pool == "" || !s.IsDown(cause.Pool) {
			return describeErrors(f, cause, &s.waits)
		}
		w.errors.window = nil
	}
	if lost == nil || s.explained[lost.cause.Reason] {
		return notice
	}
	return describeRefusals(lost)
}
