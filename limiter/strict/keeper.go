package strict

import (
	"cmp"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"
)

const (
	probeMin  = 100 * time.Millisecond // between two probes of a server that is down
	probeMax  = 500 * time.Millisecond
	refreshed = 10 * time.Second // between two looks at a cluster where all is well
	maxNodes  = 512              // of a cluster
)

// keep is the goroutine that finds the servers, probes them, and follows a cluster that changes.
func (s *Store) keep() {
	pause, last := time.Duration(0), time.Time{}
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-s.stop:
			return
		case <-s.kicks:
		case <-timer.C:
		}
		stale := s.stale.Swap(false)
		v := s.view.Load()
		if v == nil || v.cluster() && (stale || !s.Up() || time.Since(last) > refreshed) || stale {
			s.look()
			last = time.Now()
		}
		s.probe()
		s.retryPassword()
		if s.Up() && !s.stale.Load() {
			pause = 0
			timer.Reset(time.Second)
		} else {
			pause = min(max(probeMin, pause*3/2), probeMax)
			timer.Reset(pause)
		}
		select { // not more often than that, whoever kicks
		case <-s.stop:
			return
		case <-time.After(probeMin / 2):
		}
	}
}

// kick has the keeper look now.
func (s *Store) kick() {
	select {
	case s.kicks <- struct{}{}:
	default:
	}
}

// look asks the servers what they are, and makes the view of it. Without an answer the old one stays.
func (s *Store) look() {
	var addrs []string
	if v := s.view.Load(); v != nil && v.cluster() {
		for _, n := range v.nodes {
			if !n.down.Load() {
				addrs = append(addrs, n.addr)
			}
		}
	}
	addrs = append(addrs, s.config.Addresses...)
	var troubles []string
	var errs []error
	for _, addr := range addrs {
		if s.stopping() {
			return
		}
		err := s.lookAt(addr)
		if err == nil {
			s.trouble.Store(nil)
			return
		}
		err = s.withTLSHint(err)
		troubles = append(troubles, addr+": "+err.Error())
		errs = append(errs, err)
	}
	text := strings.Join(troubles, "; ")
	if s.view.Load() == nil {
		s.outages.warn(s.log, strings.Join(addrs, ","), errors.Join(errs...))
	}
	s.trouble.Store(&text)
}

func (s *Store) stopping() bool {
	select {
	case <-s.stop:
		return true
	default:
		return false
	}
}

// scout returns a patient client for finding out what a server is. The caller closes it.
func (s *Store) scout(addr string, login bool) *redis.Client {
	o := s.options(addr)
	o.ReadTimeout, o.WriteTimeout, o.PoolTimeout = s.patience(), s.patience(), s.patience()
	if !login {
		o.Username, o.Password = "", ""
		o.OnConnect = nil
	}
	return redis.NewClient(o)
}

// lookAt asks one server.
func (s *Store) lookAt(addr string) error {
	if s.config.Master != "" {
		return s.sentinels(addr, s.config.Master)
	}
	client := s.scout(addr, true)
	defer func() { _ = client.Close() }() // nothing is lost by it
	ctx, cancel := context.WithTimeout(context.Background(), s.patience())
	defer cancel()
	info, err := client.Info(ctx, "server").Result()
	mode := modeIn(info)
	if refusal(err) == noPermission { // INFO is in @dangerous, which many ACLs exclude; HELLO is always allowed
		hello := redis.NewMapStringInterfaceCmd(ctx, "hello", 2)
		if client.Process(ctx, hello) == nil {
			mode, _ = hello.Val()["mode"].(string)
			err = nil
		}
	}
	if err != nil {
		return err
	}
	switch mode {
	case "cluster":
		parts := redis.NewClusterSlotsCmd(ctx, "cluster", "slots") // CLUSTER SHARDS is of Redis 7
		if err := client.Process(ctx, parts); err != nil {
			return err
		}
		return s.clustered(addr, parts.Val())
	case "sentinel":
		masters, err := client.Do(ctx, "sentinel", "masters").Slice()
		if err != nil {
			return err
		}
		name, err := onlyMaster(masters)
		if err != nil {
			return err
		}
		return s.sentinels(addr, name)
	case "standalone", "":
		if len(s.config.Addresses) > 1 {
			return errors.New("multiple addresses are configured, but this server is neither a cluster node nor a sentinel: configure only one address")
		}
		s.single("standalone", addr, func() *redis.Client { return redis.NewClient(s.options(addr)) })
		return nil
	default:
		return fmt.Errorf("unknown server mode %q", mode)
	}
}

