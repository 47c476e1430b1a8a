package lint

import "fmt"

// warnOfPreemption finds preemptible routes whose requests are never cancelled.
func (c linter) warnOfPreemption(warn func(path, format string, args ...any)) {
	byName := c.PoolIndexes()
	for i := range c.Routes {
		r := &c.Routes[i]
		if !r.Preemptible {
			continue
		}
		path := fmt.Sprintf("routes[%d].preemptible", i)
		if r.Hold == "request" {
			warn(path, "requests are never preempted, because `hold: request` frees their permits already: remove one of the two settings")
			continue
		}
		for _, index := range r.AnsweringPools(byName) {
			if p := &c.Pools[index]; p.Connections.OnDisconnect == "finish" {
				warn(path, "requests to the pool %s are never preempted, because `on_disconnect: finish` says that its servers "+
					"don't notice a cancellation: remove one of the two settings", p.Name)
				break
			}
		}
	}
}
