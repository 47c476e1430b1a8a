package pool

import (
	"slices"

	"weir/tls"
)

// maxEvictedStreams is how many waiting requests one freed connection is worth. A connection with more stays.
const maxEvictedStreams = 8

// Evict takes n eligible client connections from the queue that holds the most of them, and returns its pool. It passes
// them to drain before it refuses their requests. If no queue holds n, the queues are not the cause, and it returns nil.
func (s *Set) Evict(n int, isEligible func(*tls.Conn) bool, drain func(isEvicted func(*tls.Conn) bool)) *Pool {
	var longest *Pool
	var victims []*tls.Conn
	for _, p := range s.pools {
		if conns := evictable(p.gate.Origins(), isEligible); len(conns) > len(victims) {
			longest, victims = p, conns
		}
	}
	if longest == nil || len(victims) < n {
		return nil
	}
	evicted := map[any]bool{}
	for _, c := range victims[:n] {
		evicted[c] = true
	}
	drain(func(c *tls.Conn) bool { return evicted[c] })
	longest.gate.Evict(evicted)
	return longest
}

// evictable returns the connections that may be evicted, each in the place of its most important request.
func evictable(origins []any, isEligible func(*tls.Conn) bool) (conns []*tls.Conn) {
	streams := map[*tls.Conn]int{}
	for _, origin := range slices.Backward(origins) {
		c, _ := origin.(*tls.Conn)
		if c == nil || !isEligible(c) {
			continue
		}
		if streams[c] == 0 {
			conns = append(conns, c)
		}
		streams[c]++
	}
	slices.Reverse(conns)
	return slices.DeleteFunc(conns, func(c *tls.Conn) bool { return streams[c] > maxEvictedStreams })
}

// Busiest returns the pool with the most requests and tunnels in progress, and their number. It is nil if all are idle.
func (s *Set) Busiest() (busiest *Pool, requests int) {
	for _, p := range s.pools {
		if n := p.gate.Stats().InFlight + int(p.tunnels.Load()+p.readers.Load()); n > requests {
			busiest, requests = p, n
		}
	}
	return busiest, requests
}