// modeIn reads the mode from INFO. Valkey 8 and later call it server_mode.
func modeIn(info string) string { return cmp.Or(field(info, "redis_mode"), field(info, "server_mode")) }

// field reads a line of INFO.
func field(info, name string) string {
	for line := range strings.Lines(info) {
		if v, ok := strings.CutPrefix(line, name+":"); ok {
			return strings.TrimSpace(v)
		}
	}
	return ""
}

// onlyMaster reads the name of the one master of SENTINEL MASTERS.
func onlyMaster(masters []any) (string, error) {
	var names []string
	for _, m := range masters {
		list, _ := m.([]any)
		for i := 0; i+1 < len(list); i += 2 {
			if list[i] == "name" {
				names = append(names, fmt.Sprint(list[i+1]))
			}
		}
		if fields, ok := m.(map[any]any); ok {
			names = append(names, fmt.Sprint(fields["name"]))
		}
	}
	if len(names) != 1 {
		return "", fmt.Errorf("the sentinel monitors %d masters %q: select one with redis.master", len(names), names)
	}
	return names[0], nil
}

// sentinels makes the view of a server that sentinels know. They get the servers' credentials only if the one at addr asks for a login.
func (s *Store) sentinels(addr, master string) error {
	var username, password string
	if s.config.Password != "" && !s.config.hasAlternatives() {
		client := s.scout(addr, false)
		defer func() { _ = client.Close() }() // nothing is lost by it
		ctx, cancel := context.WithTimeout(context.Background(), s.patience())
		defer cancel()
		if err := client.Do(ctx, "sentinel", "get-master-addr-by-name", master).Err(); refusal(err) != "" {
			username, password = s.config.Username, s.config.Password
		} else if judge(err) != fine {
			return err
		}
	}
	s.single("sentinel", "sentinel:"+master, func() *redis.Client {
		c := &s.config
		o := s.options("")
		if c.hasAlternatives() {
			o.OnConnect = s.loginUnlessOpenSentinel
		}
		return redis.NewFailoverClient(&redis.FailoverOptions{
			MasterName: master, SentinelAddrs: c.Addresses, SentinelUsername: username, SentinelPassword: password,
			Protocol: o.Protocol, Username: o.Username, Password: o.Password, OnConnect: o.OnConnect,
			MaxRetries: o.MaxRetries, DialerRetries: o.DialerRetries, DialTimeout: o.DialTimeout, ReadTimeout: o.ReadTimeout,
			WriteTimeout: o.WriteTimeout, PoolTimeout: o.PoolTimeout, ContextTimeoutEnabled: true, PoolSize: o.PoolSize,
			DisableIdentity: true, Dialer: o.Dialer, PipelinePoolSize: o.PipelinePoolSize,
		})
	})
	return nil
}

// single makes the view of one server.
func (s *Store) single(mode, addr string, client func() *redis.Client) {
	if v := s.view.Load(); v != nil && v.mode == mode && v.nodes[0].addr == addr {
		return
	}
	s.mu.Lock()
	n := s.nodes[addr]
	if n == nil {
		n = newNode(s, addr, client())
		s.nodes[addr] = n
	}
	s.mu.Unlock()
	s.show(&view{mode: mode, nodes: []*node{n}})
}

