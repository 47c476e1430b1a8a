package permits

import (
	"cmp"
	"math"
	"slices"
	"time"

	"weir/internal/mono"
	"weir/shaping"
)

const (
	// While permits are plentiful, these parts of the spare ones are leased. The coordinator keeps the rest for bursts.
	spareEvenly   = 0.5
	spareByDemand = 0.25

	demandFades = 0.8             // per tick
	rateMemory  = 4               // ticks
	lookAhead   = 4               // round trips for which requests are called in advance
	activeFor   = 2 * calmSummary // after the last report
)

// ledger is a pool as the coordinator keeps it.
type ledger struct {
	coordinator *coordinator
	name        string
	settings    Settings
	usable      int // endpoints, as most members see it; 0 if that is not known
	holders     []*holder

	queue     shaping.Dispatcher
	estimator shaping.Estimator // nil: the limit is fixed
	timeline  timeline
	inherited int  // the size of the fleet whose estimate this one goes on from; 0 if it began anew
	tookFree  bool // the permits that an earlier coordinator had left are counted in returned

	held     int // by all holders
	running  int
	calls    int
	returned int // permits that members have returned in this term, less those given

	contended   bool // members return idle permits, and start only the requests that are called
	short       bool // at the last step, a request had no permit
	shortAt     mono.Time
	prompt      bool
	promptUntil mono.Time

	endpoints    map[uint64]int // the members' requests at each, while placing
	placing      bool
	placingUntil mono.Time

	lastCall  uint64
	started   int     // requests that got a permit after a wait, since the last tick
	rate      float64 // of those, per second
	roundTrip time.Duration

	dirty, membersChanged bool
	activeUntil           mono.Time

	reporter
}

func newLedger(c *coordinator, j *join, now mono.Time) *ledger {
	g := &ledger{coordinator: c, name: j.Name, queue: shaping.NewDispatcher(j.Settings.queue()), endpoints: map[uint64]int{}}
	g.configure(j.Settings, now)
	return g
}

// add takes a member in, with the permits that it holds.
func (g *ledger) add(s *session, number uint64, j *join, now mono.Time) *holder {
	h := &holder{
		ledger:    g,
		session:   s,
		number:    number,
		flows:     map[shaping.Class]int{},
		endpoints: map[uint64]int{},
		moved:     map[uint64]bool{},
		tickets:   map[uint64]*ticket{},
	}
	for endpoint := range g.endpoints {
		h.moved[endpoint] = true
	}
	h.held = min(max(j.Held, 0), math.MaxInt32)
	h.keep = h.held
	h.tell(shaping.Now)
	g.held += h.held
	g.endReservation(s.name, h.held)
	g.holders = append(g.holders, h)
	if g.coordinator.learning {
		g.inherit(j, s.orphaned, now)
	}
	g.changeMembers(now)
	return h
}

// inherit goes on from what a member knows of the last coordinator. If that one is gone, it can't give its free permits any more.
func (g *ledger) inherit(j *join, orphaned bool, now mono.Time) {
	if j.Learned.Seats > 0 && j.Gateways > g.inherited { // a gateway that has been alone knows less
		g.inherited = j.Gateways
		g.queue.Adopt(j.Learned, now)
	}
	if g.shedder != nil && j.Shedding.Share > g.shedder.Share() {
		g.shedder.Follow(j.Shedding)
	}
	if orphaned && !g.tookFree {
		g.tookFree = true
		g.returned += min(max(j.Free, 0), MaxLimit)
	}
}

// endReservation is for a lost member that is back with so many permits. The rest stay reserved: if it has restarted, the requests
// of its last process may still be at the server.
func (g *ledger) endReservation(name string, permits int) {
	for _, h := range g.holders {
		if h.session.name == name && h.session.link == nil {
			n := min(permits, h.held)
			permits -= n
			h.held -= n
			h.keep = h.held
			g.held -= n
			g.running -= max(0, h.running-h.held)
			h.running = min(h.running, h.held)
		}
	}
}

func (g *ledger) remove(h *holder, now mono.Time) {
	for endpoint := range h.endpoints {
		g.place(h, endpointRequests{endpoint: endpoint}, now)
	}
	g.held -= h.held
	g.running -= h.running
	g.holders = slices.DeleteFunc(g.holders, func(other *holder) bool { return other == h })
	h.session.pending = slices.DeleteFunc(h.session.pending, func(other *holder) bool { return other == h })
	g.chooseSettings(now)
	g.changeMembers(now)
}

