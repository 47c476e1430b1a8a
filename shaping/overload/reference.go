package overload

import (
	"math"
	"time"

	"weir/internal/base/mono"
)

const (
	promptFactor = 1.5                  // A response is prompt within so many times the lower quartile.
	jitter       = 5 * time.Millisecond // A shorter delay is scheduling noise, so it makes no response late.
	memory       = 256                  // responses that a reference averages over
	memoryTimes  = 50.0                 // response times that it averages over, if those have more
	outlier      = 10                   // So many times the mean is a long poll among quick requests.

	// A quick response in a crowd of twice the room counts 1 for more room, and any other counts against it.
	roomProof = 6.0
	roomDoubt = 0.2
	mostDoubt = -20
)

// reference is a group's latency without a queue.
//
// It learns only from requests whose crowd the server is known to have room for. The room doubles if twice that crowd gets equally
// quick responses, which a full server can't give. So even a queue that grows for hours is not learned.
type reference struct {
	count    float64
	mean     float64 // ns
	quartile float64 // ns
	room     float64 // largest crowd to learn from
	crowd    float64 // mean crowd of the requests that it has learned from
	proof    float64 // evidence for more room

	knownAt mono.Time
	settled bool // It rests on more than the first responses, which are the shortest.
}

func (u *reference) isKnown() bool { return u.count >= few }

// bound returns the longest latency that is prompt.
func (u *reference) bound() time.Duration { return time.Duration(promptFactor*u.quartile) + jitter }

// isQuick reports whether a latency is prompt, or at least no longer than the mean.
func (u *reference) isQuick(latency time.Duration) bool {
	return latency <= max(u.bound(), time.Duration(u.mean))
}

// capped returns a latency in ns, cut off where it becomes an outlier.
func (u *reference) capped(latency time.Duration) float64 {
	if u.count == 0 {
		return float64(latency)
	}
	return min(float64(latency), outlier*u.mean)
}

// learn takes a response. While the crowd swells, the short requests end first, and a server that shares its time slows
// down the earlier requests too.
func (u *reference) learn(r *Request, swells bool) {
	crowd := float64(r.Crowd)
	switch {
	case !u.isKnown():
		u.room = max(u.room, crowd)
		u.knownAt = r.End
		u.add(r)
	case crowd >= 2*u.room && (!swells || u.count < many):
		u.weighRoom(r)
	case crowd <= u.room && (!swells || float64(r.InFlight) <= 3*u.room):
		u.add(r)
	}
}

// add takes a response that has met no queue.
func (u *reference) add(r *Request) {
	latency := u.capped(r.Latency)
	u.count = min(u.count+1, max(memory, memoryTimes*u.crowd))
	u.settled = u.settled || float64(r.sent().Sub(u.knownAt)) > standingStreak*u.mean
	u.mean += (latency - u.mean) / u.count
	u.crowd += (float64(r.Crowd) - u.crowd) / u.count
	if u.count >= memory { // The server may shrink while the traffic is low.
		u.room = min(u.room, 4*u.crowd)
	}

	// Steps down are three times as long as steps up, so they balance at the lower quartile.
	spread := max(1-u.quartile/u.mean, 0.1)
	step := 1 + 2*spread/u.count
	switch {
	case u.count <= few:
		u.quartile = u.mean
	case latency > u.quartile:
		u.quartile = min(latency, u.quartile*step)
	default:
		u.quartile = max(latency, u.quartile/(step*step*step))
	}
}

func (u *reference) weighRoom(r *Request) {
	tolerance := 1.05 + 0.5/math.Sqrt(u.count)
	if float64(r.Latency) > tolerance*u.quartile {
		u.proof = max(u.proof-roomDoubt, mostDoubt)
		return
	}
	u.proof++
	if u.proof >= roomProof {
		u.proof = 0
		u.room *= 2
	}
}

// scale multiplies the latencies, after a measurement in a crowd that the server had room for.
func (u *reference) scale(mean, quartile, crowd float64) {
	u.mean = max(1, u.mean*mean)
	u.quartile = min(max(1, u.quartile*quartile), u.mean)
	u.room = crowd
	u.proof = 0
	u.settled = true
}

// renew is scale, and also lets the next responses outweigh the earlier ones.
func (u *reference) renew(factor, crowd float64) {
	u.scale(factor, factor, crowd)
	u.count = min(u.count, some)
}
