package overload

import (
	"cmp"
	"math"
	"slices"
	"time"

	"weir/internal/base/mono"
)

const (
	unlimited = math.MaxInt32

	// Sample sizes.
	few    = 4
	some   = 8
	enough = 16
	many   = 32

	cheap        = 0.2 // A group is cheap below this share of the typical latency.
	streamLength = 10  // A response is a stream if it holds its permit for so many response times.
)

// Request is a request that the server has answered, or that has stopped waiting for it.
type Request struct {
	Group    uint32
	Answered bool          // false after a timeout, a reset or a cancellation
	Latency  time.Duration // wait for the response
	Held     time.Duration // time for which it held its permit
	Crowd    int           // requests in flight when it was sent, including itself; 0 if that is not known
	InFlight int           // the same at its end
	End      mono.Time
}

func (r *Request) sent() mono.Time { return r.End.Add(-r.Held) }

// Controller decides whether a pool needs a concurrency limit, and finds it. It is not safe for concurrent use.
type Controller struct {
	min, max int
	pinned   bool // The limit is never lifted.
	expected int  // requests in flight that a forecast calls normal

	state    State
	rule     string    // name of the rule that led to the state
	entered  mono.Time // when the state began
	status   *Status
	limit    float64
	now      mono.Time
	inFlight int
	plainAt  mono.Time // end of the latest response that was no stream

	// What is known about the server.
	groups   map[uint32]*group
	usual    float64 // mean latency without a queue, in ns
	typical  float64 // the same, but with each request weighted by its latency
	size     float64 // requests that kept it busy when it was last full, or 0
	hasFloor bool    // A cut has gone below its size.
	idle     float64 // requests in flight that are no work for it, such as long polls

	traffic traffic
	calm    calm
	streak  streak
	silence silence
	costly  streak // like streak, but without the cheap groups
	scouts  scouts
	round   round
	ratios  ratios
	episode episode
}

// New returns a controller that is open, or that starts under an initial limit above 0.
func New(initial int) *Controller {
	c := &Controller{min: 1, max: unlimited, groups: map[uint32]*group{}}
	if initial > 0 {
		c.enter(Starting, float64(initial), "")
	} else {
		c.enter(Open, unlimited, "")
	}
	return c
}

// NewLimiting returns a controller that begins with a limit, and never lifts it. It needs no ticks.
func NewLimiting(initial int) *Controller {
	c := New(0)
	c.pinned = true
	c.takeOver(float64(initial), searchStep)
	return c
}

// SetBounds sets the range of the limit.
func (c *Controller) SetBounds(lowest, highest int) {
	c.min = max(1, lowest)
	if highest < c.max { // The pool has lost endpoints.
		c.size = 0
	}
	c.max = highest
}

// Expect says how many requests in flight are normal at this hour, or 0. So many raise no alarm before the first response.
func (c *Controller) Expect(inFlight int) { c.expected = inFlight }

// Limit returns how many requests may be in flight.
func (c *Controller) Limit() int { return min(max(c.permits(), c.scouts.limit), c.max) }

// permits is Limit without the scouts.
func (c *Controller) permits() int { return min(max(int(c.limit+0.5), c.min), c.max) }

// Status returns the same pointer until the status changes.
func (c *Controller) Status() *Status { return c.status }

// Usual returns the mean latency without a queue, or 0 if it is not known.
func (c *Controller) Usual() time.Duration { return time.Duration(c.usual) }

// responseTime is the pool's unit of time, in ns. Many cheap requests shorten it only a little.
func (c *Controller) responseTime() float64 { return max(c.usual, c.typical/2) }

func (c *Controller) isOpen() bool { return c.state == Open || c.state == Starting }

// Observe takes the end of a request. Requests may come out of order. It allocates only for a new group or status.
func (c *Controller) Observe(r Request) {
	r.Latency = min(max(r.Latency, 1), time.Hour)
	r.Held = max(r.Held, r.Latency)
	r.InFlight = min(max(r.InFlight, 1), unlimited)
	r.Crowd = min(max(cmp.Or(r.Crowd, r.InFlight), 1), unlimited)
	c.advance(1, r.InFlight, r.End)

	grp := c.group(r.Group)
	grp.seenAt = c.now
	if r.Answered {
		c.answered(grp, &r)
	} else {
		c.unanswered(grp, &r)
	}
	if !c.isOpen() && grp.role.isLimited() && !c.pinned {
		c.watchLimit(grp, &r)
	}
}

// Tick lets the controller act while no request ends. waiting says that requests wait for a permit.
func (c *Controller) Tick(inFlight int, waiting bool, now mono.Time) {
	c.advance(0, inFlight, now)
	if c.isOpen() {
		c.watchCrowd()
	}
	c.sendScouts(waiting && inFlight >= c.permits())
}

// advance moves the clock to a moment at which so many requests have ended.
func (c *Controller) advance(ended, inFlight int, now mono.Time) {
	if now < c.now {
		now = c.now
		inFlight = c.inFlight
	}
	elapsed := now.Sub(cmp.Or(c.now, now))
	c.traffic.add(ended+inFlight-c.inFlight, ended, elapsed, c.usual)
	c.scouts.limit = max(0, c.scouts.limit-ended)
	c.now = now
	c.inFlight = inFlight
	if !c.isOpen() {
		c.reviewEpisode(elapsed)
	}
}

