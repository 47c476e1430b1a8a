package robustness

import (
	"fmt"
	"strings"
	"time"
)

// longestTurn is the longest that the planned traffic waits at the policy. It is well below the shortest deadline.
const longestTurn = 400 * time.Millisecond

// protectionSettings are the values of a trial's protections.
type protectionSettings struct {
	hasPermits     bool   // whether connections.max is the number of workers
	queue          string // backpressure.queue, or empty
	policy         string
	breaker        string
	breakerTimeout time.Duration // max_timeout
}

func (tr *trial) drawSettings() {
	s := &tr.settings
	by := oneOf(tr, "ip", "tenant")
	order := oneOf(tr, "arrival", "fair")
	// These protections act on a pool's queue, so they need a limit on its concurrency.
	needsQueue := tr.has(shedding) || tr.has(serviceCalls)
	s.hasPermits = tr.has(fairQueue) || (needsQueue && !tr.has(gradient))
	hasFairPolicy := tr.has(policyQueue) && order == "fair"
	if tr.has(fairQueue) || tr.has(gradient) || hasFairPolicy {
		s.queue = fmt.Sprintf("{by: %s, share: %s}", by, oneOf(tr, "requests", "time"))
	}
	if tr.has(policyQueue) {
		s.policy = tr.drawPolicy(by, order)
	}
	if tr.has(breaker) {
		open := oneOf(tr, 2*time.Second, 4*time.Second)
		s.breakerTimeout = 2 * open
		s.breaker = fmt.Sprintf("{failure_threshold: %d, timeout: %v, max_timeout: %v}", oneOf(tr, 3, 5, 10), open, s.breakerTimeout)
	}
}

// drawPolicy returns a policy for all clients together or for each one. Its limit lies above their traffic.
func (tr *trial) drawPolicy(by, order string) string {
	isShared := tr.random.IntN(2) == 0
	algorithm := oneOf(tr, "leaky_bucket", "leaky_bucket", "token_bucket")
	maxWait := oneOf(tr, 1, 2, 5)
	limit := 1
	for tr.longestWait(limit, isShared) > longestTurn {
		limit++
	}
	limit += (limit + 4) / 5
	burst := limit
	if algorithm == "leaky_bucket" {
		burst *= maxWait
	}
	var routes []string
	for _, p := range tr.pages {
		routes = append(routes, p.name)
	}
	dimension := by
	if isShared {
		dimension = ""
	}
	return fmt.Sprintf("{name: pace, routes: [%s], dimensions: [%s],\n"+
		"  algorithm: %s, limit: %d, window: 1s, burst: %d, action: queue, max_wait: %ds, order: %s}",
		strings.Join(routes, ", "), dimension, algorithm, limit, burst, maxWait, order)
}

// longestWait returns how long a request waits at most if a policy spaces the traffic evenly, at limit requests a second.
// With a limit for each client, the nuisance may exceed its own.
func (tr *trial) longestWait(limit int, isShared bool) (longest time.Duration) {
	nextTurn := map[int]time.Duration{}
	for _, r := range tr.requests {
		key := r.client
		if isShared {
			key = 0
		} else if r.isGuilty {
			continue
		}
		turn := max(r.at, nextTurn[key])
		nextTurn[key] = turn + time.Second/time.Duration(limit)
		longest = max(longest, turn-r.at)
	}
	return longest
}

// config returns the file of one of the trial's gateways.
func (tr *trial) config(a *arm) string {
	var s protectionSettings
	if a.isProtected {
		s = tr.settings
	}
	var b strings.Builder
	fmt.Fprintf(&b, `node: {data_dir: data}
admin: {address: %q}
telemetry: {access_log: {output: "off"}}
listeners: [{name: web, address: %q}, {name: inner, address: %q}]
dimensions: [{name: tenant, from: "header:x-tenant"}]
pools:
`, a.gateway.admin, a.gateway.web, a.inner)
	for _, server := range []*sleepingServer{a.shop, a.stock} {
		fmt.Fprintf(&b, "  - {name: %s, endpoints: [{address: %q}]", server.pool, server.Listener.Addr())
		if s.hasPermits {
			fmt.Fprintf(&b, ", connections: {max: %d}", cap(server.workers))
		}
		if s.breaker != "" {
			fmt.Fprintf(&b, ", breaker: %s", s.breaker)
		}
		b.WriteString("}\n")
	}
	b.WriteString("routes:\n  - {name: stock, match: {listeners: [inner]}, pool: stock}\n")
	for _, p := range tr.pages {
		fmt.Fprintf(&b, "  - {name: %s, match: {path: /%[1]s}, pool: shop, priority: %s", p.name, p.priority)
		if p.timeout > 0 {
			fmt.Fprintf(&b, ", timeout: %v", p.timeout)
		}
		b.WriteString("}\n")
	}
	if a.isProtected {
		b.WriteString(tr.protectionSections())
	}
	return b.String()
}

func (tr *trial) protectionSections() string {
	var b strings.Builder
	if tr.has(serviceCalls) {
		b.WriteString("service_calls: {listeners: [inner]}\n")
	}
	if tr.settings.policy != "" {
		fmt.Fprintf(&b, "policies: [%s]\n", tr.settings.policy)
	}
	var keys []string
	if tr.settings.queue != "" {
		keys = append(keys, "queue: "+tr.settings.queue)
	}
	if tr.has(shedding) {
		keys = append(keys, "load_shedding: {}")
	}
	if tr.has(gradient) {
		keys = append(keys, "concurrency: {algorithm: gradient}")
	}
	if len(keys) > 0 {
		fmt.Fprintf(&b, "backpressure: {%s}\n", strings.Join(keys, ", "))
	}
	return b.String()
}
