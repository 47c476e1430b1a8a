package permits

import (
	"slices"

	"weir/internal/base/mono"
	"weir/shaping"
)

// The limit is a total, so the members could still crowd one endpoint while another is idle. While that is possible, they tell each
// other where their requests are. These counts are hints: two members may pick the same endpoint before they hear of each other.

// Endpoints is a pool's balancer. An endpoint has the same number at every gateway.
type Endpoints interface {
	// InFlight adds this gateway's requests at each endpoint to counts.
	InFlight(counts map[uint64]int)
	// SetElsewhere takes those of the other gateways. It doesn't keep counts.
	SetElsewhere(counts map[uint64]int)
}

// endpointRequests is the number of requests at one endpoint.
type endpointRequests struct {
	endpoint uint64
	requests int
}

// placement is a member's side of these counts.
type placement struct {
	balancer  Endpoints // may be nil
	wanted    bool      // by the coordinator
	reported  map[uint64]int
	elsewhere map[uint64]int
	unplaced  bool // at the last report, a request had its permit and no endpoint yet
}

// changes returns the endpoints whose count is not the one that was reported last.
func (p *placement) changes(running int) (changed []endpointRequests) {
	if !p.wanted && len(p.reported) == 0 {
		p.unplaced = false
		return nil
	}
	counts := make(map[uint64]int, len(p.reported))
	if p.wanted {
		p.balancer.InFlight(counts)
	}
	for _, n := range counts {
		running -= n
	}
	p.unplaced = p.wanted && running > 0
	for endpoint, n := range differences(p.reported, counts) {
		changed = append(changed, endpointRequests{endpoint, n})
	}
	p.reported = counts
	return changed
}

// obey takes the coordinator's part of an order.
func (p *placement) obey(wanted bool, elsewhere []endpointRequests) {
	if p.balancer == nil {
		return
	}
	p.unplaced = p.unplaced || wanted != p.wanted
	p.wanted = wanted
	if len(elsewhere) == 0 {
		return
	}
	if p.elsewhere == nil {
		p.elsewhere = map[uint64]int{}
	}
	for _, e := range elsewhere {
		setCount(p.elsewhere, e.endpoint, e.requests)
	}
	p.balancer.SetElsewhere(p.elsewhere)
}

// reset forgets what a coordinator has said and has been told.
func (p *placement) reset() {
	if len(p.elsewhere) > 0 {
		p.balancer.SetElsewhere(nil)
	}
	*p = placement{balancer: p.balancer}
}

// place notes that h has so many requests at an endpoint, and has the other members told.
func (led *ledger) place(h *holder, e endpointRequests, now mono.Time) {
	before := led.endpoints[e.endpoint]
	after := before + e.requests - h.endpoints[e.endpoint]
	setCount(h.endpoints, e.endpoint, e.requests)
	setCount(led.endpoints, e.endpoint, after)
	urgency := shaping.Unchanged
	if max(before, after) >= led.settings.PerEndpoint {
		urgency = shaping.Soon
		led.promptUntil = now.Add(promptFor)
	}
	for _, other := range led.holders {
		if other != h {
			other.moved[e.endpoint] = true
			other.tell(urgency)
		}
	}
}

// usableEndpoints returns the median of the members' numbers, and of two the higher. It returns 0 if no member has one.
func (led *ledger) usableEndpoints() int {
	var counts []int
	for _, h := range led.holders {
		if h.load != nil && h.load.Usable > 0 {
			counts = append(counts, h.load.Usable)
		}
	}
	if len(counts) == 0 {
		return 0
	}
	slices.Sort(counts)
	return counts[len(counts)/2]
}

// findCeiling returns the room at the usable endpoints, plus the requests that still hold permits at the others. It returns 0
// if the room is not known.
func (led *ledger) findCeiling(perEndpoint int) int {
	usable := led.usableEndpoints()
	ceiling := usable * perEndpoint
	if ceiling == 0 {
		return 0
	}
	for _, h := range led.holders {
		// A member that counts fewer endpoints may have its requests at one that is in the ceiling already.
		if h.load != nil && h.load.Usable >= usable {
			ceiling += h.load.Stranded
		}
	}
	return ceiling
}

// mayCrowd reports whether so many requests can fill one of several endpoints.
func (led *ledger) mayCrowd(requests int) bool {
	most := led.settings.PerEndpoint
	return most > 0 && most < led.settings.Limit && requests >= most
}

// takeElsewhere returns the other members' requests at the endpoints where they have changed.
func (h *holder) takeElsewhere() (changed []endpointRequests) {
	for endpoint := range h.moved {
		changed = append(changed, endpointRequests{endpoint, h.ledger.endpoints[endpoint] - h.endpoints[endpoint]})
	}
	clear(h.moved)
	return changed
}