// chooseSettings goes by the settings that most members have, and in a tie by the lower limit. Members that are lost or have no
// usable endpoint count only if there are no others.
func (g *ledger) chooseSettings(now mono.Time) {
	if len(g.holders) == 0 {
		return
	}
	voters := slices.DeleteFunc(slices.Clone(g.holders), func(h *holder) bool {
		return h.session.link == nil || h.load == nil || h.load.Usable == 0
	})
	if len(voters) == 0 {
		voters = g.holders
	}
	votes := map[Settings]int{}
	for _, h := range voters {
		votes[h.settings]++
	}
	s := slices.MinFunc(voters, func(a, b *holder) int {
		return cmp.Or(
			cmp.Compare(votes[b.settings], votes[a.settings]),
			cmp.Compare(a.settings.Limit, b.settings.Limit),
			cmp.Compare(a.session.name, b.session.name),
		)
	}).settings
	usable := g.usableEndpoints()
	if s != g.settings || usable != g.usable {
		g.usable = usable
		g.configure(s, now)
	}
	g.changeMembers(now)
}

// configure applies valid settings. The estimator keeps what it has learned unless the algorithm changes.
func (g *ledger) configure(s Settings, now mono.Time) {
	switch {
	case !s.Adaptive:
		g.estimator = nil
	case g.estimator != nil && s.Tuning.Algorithm == g.settings.Tuning.Algorithm:
		g.queue.Gate.Tune(func(e shaping.Estimator) { _ = e.(shaping.Reshaper).Reshape(s.Tuning.Min, s.Tuning.Max) }, now)
	default:
		g.estimator, _ = shaping.NewEstimator(s.Tuning)
	}
	conf := s.queue()
	conf.Estimator = g.estimator
	if most := s.PerEndpoint * g.usable; most > 0 { // the others' permits would go to those that are left
		conf.Limit = min(conf.Limit, most)
	}
	g.queue.Gate.Reshape(conf, now)
	if s.ShareTime && !g.settings.ShareTime {
		for _, h := range g.holders {
			for class, running := range h.flows {
				g.queue.Hold(class, running, now)
			}
		}
	}
	g.settings = s
	g.configureShedding()
}

func (g *ledger) touch(now mono.Time) {
	if !g.dirty {
		g.dirty = true
		g.coordinator.dirty = append(g.coordinator.dirty, g)
	}
	g.activeUntil = now.Add(activeFor)
}

func (g *ledger) changeMembers(now mono.Time) {
	g.membersChanged = true
	g.outdated = true
	g.touch(now)
}

func (g *ledger) step(tick bool, now mono.Time) {
	tick = tick && now < g.activeUntil
	if !tick && !g.dirty {
		return
	}
	if tick || g.membersChanged {
		g.measure(tick)
	}
	if tick || g.contended || g.prompt {
		g.estimate(g.roundTrip, now)
	}
	g.shrink()
	g.dispatch(now)
	g.chooseMode(now)
	if !g.contended && (tick || g.membersChanged) {
		g.spread(now)
	}
	if tick {
		g.summarize(now)
	}
	g.dirty = false
	g.membersChanged = false
}

// measure updates the mean round trip, and at a tick also the rate and the demands.
func (g *ledger) measure(tick bool) {
	var sum, links time.Duration
	for _, h := range g.holders {
		if l := h.session.link; l != nil && l.twin == nil {
			sum += l.roundTrip
			links++
		}
		if tick {
			h.demand = max(demandFades*h.demand, float64(h.running+len(h.tickets)))
		}
	}
	g.roundTrip = sum / max(1, links)
	if tick {
		g.rate += (float64(g.started)/tickEvery.Seconds() - g.rate) / rateMemory
		g.started = 0
	}
}

// free returns how many permits can be given. A new coordinator only passes on what members have returned to it.
func (g *ledger) free() int {
	free := g.queue.Limit() - g.held
	switch c := g.coordinator; {
	case !c.learning:
		return free
	case c.cutOff && g.held == 0:
		return min(free, max(1, g.returned))
	}
	return min(free, g.returned)
}

// lead returns how long before its turn a request is called.
func (g *ledger) lead() time.Duration {
	return min(lookAhead*(g.roundTrip+batchGap), g.settings.MaxWait/4)
}

// enqueue puts a request into the fleet's queue. It leaves the queue early enough for a call to be of use.
func (g *ledger) enqueue(t *ticket, now mono.Time) {
	wait := t.deadline.Sub(now)
	wait -= min(g.roundTrip+2*g.lead(), wait/2)
	fits := g.running+g.calls < g.queue.Limit()
	if fits && g.queue.Waiting() >= g.settings.queue().MaxLength { // one gate would not have queued these requests
		g.call(now)
	}
	displaced, refusal := g.queue.Add(&t.Ticket, t.class, wait, now)
	if refusal != shaping.OK {
		t.holder.refuse(t, refusal)
	}
	if displaced != nil {
		loser := displaced.Owner.(*ticket)
		loser.holder.refuse(loser, shaping.Displaced)
	}
}