func (c *Controller) answered(grp *group, r *Request) {
	known := grp.usual.isKnown()
	prompt := known && r.Latency <= grp.usual.bound()
	grp.answeredAt = r.End
	c.learn(grp, r)
	isStream := float64(r.Held) >= streamLength*max(float64(r.Latency), c.usual)
	if !isStream {
		c.plainAt = r.End
	} else if c.plainAt > r.sent() { // Other responses have told more since this stream's head.
		return
	}
	if c.isOpen() {
		grp.addUnlimited(r, prompt)
	}
	if prompt {
		grp.streak.addPrompt(r, c.usual)
	} else if known {
		grp.streak.addLate(r, &grp.usual, c.idle)
	}
	if !grp.role.isLimited() {
		c.reviewRole(grp)
		return
	}

	// A rare group may have had no request during the alarm. If it is costly, it waits in the same queue.
	if !c.isOpen() && c.isCostly(grp) {
		grp.role = delayed
	}
	c.usual += (grp.usual.mean - c.usual) / min(1+c.streak.gaps, many)
	c.typical += (grp.usual.mean - c.typical) * min(1, grp.usual.mean/(many*c.usual))
	c.typical = max(c.typical, c.usual)
	c.traffic.work.sum += grp.usual.mean
	if prompt || r.Group == c.silence.group || r.sent() >= c.silence.firstSent { // Any other request may be what the others wait for.
		c.silence.missed = 0
	}
	if prompt {
		c.streak.addPrompt(r, c.usual)
		if c.isCostly(grp) {
			c.costly.addPrompt(r, c.usual)
		}
		c.noteRoom(grp, r)
	} else if known {
		c.addLate(grp, r)
		c.watch(grp, r)
	}
	c.hearScout(grp, r)
	c.reviewProbation(grp, r, prompt)

	switch c.state {
	case Open, Starting:
		c.survey(grp, r)
	case Stalled:
		c.awaitRecovery(grp, r)
	default:
		c.measure(grp, r)
	}
}

func (c *Controller) unanswered(grp *group, r *Request) {
	switch {
	case grp.role == delayed:
		c.noteLoss(r)
	case grp.role == hung && r.sent() < c.episode.began && c.idle >= 1: // Its successors take no permit.
		c.idle--
		c.limit--
	}
	if r.Latency <= grp.usual.bound()/2 || (grp.usual.settled && r.Latency <= grp.usual.bound()) { // The client left before a response was due.
		return
	}
	grp.streak.addLate(r, &grp.usual, c.idle)
	// A rare group has too few responses to show that it has slowed, so the others speak for it.
	slowedWithOthers := c.costly.hasSlowedFirst() && grp.answeredAt != 0
	if grp.role.isLimited() && (grp.streak.hasSlowedFirst() || slowedWithOthers) {
		c.addLate(grp, r)
	}
	answering := grp.role.isLimited() && c.round.began != 0 && grp.answeredAt >= c.round.began
	if answering && float64(r.Latency) > c.round.answers.mean() && r.sent() >= c.round.set {
		c.round.lost++
	}
	counts := c.isOpen() || grp.role == delayed || (grp.role == unproven && grp.answeredAt != 0)
	if counts && c.state != Stalled && c.addSilence(r, &grp.usual) {
		c.stall()
	}
	if c.state == Limiting && grp.role == delayed {
		c.noteTimeout(r)
	}
	c.watch(grp, r)
}

// enter changes the state and the limit.
func (c *Controller) enter(state State, limit float64, rule string) {
	c.state = state
	c.rule = rule
	c.entered = c.now
	c.setLimit(limit)
	c.publish()
}

// setLimit begins a round under that limit.
func (c *Controller) setLimit(limit float64) {
	c.limit = min(max(limit, float64(c.min)), unlimited)
	c.round = round{set: c.now, holds: c.now}
	for _, grp := range c.groups {
		grp.round = sums{}
	}
}

func (c *Controller) publish() {
	c.status = &Status{State: c.state, Rule: c.rule}
	if c.isOpen() {
		return
	}
	c.status.Usual = time.Duration(cmp.Or(c.episode.alarm.meanUsual(), c.usual))
	c.status.Crowded = time.Duration(c.episode.alarm.mean())
	for id, grp := range c.groups {
		if !grp.role.isLimited() && id&errorBit == 0 {
			c.status.Exempt = append(c.status.Exempt, id)
		}
	}
	slices.Sort(c.status.Exempt)
}

func (c *Controller) isCostly(grp *group) bool { return grp.usual.mean > cheap*c.typical }

// addLate adds a request to the pool's streaks. Static files and health checks may end the first, but not the second.
func (c *Controller) addLate(grp *group, r *Request) {
	c.streak.addLate(r, &grp.usual, c.idle)
	if c.isCostly(grp) {
		c.costly.addLate(r, &grp.usual, c.idle)
	}
}
