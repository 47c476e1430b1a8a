package overload

import (
	"math"
	"time"

	"weir/internal/base/mono"
)

const (
	leastStreak = 100 * time.Millisecond // CoDel's interval: a shorter queue is a burst.
	leastLate   = 12                     // late requests for an alarm
	leastCrowd  = 8                      // Fewer requests at once are never an overload.

	// Prompt responses are a trickle below this share of the late ones, and below this share of their usual rate.
	trickleShare = 0.2
	trickleRate  = 0.5
	beyondChance = 4.0 // standard deviations by which their number must fall short

	queueSlope    = 0.4   // In a queue, log latency rises with log crowd at a slope of 1. Otherwise the slope is 0.
	slopeErrors   = 3.0   // standard errors by which a slope must exceed that
	keptUp        = 0.75  // share of the last prompt crowd that a full server still works on
	alike         = 0.2   // variance of log latency below which a common delay outweighs the differences between requests
	worsening     = 0.15  // rise of log latency during a streak
	leastContrast = 0.01  // variance of log crowd that a slope needs
	fixedShare    = 0.125 // of the variance that random arrivals give a crowd
	earlyShare    = 0.125 // of the responses: so many very late ones in a small crowd are no chance
	overrun       = 3     // factor by which the crowd of a steep flood grows in one response time
	growing       = 1.2   // factor by which the crowd of a flood grows
	draining      = 0.9   // factor by which the crowd of a burst shrinks
	losingRatio   = 1.5   // late requests for each response, when timeouts take over

	// The lengths of a streak, in response times.
	settledStreak  = 3.0 // It shows the server's new latency.
	standingStreak = 4.0 // It is no burst.
	longStreak     = 8.0 // It will show nothing more.
)

// streak is the late requests of a group or a pool since its responses were last as prompt as ever.
type streak struct {
	gap       float64   // mean time between prompt responses, in ns
	gaps      float64   // responses in that mean
	crowd     float64   // mean crowd of the latest prompt responses
	promptAt  mono.Time // end of the last streak
	overtaken mono.Time // when the latest prompt request was sent
	since     mono.Time // Requests that were sent before this don't count.
	began     mono.Time // end of the first late request
	inFlight  int       // requests in flight at that time
	surge     surge

	lateness
}

// lateness is the part of a streak that ends with it.
type lateness struct {
	late     int  // responses and unanswered requests
	run      int  // those that no prompt request has overtaken
	prompt   int  // responses that were too few to end the streak
	early    int  // very late responses in a crowd that is normally answered promptly
	busier   bool // whether the server was busier than usual at its start
	largest  int  // crowd among the responses
	answers  sums
	trend    trend   // log stretch over log crowd
	recent   float64 // mean log stretch of the latest quarter of the responses
	keptPace bool    // The throughput has not fallen.
	demanded bool    // The demand has risen.

	slowest time.Duration // highest latency among the responses
}

// restart ends the streak. Only requests that are sent from now on can begin the next.
func (s *streak) restart(now mono.Time) {
	s.since = now
	s.lateness = lateness{}
}

// addPrompt takes a prompt response. A trickle of those doesn't end the streak, because even a queue lets a few requests through.
func (s *streak) addPrompt(r *Request, responseTime float64) {
	s.overtaken = max(s.overtaken, r.sent())
	s.run = 0
	s.prompt++
	prompt := float64(s.prompt)
	if prompt < trickleShare*float64(s.late) && prompt < trickleRate*s.expected(r.End) {
		return
	}
	s.gaps = min(s.gaps+prompt, max(memory, many*responseTime/max(1, s.gap)))
	if s.gaps > 1 {
		elapsed := float64(max(0, r.End.Sub(s.promptAt)))
		s.gap += (elapsed/prompt - s.gap) * min(1, prompt/(s.gaps-1))
	}
	s.crowd += (float64(r.Crowd) - s.crowd) / min(s.gaps, many)
	s.promptAt = max(s.promptAt, r.End)
	s.lateness = lateness{}
}

// addLate takes a request that was not answered promptly. idle is the part of its crowd that is no work.
func (s *streak) addLate(r *Request, usual *reference, idle float64) {
	if r.sent() < s.since || (!r.Answered && float64(r.Latency) < 0.8*s.answers.mean()) {
		return
	}
	if s.late == 0 || 2*r.InFlight < s.inFlight { // In the second case, the server has worked off a burst.
		s.lateness = lateness{}
		s.inFlight = r.InFlight
		s.began = r.End
	}
	s.late++
	if r.sent() >= s.overtaken {
		s.run++
	}
	if r.Answered {
		active := max(float64(r.Crowd)-idle, 1+math.Sqrt(idle))
		if float64(r.Crowd) <= min(s.crowd, growing*usual.crowd+idle)+0.5 && float64(r.Latency) > 2*usual.mean {
			s.early++
		}
		if s.answers.count == some {
			size := (s.answers.meanCrowd() - idle) / s.answers.stretch()
			s.busier = size > max(usual.crowd-idle, keptUp*(s.crowd-idle))
		}
		s.largest = max(s.largest, r.Crowd)
		s.slowest = max(s.slowest, r.Latency)
		s.answers.add(float64(r.Latency), usual.mean, r.Crowd)
		stretch := math.Log(float64(r.Latency) / usual.mean)
		s.trend.add(math.Log(active), stretch)
		s.recent += (stretch - s.recent) / max(1, s.answers.count/few)
	}
}

// expected returns how many prompt responses would usually have come during the streak, or 0 if that is not known.
func (s *streak) expected(now mono.Time) float64 {
	if s.gaps < some {
		return 0
	}
	return float64(max(0, now.Sub(s.promptAt))) / max(1, s.gap)
}

