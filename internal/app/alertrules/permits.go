package alertrules

import (
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"strings"
	"time"

	"weir/gateway/pool"
	"weir/internal/base/mono"
	"weir/internal/monitor/alerts"
	"weir/internal/telemetry/finding"
)

// usedQueues returns the queues that may have changed since the last evaluation, and forgets the pools that are gone.
func (r *Rules) usedQueues(pools *pool.Set) []pool.QueueView {
	if pools != r.lastPools {
		maps.DeleteFunc(r.queued, func(name string, _ uint64) bool { return pools.Get(name) == nil })
		r.lastPools = pools
	}
	since := r.lastAt
	r.lastAt = mono.Now()
	return pools.QueuesUsedSince(since)
}

// fullPools reports the pools that have had no free permit since the last evaluation.
func (r *Rules) fullPools(queues []pool.QueueView, after time.Duration) {
	queued := map[string]uint64{}
	for _, q := range queues {
		queued[q.Pool] = 0
		for _, byPriority := range q.Refused {
			for _, n := range byPriority {
				queued[q.Pool] += n
			}
		}
		labels := alerts.Labels{"pool": q.Pool}

		// A request also waits when its gateway has to fetch a free permit, so with shared permits a wait proves nothing.
		if f := q.Fleet; f != nil {
			if f.Limit > 0 && (f.InFlight+f.Waiting >= f.Limit || queued[q.Pool] > r.queued[q.Pool]) {
				r.add(finding.PoolFull, after, labels,
					"pool %s is full: the fleet's concurrency limit is %d, with %d waiting", q.Pool, f.Limit, f.Waiting)
			}
			continue
		}
		queued[q.Pool] += q.Waited
		if q.Limit > 0 && (q.InFlight >= q.Limit || queued[q.Pool] > r.queued[q.Pool]) {
			r.add(finding.PoolFull, after, labels,
				"pool %s is full: its concurrency limit is %d, with %d waiting", q.Pool, q.Limit, q.Waiting)
		}
	}
	if r.queued == nil {
		r.queued = map[string]uint64{}
	}
	maps.Copy(r.queued, queued)
}

// unsharedPermits adds one condition for each reason why permits are not shared, however many pools it affects.
// Each reason must last by itself, so the short ones of a rolling update don't add up to an alert.
func (r *Rules) unsharedPermits(queues []pool.QueueView, after time.Duration) {
	affected := map[string][]string{}
	culprits := map[string]string{}
	for _, q := range queues {
		if q.Fleet == nil {
			continue
		}
		for i, problem := range q.Fleet.Problems {
			affected[problem] = append(affected[problem], q.Pool)
			if i < len(q.Fleet.Culprits) {
				culprits[problem] = q.Fleet.Culprits[i]
			}
		}
	}
	for _, problem := range slices.Sorted(maps.Keys(affected)) {
		labels := alerts.Labels{"cause": fmt.Sprintf("%08x", crc32.ChecksumIEEE([]byte(problem)))}
		c := r.add(finding.PermitsUnshared, after, labels,
			"%s. This affects %s", strings.TrimSuffix(problem, "."), namePools(affected[problem]))
		c.Related = map[string][]string{"peer": {culprits[problem]}}
	}
}

// namePools names the first few of some pools.
func namePools(names []string) string {
	const most = 3
	last := len(names) - 1
	switch {
	case last == 0:
		return "the pool " + names[0]
	case last < most:
		return fmt.Sprintf("the pools %s and %s", strings.Join(names[:last], ", "), names[last])
	}
	return fmt.Sprintf("the pools %s and %d more", strings.Join(names[:most], ", "), len(names)-most)
}
