package tunnel

import (
	"cmp"

	"weir/gateway/request"
	"weir/internal/net/conn"
)

// Relocate gives the open tunnels and streams their places in a new configuration. listeners maps former names to new ones. route
// gets a copy of a request with the name of its former route, and returns the new name. Like a [Judge], it must not wait.
func (r *Registry) Relocate(rules *request.Rules, listeners map[string]string, route func(*request.Request, string) string) {
	feedOf, callOf := r.feedsByEndpoint(), r.callsByPermit()
	again := request.Blank(rules, "GET", 0)
	relocate := func(p *Permit) {
		p.mu.Lock()
		defer p.mu.Unlock()
		if !p.active {
			return
		}
		p.listener = cmp.Or(listeners[p.listener], p.listener)
		p.restore(again, rules)
		again.Listener = p.listener
		p.save(again)

		kind, m := tunnels, p.tunnel
		if c := callOf[p]; c != nil {
			kind, m = calls, c
		} else if m == nil {
			kind, m = feeds, feedOf[p.endpoint]
		}
		if was, isOpen := r.placeOf(kind, m); isOpen {
			r.move(kind, m, Place{Listener: p.listener, Route: route(again, was.Route), Server: was.Server})
		}
	}
	for _, p := range r.heldPermits() {
		relocate(p)
	}
}

func (r *Registry) feedsByEndpoint() map[*conn.Conn]member {
	r.mu.Lock()
	defer r.mu.Unlock()
	all := make(map[*conn.Conn]member, len(r.open[feeds]))
	for m := range r.open[feeds] {
		all[m.(*Feed).endpoint] = m
	}
	return all
}

func (r *Registry) callsByPermit() map[*Permit]member {
	all := map[*Permit]member{}
	for _, m := range r.membersAt(calls, everywhere) {
		all[m.(*Call).permit] = m
	}
	return all
}

func (r *Registry) placeOf(kind int, m member) (p Place, isOpen bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	p, isOpen = r.open[kind][m]
	return p, isOpen
}

// move changes the place of m, unless m has ended.
func (r *Registry) move(kind int, m member, to Place) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, isOpen := r.open[kind][m]; isOpen {
		r.open[kind][m] = to
	}
}
