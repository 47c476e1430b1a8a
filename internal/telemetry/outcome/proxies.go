package outcome

import "net/netip"

// ProxyAdvice says what to do about an address of [Judge.Proxies].
const ProxyAdvice = "If it is your load balancer, add it to trusted_proxies. Add only a proxy of your own, because any client can forge X-Forwarded-For"

// findProxies returns the limited addresses that forward for many clients, if together they send most of a listener's requests.
func findProxies(listener window) (found []netip.Addr) {
	var proxies map[netip.Addr]*proxyTally
	var all, forwarded int
	for t := range listener.tallies {
		all += t.admitted.requests + t.refused.requests
		for address, p := range t.proxies {
			sum := entry(&proxies, address)
			sum.forwarded.merge(p.forwarded)
			sum.isLimited = sum.isLimited || p.isLimited
		}
	}
	for address, p := range proxies {
		if p.isLimited && p.forwarded.count() >= many {
			found = append(found, address)
			forwarded += p.forwarded.requests
		}
	}
	if 2*forwarded <= all {
		return nil
	}
	return found
}

// Proxies returns the limited addresses that have looked like an untrusted load balancer in the last minute.
func (j *Judge) Proxies() []netip.Addr { return j.latest.Load().proxies }
