package permits

import (
	"cmp"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"sync/atomic"
	"time"

	"weir/internal/base/mono"
	"weir/shaping"
	"weir/shaping/predict"
)

// leastWait is how long a request may wait for the coordinator in any case, plus four round trips.
const leastWait = 20 * time.Millisecond

// Pool is one gateway's share in a pool's permits. Its methods are safe for concurrent use.
type Pool struct {
	node    *Node
	number  uint64
	name    string
	gate    *shaping.Gate
	lease   *shaping.Lease
	samples recorder
	summary atomic.Pointer[Summary]

	// The node's mutex guards the rest.
	settings  Settings
	load      Load
	shedder   *shaping.Shedder // follows the coordinator's; may be nil
	need      predict.Need     // from the last summary, until Predict has taken it
	preemptor Preemptor        // may be nil
	differsAt mono.Time        // since when the summaries have named gateways with other settings, or 0

	held    int  // permits
	keep    int  // those beyond it are to be returned
	ordered bool // only called requests may start
	prompt  bool // the coordinator wants each change soon
	surging bool // the last report showed a steep rise of the requests in flight
	watched bool // it is in member.watched
	ended   bool

	// What the coordinator has been told.
	joined, loadSent bool
	loadUrgent       bool
	loadDue          mono.Time // earliest time for a load that is not urgent
	reportedAt       mono.Time
	activity         shaping.Activity
	flows            map[shaping.Class]int
	placement        placement
	preemptible      [shaping.Bands]preemptibleAt
}

// Share makes gate draw its permits from the fleet's pool of that name, until End. endpoints may be nil. It panics if s
// is not valid.
func (n *Node) Share(name string, gate *shaping.Gate, endpoints Endpoints, s Settings, now mono.Time) *Pool {
	n.mu.Lock()
	defer n.mu.Unlock()
	m := &n.member
	m.lastNumber++
	p := &Pool{node: n, number: m.lastNumber, name: name, gate: gate}
	p.lease = gate.Lease(p.wake, now)
	p.samples.wake = p.wake
	p.placement.balancer = endpoints
	p.held = p.lease.Running()
	p.keep = p.held
	m.pools = append(m.pools, p)
	p.configure(s, now)
	return p
}

// Configure changes the settings, also those of the gate. It panics if s is not valid.
func (p *Pool) Configure(s Settings, now mono.Time) {
	p.node.mu.Lock()
	defer p.node.mu.Unlock()
	if s != p.settings && !p.ended {
		p.configure(s, now)
	}
}

func (p *Pool) configure(s Settings, now mono.Time) {
	if err := s.validate(); err != nil {
		panic("BUG: " + err.Error())
	}
	p.settings = s
	p.joined = false
	conf := s.gate()
	if s.Adaptive {
		conf.Estimator = &p.samples
	}
	p.gate.Reshape(conf, now)
	p.applyTerms(now)
	p.node.signal()
}

// wake has the next step look at the pool. Requests call it.
func (p *Pool) wake() {
	m := &p.node.member
	m.wokenMu.Lock()
	m.woken = append(m.woken, p)
	m.wokenMu.Unlock()
	p.node.signal()
}

func (p *Pool) watch() {
	if !p.watched {
		p.watched = true
		p.node.member.watched = append(p.node.member.watched, p)
	}
}

// End stops sharing. The gate keeps the permits that it holds, and at least one, until the caller reshapes it.
func (p *Pool) End(now mono.Time) {
	p.node.mu.Lock()
	defer p.node.mu.Unlock()
	if p.ended {
		return
	}
	p.ended = true
	m := &p.node.member
	m.pools = slices.DeleteFunc(m.pools, func(other *Pool) bool { return other == p })
	m.ended = append(m.ended, p.number)
	conf := p.settings.gate()
	conf.Limit = min(max(1, p.held), conf.Limit)
	p.gate.Reshape(conf, now)
	p.lease.End(now)
	p.placement.reset()
	p.node.signal()
}

// SetLoad gives the coordinator this gateway's measurements, and keeps l. shedder may be nil. Otherwise it gets the fleet's odds
// from now on, and its counts go into l. Call it every 100 ms: it also notices the first requests of an idle pool.
func (p *Pool) SetLoad(l Load, shedder *shaping.Shedder) {
	p.node.mu.Lock()
	defer p.node.mu.Unlock()
	if p.feedsController() && p.node.member.ticker.dozes() {
		p.wake()
	}
	p.shedder = shedder
	if shedder != nil {
		l.Shed = shedder.Stats().Shed
		l.Offered = shedder.Offered()
	}
	if reflect.DeepEqual(l, p.load) {
		return
	}
	p.load.Work = l.Work // it is only shown, so it can wait
	p.loadUrgent = p.loadUrgent || !reflect.DeepEqual(l, p.load)
	p.load = l
	p.loadSent = false
	if p.loadUrgent {
		p.wake()
	}
}

