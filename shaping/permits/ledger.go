package permits

import (
	"cmp"
	"math"
	"slices"
	"time"

	"weir/internal/base/mono"
	"weir/shaping"
)

const (
	demandFades = 0.8             // per tick
	rateMemory  = 4               // ticks
	activeFor   = 2 * calmSummary // after the last report
)

// ledger is a pool as the coordinator keeps it.
type ledger struct {
	coordinator *coordinator
	name        string
	settings    Settings
	ceiling     int // the requests that the endpoints can have now; 0 if that is not known
	holders     []*holder

	queue     shaping.Dispatcher
	estimator shaping.Estimator // nil: the limit is fixed
	samples   []timed           // samples that the estimator has yet to see
	history   history           // recent values of running, if the limit is adaptive
	limits    []pastLimit       // recent adaptive limits, oldest first
	inherited int               // the size of the fleet whose estimate this one goes on from; 0 if it began anew
	tookFree  bool              // the permits that an earlier coordinator had left are counted in returned

	// Sums over the holders.
	held     int
	running  int
	calls    int
	returned int // permits that members have returned in this term, less those given

	contended   bool // members return idle permits, and start only the requests that are called
	draining    bool // the limit has fallen far below the requests in flight, so none is called
	short       bool // at the last step, a request had no permit
	shortAt     mono.Time
	prompt      bool // members report each change soon
	promptUntil mono.Time

	endpoints    map[uint64]int // the members' requests at each, while placing
	placing      bool           // members report where their requests are
	placingUntil mono.Time

	lastCall  uint64
	started   int     // requests that got a permit after a wait, since the last tick
	rate      float64 // of those, per second
	roundTrip time.Duration

	dirty          bool // it is in coordinator.dirty
	membersChanged bool
	activeUntil    mono.Time // ticks skip it from then on
	unsettledUntil mono.Time // it needs each tick until then
	tickedAt       mono.Time

	reporter
	preemption
}

func newLedger(c *coordinator, j *join, now mono.Time) *ledger {
	led := &ledger{coordinator: c, name: j.Name, queue: shaping.NewDispatcher(j.Settings.queue()), endpoints: map[uint64]int{}}
	led.configure(j.Settings, now)
	return led
}

// add takes a member in, with the permits that it holds.
func (led *ledger) add(s *session, number uint64, j *join, now mono.Time) *holder {
	h := &holder{
		ledger:    led,
		session:   s,
		number:    number,
		flows:     map[shaping.Class]int{},
		endpoints: map[uint64]int{},
		moved:     map[uint64]bool{},
		tickets:   map[uint64]*ticket{},
	}
	for endpoint := range led.endpoints {
		h.moved[endpoint] = true
	}
	h.held = min(max(j.Held, 0), math.MaxInt32)
	h.keep = h.held
	h.tell(shaping.Now)
	led.held += h.held
	led.endReservation(s.name, h.held, now)
	led.holders = append(led.holders, h)
	if led.coordinator.learning {
		led.inherit(j, s.orphaned, now)
	}
	led.changeMembers(now)
	return h
}

// inherit goes on from what a member knows of the last coordinator. If that one is gone, it can't give its free permits any more.
func (led *ledger) inherit(j *join, orphaned bool, now mono.Time) {
	knowsSize := j.Learned.Seats > 0 || j.Learned.Ceiling > 0
	if knowsSize && j.Gateways > led.inherited { // a gateway that has been alone knows less
		led.inherited = j.Gateways
		led.queue.Adopt(j.Learned, now)
	}
	if led.shedder != nil && j.Shedding.Share > led.shedder.Share() {
		led.shedder.Follow(j.Shedding)
	}
	if orphaned && !led.tookFree {
		led.tookFree = true
		led.returned += min(max(j.Free, 0), MaxLimit)
	}
}

// endReservation is for a lost member that is back with so many permits. The rest stay reserved: if it has restarted, the requests
// of its last process may still be at the server.
func (led *ledger) endReservation(name string, permits int, now mono.Time) {
	for _, h := range led.holders {
		if h.session.name == name && h.session.link == nil {
			n := min(permits, h.held)
			permits -= n
			h.held -= n
			h.keep = h.held
			led.held -= n
			h.setRunning(min(h.running, h.held), now)
		}
	}
}

func (led *ledger) remove(h *holder, now mono.Time) {
	for endpoint := range h.endpoints {
		led.place(h, endpointRequests{endpoint: endpoint}, now)
	}
	led.held -= h.held
	h.setRunning(0, now)
	led.holders = slices.DeleteFunc(led.holders, func(other *holder) bool { return other == h })
	h.session.pending = slices.DeleteFunc(h.session.pending, func(other *holder) bool { return other == h })
	led.chooseSettings(now)
	led.changeMembers(now)
}