// dispatch gives free permits to the oldest calls, and calls further requests. A call without a permit gets the next one that is
// released at its gateway. No call is more than a window ahead of the oldest such call, so members that overtake it run dry and
// return their permits.
func (g *ledger) dispatch(now mono.Time) {
	window := uint64(g.rate * g.lead().Seconds())
	for {
		oldest, free := g.oldestUnfunded(), g.free()
		if oldest != nil && free > 0 {
			oldest.holder.give(1)
			continue
		}
		ahead := uint64(0)
		if oldest != nil {
			ahead = g.lastCall + 1 - oldest.call
		}
		mayCall := free > 0 || ahead < window
		if !mayCall || !g.call(now) {
			g.short = oldest != nil || g.queue.Waiting() > 0
			return
		}
	}
}

func (g *ledger) oldestUnfunded() (oldest *ticket) {
	for _, h := range g.holders {
		if t := h.unfunded(); t != nil && (oldest == nil || t.call < oldest.call) {
			oldest = t
		}
	}
	return oldest
}

// call calls the next request, and reports whether there was one.
func (g *ledger) call(now mono.Time) bool {
	next := g.queue.Next(g.lead(), now)
	if next == nil {
		return false
	}
	t := next.Owner.(*ticket)
	g.lastCall++
	t.call = g.lastCall
	h := t.holder
	h.calls = append(h.calls, t)
	g.calls++
	h.next.calls = append(h.next.calls, t.number)
	h.tell(shaping.Soon)
	return true
}

// shrink recalls the permits beyond the limit, first from the members that need them least.
func (g *ledger) shrink() {
	if g.held <= g.queue.Limit() {
		return
	}
	excess := -g.queue.Limit()
	for _, h := range g.holders {
		excess += h.keep
	}
	for excess > 0 {
		richest := g.richest()
		if richest == nil {
			return
		}
		n := min(richest.keep, max(1, excess/len(g.holders)))
		richest.recall(richest.keep - n)
		excess -= n
	}
}

// richest returns the reachable member with the most idle permits, or else with the most permits. It returns nil if none has any.
func (g *ledger) richest() (richest *holder) {
	for _, h := range g.holders {
		if h.keep == 0 || !h.session.reachable() {
			continue
		}
		if richest == nil || cmp.Or(cmp.Compare(h.idle(), richest.idle()), cmp.Compare(h.keep, richest.keep)) > 0 {
			richest = h
		}
	}
	return richest
}

// chooseMode makes the pool contended when a request finds no permit, and calm when none has for a while.
func (g *ledger) chooseMode(now mono.Time) {
	if g.short {
		g.shortAt = now
	}
	relieved := now.Sub(g.shortAt) >= tickEvery+2*g.roundTrip && g.free() > 0
	contended := g.short || g.contended && !relieved
	if g.mayCrowd(g.running) {
		g.placingUntil = now.Add(promptFor)
	}
	prompt, placing := now < g.promptUntil, now < g.placingUntil
	if contended || prompt || placing {
		g.activeUntil = now.Add(activeFor)
	}
	if contended == g.contended && prompt == g.prompt && placing == g.placing {
		return
	}
	g.membersChanged = g.membersChanged || contended != g.contended
	g.contended = contended
	g.prompt = prompt
	g.placing = placing
	for _, h := range g.holders {
		h.tell(shaping.Now)
	}
}

// spread leases each member what it has needed lately, and a part of the spare permits.
func (g *ledger) spread(now mono.Time) {
	var members, demand float64
	limit := float64(g.queue.Limit())
	for _, h := range g.holders {
		if h.session.reachable() {
			members++
			demand += h.demand
		} else {
			limit -= float64(h.held)
		}
	}
	spare := max(0, limit-demand)
	fits := min(1, max(0, limit)/max(1, demand))
	if g.mayCrowd(int(members) - 1) { // a request on a spare permit would fill an endpoint without the others knowing
		spare = 0
	}
	for _, h := range g.holders {
		if !h.session.reachable() {
			continue
		}
		part := spareEvenly/members + spareByDemand*(h.demand+1)/(demand+members)
		target := max(int(h.demand*fits+spare*part), min(h.keep, h.running+len(h.calls)))
		switch tolerance := h.keep / 8; {
		case target < h.keep-tolerance:
			h.recall(target)
		case target > h.keep+tolerance && g.free() > 0:
			h.give(min(target-h.keep, g.free()))
		default:
			continue
		}
		g.activeUntil = now.Add(activeFor)
	}
}