// isAlarming reports whether the lack of prompt responses is beyond chance.
func (s *streak) isAlarming(now mono.Time) bool {
	least := leastLate
	if s.late < least || float64(now.Sub(s.began)) < max(float64(leastStreak), s.answers.meanUsual()/2) {
		return false
	}
	expected := s.expected(now)
	if expected-float64(s.prompt) > beyondChance*math.Sqrt(expected) {
		return true
	}
	if expected > 0 && expected < some { // Prompt responses have always been rare.
		least *= 2
	}
	return s.run >= least
}

// isOverrun reports whether a flood has multiplied the crowd that was late already. Each moment then adds much to the queue.
func (s *streak) isOverrun(inFlight int) bool {
	late := s.run >= some && s.answers.count >= some && s.gaps >= enough
	return late && inFlight > overrun*s.largest+many && inFlight > s.inFlight+many
}

// hasSlowedFirst reports whether the streak has late responses. A queue gives some before it causes timeouts. For a hung
// group that has some too, see hangsAlone.
func (s *streak) hasSlowedFirst() bool { return s.answers.count >= 2 }

// isLosing reports whether late responses are giving way to timeouts.
func (s *streak) isLosing() bool {
	return s.hasSlowedFirst() && float64(s.late) > losingRatio*s.answers.count+some
}

// findQueue returns the rule by which an alarming streak may be a queue, or "". idle is the part of inFlight that is no work.
func (s *streak) findQueue(inFlight, idle float64, now mono.Time) string {
	a := &s.answers
	lasted := float64(now.Sub(s.began))
	length := lasted / a.mean()
	switch {
	case inFlight < draining*float64(s.inFlight) || inFlight-idle < leastCrowd+math.Sqrt(idle):
	case s.isTimingOut(length):
		return "timeouts"
	case a.count < some || a.stretch() < fullStretch:
	case s.isFlooded(inFlight, lasted):
		return "flooded"
	case s.hasCrept(inFlight, length):
		return "crept"
	case s.worsens(inFlight, idle, length), s.hasTripled(inFlight, idle):
		return "worsens"
	case s.isFixed(length):
		return "fixed_crowd"
	}
	return ""
}

// The following methods measure the streak's length in its own response times.

// isFlat reports whether the server is as slow in a small crowd as in a large one, and keeps up with the demand.
func (s *streak) isFlat(inFlight float64, now mono.Time) bool {
	a := &s.answers
	length := float64(now.Sub(s.began)) / a.mean()
	settled := length > longStreak || (length > settledStreak && !s.demanded)
	keepsUp := inFlight < growing*a.meanCrowd() && !s.isLosing()
	if !settled || !keepsUp || a.count < many || s.trend.variance() < leastContrast {
		return false
	}
	if length > longStreak && float64(s.early) > earlyShare*a.count && s.trend.variance() > 0.5/a.meanCrowd() {
		return true
	}
	slope, noise := s.trend.slope()
	return slope+2*noise < queueSlope && (s.early >= few || a.count >= memory)
}

// isTimingOut reports whether the queue has become longer than clients wait. The few responses then understate it.
func (s *streak) isTimingOut(length float64) bool {
	return s.isLosing() && s.answers.stretch() > meanSign && (s.demanded || length > settledStreak)
}

// isFlooded reports whether the streak has come with more demand, and is no burst.
func (s *streak) isFlooded(inFlight, lasted float64) bool {
	grows := inFlight > growing*float64(max(s.inFlight, s.largest))
	return s.demanded && (grows || lasted > standingStreak*s.answers.meanUsual())
}

// hasCrept reports whether slowly rising traffic has just filled the server. It shows no jump in the demand.
func (s *streak) hasCrept(inFlight, length float64) bool {
	isYoung := length > 1 && length < standingStreak
	isBusy := s.busier && s.keptPace && inFlight > float64(s.inFlight)
	delaysAllAlike := s.early < 2 && s.trend.scatter() < alike
	return isYoung && isBusy && delaysAllAlike
}

// worsens reports whether the latency goes on rising with the crowd.
func (s *streak) worsens(inFlight, idle, length float64) bool {
	a := &s.answers
	slope, noise := s.trend.slope()
	steep := slope-slopeErrors*noise > queueSlope
	if steep && length > longStreak && a.count >= memory {
		return true
	}
	rises := a.count >= enough && length > 2 && s.recent > s.trend.y/a.count+worsening
	pilesUp := length > settledStreak && inFlight-idle > 2*(a.meanCrowd()-idle)+3*math.Sqrt(a.meanCrowd())
	climbs := s.early < few && slope-2*noise > queueSlope && inFlight > float64(s.largest) && length > settledStreak
	return rises && (steep || pilesUp || climbs)
}

// hasTripled reports whether the crowd is far above the last prompt one, and the latency has at least somewhat followed it.
// Where requests differ much in length, a slope becomes certain only long after the server has filled.
func (s *streak) hasTripled(inFlight, idle float64) bool {
	slope, _ := s.trend.slope()
	isFarAbove := s.gaps >= some && inFlight-idle > overrun*(s.crowd-idle)
	return isFarAbove && s.answers.count >= many && slope > queueSlope/2
}

// isFixed reports whether the crowd is a fixed number of clients. It won't show its effect without a test.
func (s *streak) isFixed(length float64) bool {
	random := 1 / s.answers.meanCrowd() // the variance of log crowd for random arrivals
	return length > longStreak && s.answers.count >= many && s.trend.variance() < fixedShare*random
}