// chooseSettings goes by the settings that most members have, and in a tie by the lower limit. Members that are lost or have no
// usable endpoint count only if there are no others.
func (led *ledger) chooseSettings(now mono.Time) {
	if len(led.holders) == 0 {
		return
	}
	voters := slices.DeleteFunc(slices.Clone(led.holders), func(h *holder) bool {
		return h.session.link == nil || h.load == nil || h.load.Usable == 0
	})
	if len(voters) == 0 {
		voters = led.holders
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
	// Shedding in order needs every member's arrivals, which 0.9.0 doesn't report. The newer members then shed by themselves.
	s.Shed.InOrder = !slices.ContainsFunc(led.holders, func(h *holder) bool { return !h.settings.Shed.InOrder })
	ceiling := led.findCeiling(s.PerEndpoint)
	if s != led.settings || ceiling != led.ceiling {
		led.ceiling = ceiling
		led.configure(s, now)
	}
	led.changeMembers(now)
}

// configure applies valid settings. The estimator keeps what it has learned unless the algorithm changes.
func (led *ledger) configure(s Settings, now mono.Time) {
	switch {
	case !s.Adaptive:
		led.estimator = nil
	case led.estimator != nil && s.Tuning.Algorithm == led.settings.Tuning.Algorithm:
		led.queue.Gate.Tune(func(e shaping.Estimator) { _ = e.(shaping.Reshaper).Reshape(s.Tuning.Min, s.tuning().Max) }, now)
	default:
		led.estimator, _ = shaping.NewEstimator(s.tuning())
	}
	conf := s.queue()
	conf.Estimator = led.estimator
	if led.ceiling > 0 { // otherwise the permits of an endpoint that is out would go to those that are left
		conf.Limit = min(conf.Limit, led.ceiling)
	}
	led.queue.Gate.Reshape(conf, now)
	if s.ShareTime && !led.settings.ShareTime {
		for _, h := range led.holders {
			for class, running := range h.flows {
				led.queue.Hold(class, running, now)
			}
		}
	}
	led.settings = s
	led.configureShedding()
}

func (led *ledger) touch(now mono.Time) {
	if !led.dirty {
		led.dirty = true
		led.coordinator.dirty = append(led.coordinator.dirty, led)
	}
	led.activeUntil = now.Add(activeFor)
}

func (led *ledger) changeMembers(now mono.Time) {
	led.membersChanged = true
	led.outdated = true
	led.touch(now)
	led.unsettle(now)
}

// unsettle notes that permits are moving, or may move soon.
func (led *ledger) unsettle(now mono.Time) {
	led.activeUntil = now.Add(activeFor)
	led.unsettledUntil = led.activeUntil
}

// step acts on the reports since the last one. A tick also does the periodic work.
func (led *ledger) step(tick bool, now mono.Time) {
	tick = tick && (now < led.activeUntil || led.controls())
	if !tick && !led.dirty {
		return
	}
	if tick || led.membersChanged {
		led.measure(tick, now)
	}
	led.control(tick, now)
	led.shrink()
	led.dispatch(now)
	led.chooseMode(now)
	if !led.contended && (tick || led.membersChanged) {
		led.spread(now)
	}
	if tick || led.statusChanged() {
		led.summarize(tick, now)
	}
	led.dirty = false
	led.membersChanged = false
	led.preempt(now)
}

// needsEachTick reports whether the ledger's state can change between the reports of a calm pool.
func (led *ledger) needsEachTick(now mono.Time) bool {
	if led.controls() {
		return true
	}
	if now >= led.activeUntil {
		return false
	}
	return now < led.unsettledUntil || led.outdated || led.sheds() || led.utilization().Err == nil
}

// measure updates the mean round trip, and at a tick also the rate and the demands.
func (led *ledger) measure(tick bool, now mono.Time) {
	ticks := max(1, float64(now.Sub(led.tickedAt))/float64(tickEvery))
	var sum, links time.Duration
	for _, h := range led.holders {
		if l := h.session.link; l != nil && l.twin == nil {
			sum += l.roundTrip
			links++
		}
		if tick {
			h.demand = max(math.Pow(demandFades, ticks)*h.demand, float64(h.running+len(h.tickets)))
		}
	}
	led.roundTrip = sum / max(1, links)
	if tick {
		led.rate += (float64(led.started)/(ticks*tickEvery.Seconds()) - led.rate) * min(1, ticks/rateMemory)
		led.started = 0
		led.tickedAt = now
	}
}

// free returns how many permits can be given. A new coordinator only passes on what members have returned to it.
func (led *ledger) free() int {
	free := led.queue.Limit() - led.held
	switch c := led.coordinator; {
	case !c.learning:
		return free
	case c.cutOff && led.held == 0:
		return min(free, max(1, led.returned))
	}
	return min(free, led.returned)
}
