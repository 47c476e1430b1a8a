package overview

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"weir/balancer"
	"weir/gateway/pool"
	"weir/internal/base/printable"
)

// This file adds up each endpoint's figures over the fleet. The result is the same at every gateway.

const (
	failingShare = 0.05 // share of errors from which an endpoint fails at a gateway
	failingRatio = 4    // how many times higher than elsewhere that share must be to count as a disagreement
	enoughErrors = 5    // errors that are seen at one gateway and absent at another, so that chance is no explanation
	namesShown   = 3    // gateways named in one clause

	verdictAbsent = "absent"
)

// verdictsByWeight lists the verdicts from the best to the worst. The fleet's verdict is the worst of its gateways'.
var verdictsByWeight = []string{
	pool.VerdictRemoved, "healthy", "draining", "resting", balancer.VerdictRecovering, "ejected", "unhealthy", balancer.VerdictDown,
}

var breakersByWeight = []string{"closed", "half_open", "open"}

// serverReport is what a gateway tells its peers about its endpoints.
type serverReport struct{ Servers []reportedServer }

type reportedServer struct {
	pool.EndpointFigures
	Attempts, Errors uint64 // in the last minute

	gateway string // set by the receiver
}

func (s *reportedServer) errorShare() float64 {
	return min(1, float64(s.Errors)/float64(max(1, s.Attempts)))
}

func (b *Board) ownServers() serverReport {
	if b.from.Servers == nil {
		return serverReport{}
	}
	servers := b.from.Servers()
	report := serverReport{Servers: make([]reportedServer, len(servers))}
	b.mu.Lock()
	defer b.mu.Unlock()
	for i, s := range servers {
		if requests, failures, ok := b.endpoints.over(minute, s.Pool, s.Address); ok {
			s.Rate1m = &pool.Rates{Requests: requests, Failures: failures}
		}
		rise, _ := b.endpoints.rise(minute, [2]string{s.Pool, s.Address})
		report.Servers[i] = reportedServer{EndpointFigures: s, Attempts: rise[0], Errors: rise[1]}
	}
	return report
}

// fleetServers is the endpoints of all gateways that answered.
type fleetServers struct {
	gateways []string // sorted
	missing  []pool.MissingGateway
	byKey    map[[2]string][]reportedServer // by pool and address, in the order of gateways
}

func (b *Board) fleetServers() fleetServers {
	others := b.servers.gather()
	others.current[b.from.Node] = new(b.ownServers())
	f := newFleetServers(others.current)
	for _, name := range others.unreachable {
		f.missing = append(f.missing, pool.MissingGateway{Gateway: name, Reason: b.from.Fleet.WhyMissing(name, b.servers.errorOf(name))})
	}
	return f
}

func newFleetServers(reports map[string]*serverReport) fleetServers {
	f := fleetServers{gateways: slices.Sorted(maps.Keys(reports)), byKey: map[[2]string][]reportedServer{}}
	for _, gateway := range f.gateways {
		for _, s := range reports[gateway].Servers {
			s.gateway = gateway
			key := [2]string{s.Pool, s.Address}
			f.byKey[key] = append(f.byKey[key], s)
		}
	}
	return f
}

// addTo gives the endpoints their fleet's figures. With all, it first adds the pools and endpoints that this gateway lacks.
func (f *fleetServers) addTo(pools []pool.View, all bool) []pool.View {
	if all {
		pools = f.withAbsent(pools)
	}
	for i := range pools {
		p := &pools[i]
		p.Gateways = len(f.gateways)
		p.Missing = f.missing
		for j, e := range p.Endpoints {
			if seen := f.byKey[[2]string{p.Name, e.Address}]; len(seen) > 0 {
				p.Endpoints[j].Fleet = f.merge(seen)
			}
		}
	}
	return pools
}

func (f *fleetServers) withAbsent(pools []pool.View) []pool.View {
	absent := maps.Clone(f.byKey)
	index := map[string]int{}
	for i, p := range pools {
		index[p.Name] = i
		for _, e := range p.Endpoints {
			delete(absent, [2]string{p.Name, e.Address})
		}
	}
	for _, key := range slices.SortedFunc(maps.Keys(absent), func(a, b [2]string) int { return slices.Compare(a[:], b[:]) }) {
		s := absent[key][0]
		if _, isListed := index[s.Pool]; !isListed {
			index[s.Pool] = len(pools)
			pools = append(pools, pool.View{Name: s.Pool, Absent: true})
		}
		p := &pools[index[s.Pool]]
		p.Endpoints = append(p.Endpoints, pool.EndpointView{Name: s.Name, Address: s.Address, State: verdictAbsent, Verdict: verdictAbsent})
	}
	return pools
}