// SetUsable changes Load.Usable and Load.Stranded between two calls of SetLoad.
func (p *Pool) SetUsable(usable, stranded int) {
	p.node.mu.Lock()
	defer p.node.mu.Unlock()
	if p.load.Usable == usable && p.load.Stranded == stranded {
		return
	}
	p.load.Usable = usable
	p.load.Stranded = stranded
	p.loadSent = false
	p.loadUrgent = true
	p.wake()
}

// Summary returns what the coordinator said last, or nil. It is under two seconds old while the pool is in use.
func (p *Pool) Summary() *Summary { return p.summary.Load() }

// Crowds is shaping.Gate.Crowds for the fleet's queue. This gateway's queue decides if the last summary names no flow or too many.
func (p *Pool) Crowds(c shaping.Class) bool {
	s := p.Summary()
	switch {
	case s == nil || len(s.Crowding[c.Band]) == 0:
		return p.gate.Crowds(c)
	case slices.Contains(s.Crowding[c.Band], c.Flow):
		return true
	}
	return s.ManyCrowding[c.Band] && p.gate.Crowds(c)
}

// Peek is shaping.Gate.Peek for the fleet's queue. A flow that crowds it waits for its whole priority, as the flows take turns.
func (p *Pool) Peek(c shaping.Class, now mono.Time) shaping.Forecast {
	f, s := p.gate.Peek(c, now), p.Summary()
	if f.AtOnce || s == nil {
		return f
	}
	if s.Waiting == 0 && s.Running < s.Limit {
		return shaping.Forecast{AtOnce: true}
	}
	ahead := 0
	for _, depth := range s.Depth[:c.Band] {
		ahead += depth
	}
	if slices.Contains(s.Crowding[c.Band], c.Flow) {
		ahead += s.Depth[c.Band]
	}
	f.Position = max(f.Position, ahead)
	f.Wait = cmp.Or(time.Duration(f.Position+1)*s.Pace, -1)
	return f
}

// restart prepares for a new coordinator, which knows nothing. Until it answers, the pool uses its permits in its own order.
func (p *Pool) restart(now mono.Time) {
	p.joined = false
	p.loadSent = false
	p.loadDue = now
	p.flows = nil
	p.placement.reset()
	p.keep = p.held
	p.ordered = false
	p.prompt = false
	p.lease.Restart()
	p.applyTerms(now)
}

func (p *Pool) applyTerms(now mono.Time) {
	m := &p.node.member
	seats := min(p.held, p.keep, p.settings.Limit) // this gateway's balancer would refuse more than its own limit
	terms := shaping.Terms{Seats: seats, Ordered: p.ordered && !m.late, LeastWait: leastWait}
	if m.link != nil {
		terms.LeastWait += 4 * m.link.roundTrip
	}
	p.lease.SetTerms(terms, now)
	p.samples.setMerging(!p.ordered && !p.prompt)
	p.watch()
}

// surplus returns how many permits should go back to the coordinator.
func (p *Pool) surplus(running int) int {
	if p.ordered {
		return max(0, p.held-running)
	}
	return max(0, p.held-max(running, p.keep))
}

// urgency says how soon the coordinator needs a report.
func (p *Pool) urgency(canReturn bool, now mono.Time) shaping.Urgency {
	running := p.lease.Running()
	if !p.joined || canReturn && p.surplus(running) > 0 {
		return shaping.Now
	}
	urgency := p.lease.Urgency()
	if !canReturn {
		urgency = min(urgency, shaping.Soon)
	}
	if p.surging && p.node.due(p.reportedAt.Add(surgeReport)) {
		p.surging = running > p.activity.Running
		if p.surging {
			urgency = max(urgency, shaping.Soon)
		}
	}
	awaited := p.moved() && (p.prompt || p.ordered)
	awaited = awaited || p.ordered && p.preemptibleChanged()
	if awaited || p.samples.alarming.Load() || p.placement.unplaced {
		urgency = max(urgency, shaping.Soon)
	}
	if p.prompt && !p.ordered { // the gate doesn't announce what it does with free permits
		p.node.due(now.Add(batchGap))
	}
	return urgency
}

// moved reports whether requests have started or ended since the last report.
func (p *Pool) moved() bool {
	return p.lease.Running() != p.activity.Running || p.samples.pending.Load()
}

// feedsController reports whether there is news for an adaptive limit. Its controller would take a late report for a lack of answers.
func (p *Pool) feedsController() bool { return p.settings.Adaptive && p.moved() }

