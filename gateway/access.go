package gateway

import (
	"fmt"
	"net/http"
	"net/netip"

	"weir/gateway/request"
	"weir/gateway/request/blocklist"
	"weir/gateway/verdict"
	"weir/internal/net/acmepath"
	"weir/internal/net/iprange"
)

// This file refuses requests by allow and deny ranges, and by blocks. A caller learns neither which block it is, nor its note or end.

var (
	deniedAtListener = verdict.Verdict{Reason: verdict.Blocked, Detail: "the client address is not allowed on this listener", Close: true}
	deniedAtRoute    = verdict.Verdict{Reason: verdict.Blocked, Detail: "the client address is not allowed on this route"}
	notProxied       = verdict.Verdict{Reason: verdict.NoRoute, Detail: "the route has no pool, so it is available only on listeners that have the `decide` setting"}
	unrouted         = verdict.Verdict{Reason: verdict.NoRoute, Cause: verdict.Unrouted, Detail: "no route matches this host, path and method"}
	blocked          = verdict.Verdict{Reason: verdict.Blocked, Cause: verdict.OnBlockList, Detail: "the operator has blocked this request"}
)

// compileRanges returns the filter of a listener or route. It reuses the lists that the active snapshot has parsed.
func (g *Gateway) compileRanges(s *Snapshot, allow, deny *[]string) (*iprange.Filter, error) {
	if s.addressSets == nil {
		s.addressSets = iprange.Sets{}
	}
	var previous iprange.Sets
	if old := g.Snapshot(); old != nil {
		previous = old.addressSets
	}
	return s.addressSets.Filter(allow, deny, previous)
}

func (g *Gateway) compileListenerRanges(s *Snapshot) error {
	for i := range s.Conf.Listeners {
		l := &s.Conf.Listeners[i]
		filter, err := g.compileRanges(s, l.Allow, l.Deny)
		if err != nil {
			return fmt.Errorf("listener %s: %w", l.Name, err)
		}
		if filter == nil {
			continue
		}
		if s.listenerRanges == nil {
			s.listenerRanges = map[string]*iprange.Filter{}
		}
		s.listenerRanges[l.Name] = filter
	}
	return nil
}

// AdmitAtListener applies a listener's allow and deny ranges to the client's address.
func (s *Snapshot) AdmitAtListener(r *request.Request, listener string) verdict.Verdict {
	if !passes(r, s.listenerRanges[listener]) {
		return deniedAtListener
	}
	return verdict.Verdict{}
}

// AdmitHost refuses a described request whose host is none of a listener's virtual hosts. It takes the host for the SNI.
func (s *Snapshot) AdmitHost(r *request.Request, listener string) verdict.Verdict {
	if l := s.listeners[listener]; l != nil && l.Decide == "" {
		return l.AdmitHost(r.Host(), r.Host())
	}
	return verdict.Verdict{}
}

// admitsChallenge reports whether a request is an endpoint's own HTTP-01 challenge, which redirect_https lets through.
func (s *Snapshot) admitsChallenge(r *request.Request) bool {
	if r.Method() != http.MethodGet || r.RawQuery != "" || !acmepath.IsChallenge(r.SentPath) {
		return false
	}
	n, _ := r.Match(s.Table, "")
	return n >= 0 && s.Conf.TakesChallenges(s.Routes[n].Conf)
}

// AdmitAddress applies the route's ranges and the blocks of addresses. route may be nil. The block is nil unless one refuses.
func (s *Snapshot) AdmitAddress(r *request.Request, route *Route) (verdict.Verdict, *blocklist.Block) {
	if route != nil && !passes(r, route.ranges) {
		return deniedAtRoute, nil
	}
	return verdictOf(s.Blocks.OfAddress(r))
}

// AdmitCaller applies the blocks of all other dimensions. It follows the proof, which some of them come from.
func (s *Snapshot) AdmitCaller(r *request.Request) (verdict.Verdict, *blocklist.Block) {
	return verdictOf(s.Blocks.OfValues(r))
}

// passes reports whether the client passes an allow and deny list, which may be nil. A hidden client doesn't get the rights of
// its proxy.
func passes(r *request.Request, ranges *iprange.Filter) bool {
	return ranges.Admits(r.Client) && (!r.Hidden || ranges.Allows(netip.IPv4Unspecified()))
}

func verdictOf(b *blocklist.Block) (verdict.Verdict, *blocklist.Block) {
	if b == nil {
		return verdict.Verdict{}, nil
	}
	return blocked, b
}