// merge adds up one endpoint's figures. The latency is weighted by each gateway's attempts.
func (f *fleetServers) merge(seen []reportedServer) *pool.FleetFigures {
	worst := slices.MaxFunc(seen, func(a, b reportedServer) int {
		return slices.Index(verdictsByWeight, a.Verdict) - slices.Index(verdictsByWeight, b.Verdict)
	})
	sum := &pool.FleetFigures{Verdict: worst.Verdict, Reason: worst.Reason, Breaker: worst.Breaker}
	var latency, weights float64
	for _, s := range seen {
		sum.InFlight += s.InFlight
		sum.Streams += s.Streams
		if slices.Index(breakersByWeight, s.Breaker) > slices.Index(breakersByWeight, sum.Breaker) {
			sum.Breaker = s.Breaker
		}
		if s.Rate1m != nil {
			sum.Rate1m = cmp.Or(sum.Rate1m, new(pool.Rates))
			sum.Rate1m.Requests = round(sum.Rate1m.Requests + s.Rate1m.Requests)
			sum.Rate1m.Failures = round(sum.Rate1m.Failures + s.Rate1m.Failures)
		}
		if s.EWMAms > 0 {
			weight := float64(max(1, s.Attempts))
			latency += weight * s.EWMAms
			weights += weight
		}
	}
	sum.EWMAms = round(latency / max(1, weights))
	sum.Disagreement = cmp.Or(f.differentVerdicts(seen), differentErrors(seen))
	if sum.Disagreement != "" {
		for _, s := range seen {
			sum.Gateways = append(sum.Gateways, pool.GatewayFigures{Gateway: s.gateway, Figures: s.Figures})
		}
	}
	return sum
}

// differentVerdicts says which gateways have which verdict, the worst first. It returns "" if they all have the same.
func (f *fleetServers) differentVerdicts(seen []reportedServer) string {
	differs := func(s reportedServer) bool { return s.Verdict != seen[0].Verdict }
	// The last streams of a removed endpoint end at different times.
	isComplete := len(seen) == len(f.gateways) || seen[0].Verdict == pool.VerdictRemoved
	if isComplete && !slices.ContainsFunc(seen, differs) {
		return ""
	}
	at := map[string][]string{}
	for _, gateway := range f.gateways {
		verdict := verdictAbsent
		if i := slices.IndexFunc(seen, func(s reportedServer) bool { return s.gateway == gateway }); i >= 0 {
			verdict = seen[i].Verdict
		}
		at[verdict] = append(at[verdict], gateway)
	}
	worstFirst := func(a, b string) int { return slices.Index(verdictsByWeight, b) - slices.Index(verdictsByWeight, a) }
	var clauses []string
	for _, verdict := range slices.SortedFunc(maps.Keys(at), worstFirst) {
		clauses = append(clauses, verdict+" at "+printable.List(at[verdict], namesShown))
	}
	return strings.Join(clauses, "; ")
}

// differentErrors names a gateway at which the endpoint fails, and one at which it clearly doesn't. It returns "" without such a pair.
func differentErrors(seen []reportedServer) string {
	var worst, best *reportedServer
	for i := range seen {
		s := &seen[i]
		fails := s.Errors >= enoughErrors && s.errorShare() > failingShare
		if fails && (worst == nil || s.errorShare() > worst.errorShare()) {
			worst = s
		}
	}
	if worst == nil {
		return ""
	}
	for i := range seen {
		s := &seen[i]
		hasEnoughTraffic := float64(s.Attempts)*worst.errorShare() >= enoughErrors
		if hasEnoughTraffic && (best == nil || s.errorShare() < best.errorShare()) {
			best = s
		}
	}
	if best == nil || best.errorShare()*failingRatio > worst.errorShare() {
		return ""
	}
	return fmt.Sprintf("%.0f%% errors at %s; %.0f%% at %s", 100*worst.errorShare(), worst.gateway, 100*best.errorShare(), best.gateway)
}
