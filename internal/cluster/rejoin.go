package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"weir/internal/base/backoff"
	"weir/internal/base/mono"
)

const (
	joinsAtOnce   = 8
	lookupTimeout = 2 * time.Second
	maxBackoff    = 30 * time.Second
	strandedAfter = 5 * time.Minute  // Until then, the other gateways may still be starting.
	maxContested  = 4 * time.Second  // the same while our name is contested
	contestFor    = 30 * time.Second // after the last sign of it: some nodes learn later than others that its old bearer is dead
)

// contest notes that nodes know another one of our name: it is a second one, or our own former self with another address.
func (c *Cluster) contest() { c.contested.Store(int64(mono.Now().Add(contestFor))) }

// holdOff is how long an address is left alone that was reached but did not become a member: it refused us, or it is
// another address of a member. An address that is not reached at all is tried at every turn.
type holdOff struct {
	delays backoff.Backoff
	next   mono.Time
	failed bool // whether the last join failed
}

// rejoiner tries the seeds that are no members, and the members that died: memberlist gives up the nodes on the other side of a
// split for ever. Only its own goroutine uses it.
type rejoiner struct {
	c      *Cluster
	off    map[netip.AddrPort]holdOff
	deaths uint64

	unresolved string // a name in the join list that the last turn could not resolve
}

// run joins at once, closes first when that is done, and then goes on till ctx is.
func (r *rejoiner) run(ctx context.Context, first chan<- struct{}) {
	r.turn(ctx)
	close(first)
	for {
		every := r.c.config().RejoinEvery
		if !backoff.SleepOrWake(ctx, backoff.Between(every-every/10, every+every/10), r.c.rejoinNow) {
			return
		}
		r.turn(ctx)
	}
}

func (r *rejoiner) turn(ctx context.Context) {
	defer r.c.strangers.beginTurn()()
	now := mono.Now()
	r.c.table.prune(now)
	if n := r.c.deaths.Load(); n != r.deaths { // the cluster may be split: what was let be is needed again
		r.deaths = n
		clear(r.off)
	}
	contested := mono.Time(r.c.contested.Load()) > now
	missing := r.missing(ctx, contested)
	for a := range r.off {
		if !slices.Contains(missing, a) {
			delete(r.off, a)
		}
	}
	due := slices.DeleteFunc(slices.Clone(missing), func(a netip.AddrPort) bool { return r.off[a].next > now })
	results := make([]joinResult, len(due))
	seats := make(chan struct{}, joinsAtOnce)
	var wg sync.WaitGroup
	for i, a := range due {
		if ctx.Err() != nil {
			break
		}
		seats <- struct{}{}
		wg.Go(func() {
			results[i] = r.join(a)
			<-seats
		})
	}
	wg.Wait()
	for i, a := range due {
		r.letBe(a, results[i], contested)
	}
	r.c.joinFailure.Store(new(r.failure(missing)))
}

// letBe sets how long an address that was tried is left alone.
func (r *rejoiner) letBe(a netip.AddrPort, result joinResult, contested bool) {
	if !result.reached {
		delete(r.off, a)
		return
	}
	h := r.off[a]
	h.failed = result.failed
	h.delays.Min = r.c.config().RejoinEvery
	h.delays.Max = maxBackoff
	if contested {
		h.delays.Max = maxContested
	}
	h.next = mono.Now().Add(h.delays.Next())
	r.off[a] = h
}

// joinResult says whether an address accepted a connection, and whether the join failed.
type joinResult struct{ reached, failed bool }

func (r *rejoiner) join(a netip.AddrPort) joinResult {
	c := r.c
	end := c.transport.watch(a)
	c.count.rejoins.Add(1)
	_, err := c.list.Join([]string{a.String()})
	attempt := end()
	if err == nil || c.closing() {
		return joinResult{reached: !attempt.unreachable}
	}
	c.count.rejoinErrors.Add(1)
	c.logFailedJoin(a, attempt.answered.Load(), err)
	if attempt.answered.Load() {
		c.strangers.note(a, "")
	} else {
		c.strangers.forget(a)
	}
	return joinResult{reached: !attempt.unreachable, failed: true}
}

