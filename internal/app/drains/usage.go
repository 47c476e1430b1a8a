package drains

import (
	"maps"
	"slices"
	"strings"

	"weir/gateway/pool"
	"weir/internal/admin/api"
)

// usage is how one gateway uses a server, through all of its pools. Gateways send it to each other.
type usage struct {
	Known     bool     // whether the gateway has the endpoint or its drain
	Drained   bool     // whether the drain is active
	InService []string // the pools that still send it new requests, sorted
	InFlight  int64
	Streams   int64
	Closed    int64 // the streams that a call of closeMethod is ending

	leaving []pool.EndpointFigures // its endpoints that get no new requests
}

// usageOf finds the target among a gateway's servers. A host name stands for all of its addresses.
// An endpoint of another pool is the same server if it has one of those addresses, or the same name.
func usageOf(target api.PoolEndpoint, servers []pool.EndpointFigures, hasDrain bool) usage {
	u := usage{Known: hasDrain, Drained: hasDrain, InService: []string{}}
	addresses := map[string]bool{target.Address: true}
	for _, s := range servers {
		if s.Pool == target.Pool && (s.Name == target.Address || s.Address == target.Address) {
			addresses[s.Address] = true
			u.Known = true
			u.Drained = u.Drained || s.Verdict == "draining" // The drain of a host name covers each of its addresses.
		}
	}
	for _, s := range servers {
		if !addresses[s.Address] && s.Name != target.Address {
			continue
		}
		u.InFlight += s.InFlight
		u.Streams += s.Streams
		if s.Verdict == "draining" || s.Verdict == pool.VerdictRemoved {
			u.leaving = append(u.leaving, s)
		} else {
			u.InService = append(u.InService, s.Pool)
		}
	}
	slices.Sort(u.InService)
	u.InService = slices.Compact(u.InService)
	u.Drained = u.Drained && !slices.Contains(u.InService, target.Pool)
	return u
}

// addUp judges the gateways' answers. isKnown is false if all have answered, and none knows the endpoint.
func addUp(target api.PoolEndpoint, answers map[string]usage, missing []pool.MissingGateway, isolation string) (p api.DrainProgress, isKnown bool) {
	p = api.DrainProgress{Pool: target.Pool, Endpoint: target.Address, Missing: missing, Isolated: isolation}
	isKnown = len(missing) > 0
	inService := false
	for _, name := range slices.Sorted(maps.Keys(answers)) {
		u := answers[name]
		isKnown = isKnown || u.Known
		inService = inService || len(u.InService) > 0
		p.InFlight += u.InFlight
		p.Streams += u.Streams
		p.Gateways = append(p.Gateways, api.GatewayDrain{
			Gateway:   name,
			Drained:   u.Drained,
			InService: u.InService,
			InFlight:  u.InFlight,
			Streams:   u.Streams,
		})
	}
	haveAllAnswered := len(missing) == 0 && isolation == ""
	p.Idle = haveAllAnswered && !inService && p.InFlight+p.Streams == 0
	return p, isKnown
}

// addUpClosed counts the streams that are ending, and lists the gateways that keep theirs.
func addUpClosed(target api.PoolEndpoint, answers map[string]usage, missing []pool.MissingGateway) *api.ClosedStreams {
	closed := &api.ClosedStreams{Missing: missing}
	for name, u := range answers {
		if slices.Contains(u.InService, target.Pool) {
			closed.Missing = append(closed.Missing, pool.MissingGateway{Gateway: name, Reason: "has not applied the drain"})
		} else {
			closed.Streams += u.Closed
		}
	}
	slices.SortFunc(closed.Missing, func(a, b pool.MissingGateway) int { return strings.Compare(a.Gateway, b.Gateway) })
	return closed
}
