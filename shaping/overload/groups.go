package overload

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"weir/internal/base/mono"
)

// maxGroups bounds the memory. It is twice what a gateway has at one time, because errors count separately.
const maxGroups = 2048

// group is what the controller knows about one path group.
type group struct {
	usual     reference
	streak    streak
	round     sums // its responses in the current round
	probation probation
	role      role

	unlimited     sums      // its responses in the guard's unlimited round
	unlimitedFrom mono.Time // start of that round

	seenAt, answeredAt mono.Time
}

// probation is a limited group's unbroken run of prompt responses.
type probation struct {
	began     mono.Time
	responses float64
}

// role is what a group has to do with the queue in the server.
type role uint8

const (
	unproven role = iota // It is limited, but its timeouts and its quick responses say nothing about the queue.
	delayed              // It waits in the queue.
	exempt               // It passes the queue, so it is not limited.
	hung                 // It hung while the others were still prompt, so it takes no worker. It is not limited either.
)

func (r role) isLimited() bool { return r < exempt }

func (c *Controller) group(id uint32) *group {
	grp := c.groups[id]
	if grp != nil {
		return grp
	}
	if len(c.groups) >= maxGroups {
		c.forgetOlderHalf()
	}
	grp = new(group)
	if !c.isOpen() && c.episode.alarm.count == 0 {
		grp.role = delayed
	}
	c.groups[id] = grp
	return grp
}

// forgetOlderHalf drops the groups that have gone longest without a request.
func (c *Controller) forgetOlderHalf() {
	byAge := func(a, b uint32) int { return cmp.Compare(c.groups[a].seenAt, c.groups[b].seenAt) }
	for _, id := range slices.SortedFunc(maps.Keys(c.groups), byAge)[:len(c.groups)/2] {
		delete(c.groups, id)
	}
	c.publish()
}

// learn passes a response to its group's reference, unless it may have met a queue.
func (c *Controller) learn(grp *group, r *Request) {
	if c.episode.phase == learning && !c.isOpen() {
		if grp.usual.count == 0 || r.sent() >= c.round.holds {
			grp.usual.add(r)
		}
		return
	}
	if !grp.usual.isKnown() && c.mayHaveQueued(r) {
		likeOthers := *r
		likeOthers.Latency = time.Duration(c.typical)
		r = &likeOthers
	}
	beforeStreak := grp.streak.late < some || r.sent() < grp.streak.began
	if !grp.usual.isKnown() || (c.isOpen() && beforeStreak) {
		grp.usual.learn(r, !c.calm.steady || c.traffic.isSwelling())
	}
}

// mayHaveQueued reports whether a queue would explain why a request took longer than is typical. A group that first appears
// in a flood would learn that queue as its usual latency, and hide the overload. So it starts with the latency of the others.
func (c *Controller) mayHaveQueued(r *Request) bool {
	if c.costly.gaps == 0 {
		return false
	}
	stretch := float64(r.Latency) / c.typical
	return stretch > 1 && stretch < min(outlier, float64(r.Crowd)/c.costly.crowd)
}

// wouldShow reports whether a delay in ns would make the group's responses late.
func (grp *group) wouldShow(delay float64) bool {
	return grp.usual.count > 0 && grp.usual.bound() < time.Duration(delay)
}

// assignRoles finds the groups that have passed the queue behind the streak s.
func (c *Controller) assignRoles(s *streak) {
	delay := max(s.answers.delay(), 2*cheap*c.typical)
	began := max(s.began, s.promptAt)
	halfway := began.Add(c.now.Sub(began) / 2)
	passable := false
	for id, grp := range c.groups {
		own := &grp.streak
		passed := own.promptAt > halfway || (own.overtaken > began && own.late == 0)
		// A costly group is prompt now and then by chance, unless the queue is much longer than its requests.
		isTelling := grp.wouldShow(delay/2) || (grp.wouldShow(delay) && !c.isCostly(grp))
		switch {
		case !grp.role.isLimited():
		case c.isOpen() && c.hasHungHarmlessly(grp):
			grp.role = hung
		case passed && isTelling:
			grp.role = exempt
			passable = passable || id&errorBit == 0
		case own == s || own.answers.count > 0:
			grp.role = delayed
		case !s.hasSlowedFirst() && (grp.usual.count > 0 || c.usual == 0): // Nothing tells the groups apart.
			grp.role = delayed
		}
	}
	// If the queue can be passed, a quiet, quick group is not limited without evidence.
	for _, grp := range c.groups {
		isQuick := grp.wouldShow(delay) && grp.usual.mean < promptFactor*cheap*c.typical
		if passable && isQuick && grp.streak.late == 0 {
			grp.role = exempt
		}
	}
}

// hasHungHarmlessly reports whether a group has long gone unanswered beside prompt requests of other groups.
func (c *Controller) hasHungHarmlessly(grp *group) bool {
	beside := float64(c.streak.overtaken.Sub(grp.streak.began))
	hangs := grp.streak.late >= some && grp.answeredAt < grp.streak.began
	return hangs && beside > some*c.streak.gap && c.calm.busy >= 0.5 // Health checks alone prove nothing.
}

// reviewRole follows a request of grp while the pool is limited.
func (c *Controller) reviewRole(grp *group) {
	s := &grp.streak
	// Each of many groups may flood the server until it loses its exemption, so a few late requests are enough.
	isLateNow := grp.role == exempt && (s.run >= few || s.isAlarming(c.now))
	answersAgain := grp.role == hung && s.hasSlowedFirst() && s.isAlarming(c.now)
	// Cheap requests must not hide that this group is stuck.
	isStuck := grp.role.isLimited() && s.run == enough && grp.usual.isKnown()
	switch {
	case isLateNow || answersAgain:
		grp.role = delayed
		c.publish()
	case isStuck:
		c.assignRoles(s)
		c.publish()
	}
}

// reviewProbation exempts a cheap group that stays prompt under the limit. A pause of the host can make such a group late.
// A group that floods is prompt only because of the limit, but it also takes a noticeable part of the permits.
func (c *Controller) reviewProbation(grp *group, r *Request, prompt bool) {
	p := &grp.probation
	if !prompt || c.isOpen() || c.isCostly(grp) {
		*p = probation{}
		return
	}
	p.began = cmp.Or(p.began, r.sent())
	p.responses++
	lasted := float64(c.now.Sub(p.began))
	if p.responses < enough || lasted < c.typical {
		return
	}
	permitsUsed := p.responses * grp.usual.mean / lasted
	if permitsUsed < float64(c.permits())/probeEvery {
		grp.role = exempt
		c.publish()
	}
	*p = probation{}
}