// reportsEachTick is true while requests wait too, so that a silent coordinator is noticed.
func (p *Pool) reportsEachTick() bool {
	placing := p.placement.wanted || len(p.placement.reported) > 0
	return p.activity.Waiting > 0 || placing || p.loadUrgent || p.feedsController()
}

// nextReport returns when the pool may next have something to tell at a tick.
func (p *Pool) nextReport(now mono.Time) mono.Time {
	inUse := p.activity.Running > 0 || now.Sub(p.reportedAt) < tickEvery
	if p.reportsEachTick() || (p.settings.Adaptive && inUse) {
		return now
	}
	if at := p.reportedAt.Add(calmReport); at > now {
		return at
	}
	return mono.Never
}

// changed reports whether there is anything to tell at a tick.
func (p *Pool) changed(now mono.Time) bool {
	if p.reportsEachTick() {
		return true
	}
	running := p.lease.Running()
	flowsMayDiffer := (p.settings.ShareTime || len(p.flows) > 0) && running > 0
	inUse := running != p.activity.Running || flowsMayDiffer
	unsent := p.samples.pending.Load() || !p.loadSent || p.preemptibleChanged()
	return (inUse || unsent) && now.Sub(p.reportedAt) >= calmReport
}

func (p *Pool) report(canReturn bool, now mono.Time) report {
	a := &p.activity
	before := a.Running
	p.lease.Read(a, now)
	p.noteSurge(before, now)
	p.reportedAt = now
	r := report{pool: p.number, running: a.Running, started: a.Started, arrived: a.Arrived, ended: a.Ended}
	if !p.joined {
		j := join{Name: p.name, Settings: p.settings, Held: p.held}
		if s := p.Summary(); s != nil {
			j.Free = s.Free
			j.Gateways = s.Gateways
			j.Learned = s.Learned
			j.Shedding = s.Shedding
		}
		r.join, _ = json.Marshal(j)
		p.joined = true
	}
	if p.loadUrgent || (!p.loadSent && now >= p.loadDue) || p.preemptibleChanged() {
		load := p.load
		load.Preemptible = p.reportPreemptible(now)
		r.load, _ = json.Marshal(load)
		p.loadSent = true
		p.loadDue = now.Add(calmReport)
		p.loadUrgent = false
	}
	if canReturn {
		r.returned = p.surplus(a.Running)
	}
	if r.returned > 0 {
		p.held -= r.returned
		p.applyTerms(now)
	}
	r.flows = p.changedFlows()
	r.placed = p.placement.changes(a.Running)
	if p.placement.unplaced {
		p.watch()
	}
	r.samples = p.samples.take(now)
	return r
}

// noteSurge schedules an early report if the requests in flight have risen steeply from before, the count in the last report.
func (p *Pool) noteSurge(before int, now mono.Time) {
	steep := p.settings.Adaptive && p.activity.Running > before+before/8
	tooSoonToTell := now.Sub(p.reportedAt) < surgeReport
	p.surging = steep || (p.surging && tooSoonToTell)
	if p.surging {
		p.watch()
		p.node.due(now.Add(surgeReport))
	}
}

// changedFlows returns the flows whose number of permits is not the one that was reported last.
func (p *Pool) changedFlows() (changed []flowPermits) {
	if !p.settings.ShareTime && len(p.flows) == 0 && p.gate.CriticalPermits() == 0 {
		return nil
	}
	flows := make(map[shaping.Class]int, len(p.flows))
	p.lease.Holders(flows)
	for class, running := range differences(p.flows, flows) {
		changed = append(changed, flowPermits{class, running})
	}
	p.flows = flows
	return changed
}

func (p *Pool) obey(o *order, now mono.Time) error {
	if len(o.summary) > 0 {
		s := new(Summary)
		if err := json.Unmarshal(o.summary, s); err != nil {
			return fmt.Errorf("permits: reading the summary for pool %s: %w", p.name, err)
		}
		p.summary.Store(s)
		p.noteDifferences(s, now)
		p.lease.SetOverload(s.Overload, s.Spare)
		p.lease.SetShortWait(shaping.ShortWait{All: !s.LongWait, Client: s.ShortWaitOf})
		if p.shedder != nil && p.shedder.CanFollow(s.Shedding) {
			p.shedder.Follow(s.Shedding)
		}
		if s.Need != (predict.Need{}) {
			p.need = s.Need
		}
	}
	for _, r := range o.refusals {
		if r.number >= firstCancellation {
			p.cancelBelow(shaping.Band(r.number - firstCancellation))
		} else {
			p.lease.Refuse(r.number, r.reason, now)
		}
	}
	p.placement.obey(o.placing, o.elsewhere)
	p.lease.Call(o.calls, now)
	p.held += o.given
	p.keep = o.keep
	p.ordered = o.ordered
	p.prompt = o.prompt
	p.applyTerms(now)
	return nil
}