// clustered makes the view of a cluster, as the server at from sees it.
func (s *Store) clustered(from string, parts []redis.ClusterSlot) error {
	v := &view{mode: "cluster", owner: new([slots]*node)}
	seen := map[*node]bool{}
	for _, p := range parts {
		if len(p.Nodes) == 0 || p.Start < 0 || p.End >= slots {
			continue
		}
		n := s.nodeAt(withHost(p.Nodes[0].Addr, from), false)
		if n == nil {
			return errors.New("the Redis cluster has too many nodes")
		}
		if !seen[n] {
			seen[n] = true
			v.nodes = append(v.nodes, n)
		}
		for i := p.Start; i <= p.End; i++ {
			v.owner[i] = n
		}
	}
	if len(v.nodes) == 0 {
		return errors.New("CLUSTERDOWN no node of the cluster has any slots")
	}
	s.show(v)
	return nil
}

// show makes v the view, and ends the nodes that are not in it.
func (s *Store) show(v *view) {
	s.view.Store(v)
	s.mu.Lock()
	var gone []*node
	for addr, n := range s.nodes {
		if !slices.Contains(v.nodes, n) {
			gone = append(gone, n)
			delete(s.nodes, addr)
		}
	}
	s.mu.Unlock()
	for _, n := range gone {
		n.close()
	}
}

// nodeAt is the node of a cluster at that address; a new one is taken for up if a server says that it is the one to ask.
func (s *Store) nodeAt(addr string, up bool) *node {
	if _, _, err := net.SplitHostPort(addr); err != nil {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if n := s.nodes[addr]; n != nil {
		return n
	}
	if s.nodes == nil || len(s.nodes) >= maxNodes {
		return nil
	}
	n := newNode(s, addr, redis.NewClient(s.options(addr)))
	n.down.Store(!up)
	s.nodes[addr] = n
	return n
}

// moved is the node that somebody was sent to. For good means that the view is out of date.
func (s *Store) moved(addr string, forGood bool) *node {
	if forGood {
		s.stale.Store(true)
		s.kick()
	}
	if v := s.view.Load(); v == nil || !v.cluster() || s.stopping() {
		return nil
	}
	return s.nodeAt(addr, true)
}

//go:embed probe.lua
var probeScript string

// Expect names the policies in force, so that probes test the commands they need. Without any, probes test those of a token bucket.
func (s *Store) Expect(policies []*Policy) {
	var kinds []byte
	for _, p := range policies {
		if !slices.Contains(kinds, p.kind) {
			kinds = append(kinds, p.kind)
		}
		if p.estimates != nil && !slices.Contains(kinds, p.estimates.kind) {
			kinds = append(kinds, p.estimates.kind)
		}
	}
	if kinds == nil {
		kinds = []byte{'t'}
	}
	s.kinds.Store(new(string(kinds)))
	s.lasting.Store(slices.ContainsFunc(policies, (*Policy).lasts))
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
			if down {
				n.dropSilentConnections()
			}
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
				n.report(fine, nil)
				if !n.down.Load() && n.outages.ended(time.Now()) {
					s.log.Info("redis is available", "address", n.addr)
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

// dropSilentConnections tests all idle connections at once. After a silent failover, each would fail one probe or one batch.
func (n *node) dropSilentConnections() {
	ctx, cancel := context.WithTimeout(context.Background(), n.store.patience())
	defer cancel()
	var tests sync.WaitGroup
	if idle := n.client.PoolStats().IdleConns; idle > 1 {
		for range idle {
			tests.Go(func() { _ = n.client.ScriptLoad(ctx, probeScript).Err() }) // The client closes a connection that fails.
		}
	}
	tests.Wait()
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
	if s.lasting.Load() {
		defer n.checkMarker(ctx, key+":m") // last, so that it takes no time from the probe
	}
	if down { // it may have restarted; spare the first requests a round trip
		return n.client.ScriptLoad(ctx, script).Err()
	}
	return nil
}
