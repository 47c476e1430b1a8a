package strict

import (
	"context"
	_ "embed"
	"slices"
	"strconv"
	"sync"
	"time"
)

//go:embed probe.lua
var probeScript string

// Expect names the policies in force, so that probes test the commands they need. Without any, probes test those of a token bucket.
func (s *Store) Expect(policies []*Policy) {
	var kinds []byte
	for _, p := range policies {
		if !slices.Contains(kinds, p.kind) {
			kinds = append(kinds, p.kind)
		}
	}
	if kinds == nil {
		kinds = []byte{'t'}
	}
	s.kinds.Store(new(string(kinds)))
}

// probe tests all servers at once and moves their breakers. Busy servers are tested too: requests that are over their limit
// write nothing, so they succeed on a server that refuses writes.
func (s *Store) probe() {
	v := s.view.Load()
	if v == nil {
		return
	}
	var wg sync.WaitGroup
	for _, n := range v.nodes {
		wg.Go(func() {
			down := n.down.Load()
			err := n.probe(v, down)
			_, _, elsewhere := redirect(err, n.addr)
			switch {
			case err == nil:
				if n.denied.Swap(false) {
					n.trouble.Store(nil)
				}
				if down { // otherwise a call may have opened the breaker since the probe was answered
					n.trouble.Store(nil)
					n.down.Store(false)
				}
				n.fails.Store(0)
				if !n.down.Load() && n.outages.ended(time.Now()) {
					s.log.Info("redis answers", "address", n.addr)
				}
			case refusal(err) == commandDenied:
				n.trouble.Store(new(err.Error()))
				n.denied.Store(true)
				if down {
					n.down.Store(false)
				}
				n.outages.warn(s.log, n.addr, err)
			case elsewhere:
				s.stale.Store(true)
			case down:
				n.trouble.Store(new(err.Error()))
				n.outages.warn(s.log, n.addr, err)
			default:
				n.report(judge(err), err)
			}
		})
	}
	wg.Wait()
}

// probe writes and deletes scratch keys, and reads the server's clock and eviction policy.
func (n *node) probe(v *view, down bool) error {
	s := n.store
	ctx, cancel := context.WithTimeout(context.Background(), s.patience())
	defer cancel()
	sha, err := n.client.ScriptLoad(ctx, probeScript).Result()
	if err != nil {
		return err
	}
	if down || !n.noInfo.Load() {
		info, err := n.client.Info(ctx, "memory").Result()
		n.noInfo.Store(refusal(err) == noPermission)
		if policy := field(info, "maxmemory_policy"); policy != "" {
			if old := n.eviction.Swap(&policy); policy != "noeviction" && (old == nil || *old != policy) {
				s.log.Warn("redis may evict keys, which resets their limits: set maxmemory-policy noeviction", "address", n.addr, "policy", policy)
			}
		}
	}
	key := s.config.Prefix + ":{probe}"
	for i := 0; v.cluster() && v.owner[slotOf(key)] != n && i < 8*slots; i++ {
		key = s.config.Prefix + ":{probe" + strconv.Itoa(i) + "}"
	}
	now, err := n.client.EvalSha(ctx, sha, []string{key + ":t", key + ":s", key + ":c"}, *s.kinds.Load()).Int64()
	if err != nil {
		return err
	}
	n.offset.Store(now - time.Now().UnixMicro())
	if down { // it may have restarted; spare the first requests a round trip
		return n.client.ScriptLoad(ctx, script).Err()
	}
	return nil
}
