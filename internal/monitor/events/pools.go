package events

import (
	"weir/balancer"
	"weir/internal/telemetry/event"
)

var transitions = map[balancer.EventKind]struct{ eventType, cause string }{
	balancer.BreakerOpened:   {event.BreakerOpened, "requests"},
	balancer.BreakerClosed:   {event.BreakerClosed, "requests"},
	balancer.BecameUnhealthy: {event.EndpointOut, "probes"},
	balancer.BecameHealthy:   {event.EndpointBack, "probes"},
	balancer.Ejected:         {event.EndpointOut, "requests"},
	balancer.Returned:        {event.EndpointBack, "requests"},
	balancer.DrainBegan:      {event.EndpointOut, "drain"},
	balancer.DrainEnded:      {event.EndpointBack, "drain"},
}

// EndpointChanged emits the event for a balancer's transition, if there is one.
func (s *Stream) EndpointChanged(e balancer.Event) {
	if t, ok := transitions[e.Kind]; ok {
		s.Emit(event.Event{Type: t.eventType, Subject: e.Pool + "/" + e.Address},
			Data{"pool": e.Pool, "endpoint": e.Name, "address": e.Address, "cause": t.cause, "detail": e.Detail})
	}
}
