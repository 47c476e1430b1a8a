package fleet

import (
	"cmp"
	"net/netip"
	"slices"
	"sync"
	"time"

	"weir/internal/base/mono"
	"weir/internal/cluster"
)

const (
	// relinkTakes is how long a member may lack a stream because it is starting or stopping.
	relinkTakes = 5 * time.Second
	// expectCountsFor is how long a gateway that finds nobody expects the counts of others.
	expectCountsFor = time.Hour
)

// Unshared says why shared limits may not be exact.
type Unshared struct {
	Silent []string // members that don't answer calls about counts
	Twins  []string // names that two gateways have
	Alone  bool     // this gateway started without the counts of the others that it was told to join, less than expectCountsFor ago

	Links       []Link        // links that don't work, including those to the Silent members
	JoinProblem string        // why this gateway reaches none of the others that it was told to join, or ""
	AloneFor    time.Duration // how long that has lasted

	LateDecisions uint64 // decisions so far for which another gateway has responded too late
}

// Link describes what is wrong between this gateway and another member.
type Link struct {
	Peer                string
	Address, OwnAddress netip.AddrPort

	NoStream bool // whether the TCP stream for rates and concurrency limits is missing
	Inbound  bool // whether only the peer's connections to this gateway fail
	Heard    bool // whether the peer's UDP packets have kept arriving since TCP failed
	NoUDP    bool // whether they have been missing for several probes
	Slow     bool
}

// Unshared returns what keeps this gateway from sharing limits. Call it about once a second, so that it knows how long that lasts.
func (f *Fleet) Unshared() (u Unshared) {
	if f == nil || f.joined.Load() == nil {
		return u
	}
	node := f.joined.Load()
	status := f.policies.Counts.Status()
	u.Silent = status.Silent
	u.Twins = status.Twins
	u.LateDecisions = f.policies.Owners.Stats().TimedOut + status.Late
	u.Alone = status.Unsure && len(f.others()) == 0 && node.Stats().RejoinErrors > 0 && mono.Now().Sub(0) < expectCountsFor
	u.JoinProblem, u.AloneFor = node.JoinProblem()
	seen := linkStates{unlinked: f.policies.Owners.Unlinked(), silent: u.Silent, slow: f.slow()}
	u.Links = f.outages.judge(node.Members(), seen, mono.Now())
	return u
}

// linkStates name the members that have no stream, that answer no calls, and that are slow.
type linkStates struct{ unlinked, silent, slow []string }

// outages remembers since when TCP to each member has failed.
type outages struct {
	mu    sync.Mutex
	since map[string]mono.Time
}

// judge returns the links that don't work. The first member is this gateway.
func (o *outages) judge(members []cluster.Member, seen linkStates, now mono.Time) (broken []Link) {
	o.mu.Lock()
	defer o.mu.Unlock()
	before := o.since
	o.since = map[string]mono.Time{}
	self := members[0]
	for _, m := range members[1:] {
		if m.State > cluster.Suspect {
			continue
		}
		isUnlinked := slices.Contains(seen.unlinked, m.Name)
		isSilent := slices.Contains(seen.silent, m.Name)
		l := Link{Peer: m.Name, Address: m.Address, OwnAddress: self.Address, Slow: slices.Contains(seen.slow, m.Name)}
		if isUnlinked || isSilent {
			o.since[m.Name] = cmp.Or(before[m.Name], now)
			lasted := now.Sub(o.since[m.Name])
			l.NoStream = isUnlinked && lasted >= relinkTakes
			l.Heard = m.Silent < lasted && m.State == cluster.Alive
			l.Inbound = m.Name > self.Name && !isSilent // The gateway with the later name opens the stream.
		}
		l.NoUDP = m.State == cluster.Suspect && isUnlinked == l.NoStream // A stream that has just failed may mean a crash.
		if l.NoStream || l.NoUDP || isSilent {
			broken = append(broken, l)
		}
	}
	return broken
}