// logFailedJoin says only once that the first gateway of a fleet is waiting for the others.
func (c *Cluster) logFailedJoin(a netip.AddrPort, answered bool, err error) {
	_, isAlone := c.aloneFor()
	level := slog.LevelWarn
	switch {
	case answered || c.isStranded():
	case isAlone:
		c.waiting.Do(func() { c.log.say(slog.LevelInfo, "waiting for the other gateways, and serving requests meanwhile") })
		level = slog.LevelDebug
	default:
		level = slog.LevelInfo // That gateway is starting, or has left.
	}
	c.log.once(level.String()+" join "+a.String(), level, "cannot join a gateway", "address", a, "error", err)
}

// failure describes the first address that could not be joined or name that could not be resolved, or returns "".
func (r *rejoiner) failure(missing []netip.AddrPort) string {
	for _, a := range missing {
		switch h, isReached := r.off[a]; {
		case !isReached:
			return fmt.Sprintf("nothing answers at %s; start the other gateways, and check their cluster.bind and that its TCP port is open", a)
		case h.failed:
			return fmt.Sprintf("%s accepts connections, but the join fails; check that it is a gateway's cluster.bind, with the same cluster.key", a)
		}
	}
	if r.unresolved != "" {
		return fmt.Sprintf("the name %s does not resolve; check cluster.join", r.unresolved)
	}
	return ""
}

// missing returns the addresses of the seeds and of dead members without those of members, but for the ones that came back. When
// our name is contested, the members are asked too: nothing else would tell them of us once their node of that name is dead.
func (r *rejoiner) missing(ctx context.Context, contested bool) []netip.AddrPort {
	alive, dead := r.c.table.addresses()
	known := map[netip.AddrPort]bool{r.c.transport.advertise: true, r.c.transport.bound: true}
	if !contested {
		for _, a := range alive {
			known[a] = true
		}
	}
	var all []netip.AddrPort
	add := func(a netip.AddrPort) {
		if !known[a] {
			known[a] = true
			all = append(all, a)
		}
	}
	for _, a := range append(r.seeds(ctx), dead...) {
		add(a)
	}
	for _, a := range r.c.table.planned() {
		if !slices.Contains(all, a) {
			all = append(all, a)
		}
	}
	if contested && len(alive) > 0 {
		add(alive[rand.IntN(len(alive))])
	}
	return all
}

// seeds resolves the join list, all names at once.
func (r *rejoiner) seeds(ctx context.Context) []netip.AddrPort {
	list := r.c.config().Join
	found := make([][]netip.AddrPort, len(list))
	unresolved := make([]string, len(list))
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	var wg sync.WaitGroup
	for i, s := range list {
		host, port, err := splitSeed(s, r.c.transport.bound.Port())
		if err != nil {
			continue // Check has seen it
		}
		if ip, err := netip.ParseAddr(host); err == nil {
			found[i] = []netip.AddrPort{netip.AddrPortFrom(ip.Unmap(), port)}
			continue
		}
		wg.Go(func() {
			ips, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
			if err != nil && !errors.Is(err, context.Canceled) {
				unresolved[i] = host
				level := slog.LevelInfo // The name of a gateway that has left may be gone too.
				if _, isAlone := r.c.aloneFor(); isAlone {
					level = slog.LevelWarn
				}
				r.c.log.once("lookup "+host, level, "cannot resolve a name in the join list", "name", host, "error", err)
			}
			for _, ip := range ips {
				found[i] = append(found[i], netip.AddrPortFrom(ip.Unmap(), port))
			}
		})
	}
	wg.Wait()
	r.unresolved = cmp.Or(unresolved...)
	return slices.Concat(found...)
}
