package overload

import (
	"math"

	"weir/internal/base/mono"
)

// This file is the guard above all rules. It needs no usual latency: it compares the server under a limit with the same
// server in the crowd that raised the alarm.

// fewerAnswers is the share of the throughput below which a limit has starved the server.
const fewerAnswers = 0.7

// guard holds the two rounds that are compared. The unlimited round has all requests that were sent from the time when their group
// became slow until the limit. Taking only those that ended in that time would miss the long ones.
type guard struct {
	unlimited sums    // responses of that round
	lost      float64 // its requests without a response

	limited sums      // responses under the limit, each with its group's mean in the unlimited round
	full    float64   // those of them that found all permits in use
	began   mono.Time // when the first of them was sent

	hasPassed bool // whether the limit has outlasted one long round
	retired   bool // whether a long round has shown that the limit helps
}

// addUnlimited takes a response while there is no limit. A prompt one restarts the round, unless it is an exception among slow ones.
func (grp *group) addUnlimited(r *Request, prompt bool) {
	isException := grp.unlimited.stretch() > longStretch && grp.unlimited.count < memory
	switch {
	case prompt && !isException:
		grp.restartUnlimited(r.End)
	case r.sent() >= grp.unlimitedFrom:
		grp.unlimited.add(float64(r.Latency), grp.usual.mean, r.Crowd)
	}
}

func (grp *group) restartUnlimited(now mono.Time) {
	grp.unlimited = sums{}
	grp.unlimitedFrom = now
}

// startGuard sums up the unlimited round so far.
func (c *Controller) startGuard() {
	g := &c.episode.guard
	for _, grp := range c.groups {
		if grp.role.isLimited() && grp.answeredAt != 0 {
			g.unlimited.count += grp.unlimited.count
			g.unlimited.crowd += grp.unlimited.crowd
			g.unlimited.latency += grp.unlimited.latency
			g.lost += float64(grp.streak.late) - grp.streak.answers.count
		}
	}
}

// watchLimit adds the end of a request to its round.
func (c *Controller) watchLimit(grp *group, r *Request) {
	g := &c.episode.guard
	latency := float64(r.Latency)
	wasUnlimited := r.sent() <= c.episode.began
	switch {
	case g.retired || r.sent() < grp.unlimitedFrom:
	case !r.Answered:
		isOverdue := grp.answeredAt != 0 && latency > grp.unlimited.mean()
		if wasUnlimited && isOverdue {
			g.lost++
		}
	case wasUnlimited:
		g.unlimited.add(latency, 0, r.Crowd)
		grp.unlimited.add(latency, 0, r.Crowd)
	case grp.unlimited.count > 0:
		if g.limited.count == 0 {
			g.began = r.sent()
		}
		g.limited.add(latency, grp.unlimited.mean(), r.Crowd)
		if r.InFlight >= c.permits() {
			g.full++
		}
		c.judgeLimit()
	}
}

// hasWholeRounds reports whether both rounds have had the time for their long requests to end.
// After one long round, only another can overturn it. Among many short ones, some would do so by chance.
func (g *guard) hasWholeRounds(now mono.Time) bool {
	if g.hasPassed && g.limited.count < memory {
		return false
	}
	responseTime := max(g.limited.mean(), g.limited.meanUsual())
	return g.limited.count >= few && g.unlimited.count >= few && float64(now.Sub(g.began)) >= 2*responseTime
}

// judgeLimit lifts a limit under which the server answers clearly fewer requests, and no faster.
func (c *Controller) judgeLimit() {
	g := &c.episode.guard
	if !g.hasWholeRounds(c.now) {
		return
	}
	// These are ratios of the limited round to the unlimited one.
	latency := g.limited.stretch()
	crowd := max(1, g.limited.meanCrowd()-c.idle) / max(1, g.unlimited.meanCrowd()-c.idle)
	losses := g.lost / g.unlimited.count
	throughput := crowd / latency * (1 + losses) // by Little's law
	chance := math.Exp(math.Sqrt(1/g.limited.count + 1/g.unlimited.count))

	isWaitedFor := g.full >= neededShare*g.limited.count
	answersFewer := throughput*chance < fewerAnswers
	// If many requests timed out, the others' latency says nothing.
	isNoFaster := latency > muchFaster && losses < failShare
	isFaster := latency*chance < muchFaster
	// The server then also works for clients that have left, so it is fuller than the limit says.
	isTimingOut := c.episode.losses >= few
	switch {
	case isWaitedFor && answersFewer && isNoFaster && !isTimingOut:
		c.adoptLatencies()
		c.lift("no_gain")
	case isFaster:
		c.confirm("faster_under_limit")
	}
	if g.limited.count >= memory {
		// The unlimited round ages, and says nothing about a full server that later slows down or shrinks.
		g.retired = isFaster || (c.episode.helped && !answersFewer)
		g.hasPassed = true
		g.limited = sums{}
		g.full = 0
	}
}

// adoptLatencies takes the latencies of the unlimited round for the usual ones, so that they raise no further alarm.
func (c *Controller) adoptLatencies() {
	crowd := c.episode.guard.unlimited.meanCrowd()
	for _, grp := range c.groups {
		if !grp.role.isLimited() || grp.unlimited.count == 0 {
			continue
		}
		factor := grp.unlimited.mean() / grp.usual.mean
		if grp.unlimited.count < few {
			factor = min(factor, outlier)
		}
		grp.usual.renew(factor, crowd)
	}
}
