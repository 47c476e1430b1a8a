package overview

import (
	"strings"
	"time"

	"weir/gateway/load"
	"weir/gateway/pool"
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

// fleetShedding adds the other gateways' rates for a pool to this one's.
func fleetShedding(own shedding, pool string, others map[string]*traffic) shedding {
	sum := shedding{}
	sum.add(own)
	for _, other := range others {
		theirs := other.Pools[pool]
		if theirs.Shedding == nil && theirs.Refused > 0 { // An older release doesn't tell the priorities.
			theirs.Shedding = shedding{"normal": theirs.Refused}
		}
		sum.add(theirs.Shedding)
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
	text := number(s.total()) + " requests per second"
	if s["normal"] == s.total() {
		return text
	}
	var parts []string
	for _, priority := range priorities {
		if s[priority] > 0 {
			parts = append(parts, number(s[priority])+" with "+priority+" priority")
		}
	}
	return text + " (" + strings.Join(parts, ", ") + ")"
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
