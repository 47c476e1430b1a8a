package overview

import (
	"strings"
	"time"

	"weir/gateway/pool"
	"weir/gateway/pool/load"
)

// priorities are in the order in which they are shed.
var priorities = []string{"low", "normal", "high", "critical"}

// shedding is the requests per second that are refused for lack of room, by priority. It omits the priorities without any.
type shedding map[string]float64

// sheddingOf returns a pool's rate at this gateway. It goes by the current count, so it shows an overload at once.
func sheddingOf(p *pool.View, shed meter, now time.Time) shedding {
	s := shedding{}
	for priority, n := range p.Queue.ShedTotal {
		if rate := shed.until(now, n, p.Name, priority); rate > 0 {
			s[priority] = rate
		}
	}
	return s
}

// byQueue stands for the priority in the count of the requests that a pool's queue has refused.
const byQueue = ""

// queueRefusals leaves out the refusals that show no overload, such as clients that have left during a burst.
func queueRefusals(p *pool.View) (sum uint64) {
	for _, byPriority := range p.Queue.Refused {
		for _, n := range byPriority {
			sum += n
		}
	}
	return sum - p.Queue.Strays
}

// overflowOf returns the requests per second that a pool's own queue refuses at this gateway, whatever their clients then get.
func overflowOf(p *pool.View, shed meter, now time.Time) float64 {
	return shed.until(now, queueRefusals(p), p.Name, byQueue)
}

// fleetShedding adds the other gateways' rates for a pool to this one's.
func fleetShedding(own shedding, pool string, others map[string]*traffic) shedding {
	sum := shedding{}
	sum.add(own)
	for _, other := range others {
		sum.add(other.Pools[pool].Shedding)
	}
	return sum
}

func (s shedding) add(other shedding) {
	for priority, rate := range other {
		s[priority] = round(s[priority] + rate)
	}
}

func (s shedding) total() (sum float64) {
	for _, rate := range s {
		sum += rate
	}
	return sum
}

// String names the priorities, unless all requests have the default one.
func (s shedding) String() string {
	var parts []string
	for _, priority := range priorities {
		switch rate := s[priority]; {
		case rate == 0:
		case len(s) > 1:
			parts = append(parts, number(rate)+" "+priority)
		case priority != "normal":
			return number(rate) + " " + priority + "-priority requests per second"
		}
	}
	text := number(s.total()) + " requests per second"
	if len(parts) == 0 {
		return text
	}
	return text + " (by priority: " + strings.Join(parts, ", ") + ")"
}

// mayShed reports whether load shedding would refuse some requests.
func mayShed(byPriority map[string]load.ShedView) bool {
	for _, s := range byPriority {
		if s.Probability > 0 {
			return true
		}
	}
	return false
}
