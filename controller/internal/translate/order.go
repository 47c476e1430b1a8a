package translate

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
)

// weir serves a request by the first route that matches, so the order of routes carries the Gateway API's precedence:
//
//  1. The listener with the most specific host name. After its routes, a 404 keeps its hosts from other listeners' routes.
//  2. The route's most specific host name.
//  3. The rank of the match, with one exception: see converted.go.
//  4. The oldest route, and then the order of its rules and matches.

// site is a set of hosts on a set of ports, all of which have the same precedence and Policies.
type site struct {
	listenerSpecificity, hostSpecificity int

	hosts     []string    // It is nil for every host.
	listeners []*listener // It has one listener for each port.
}

// entry is a route in weir's configuration, before it is written out.
type entry struct {
	site
	name string

	// These are nil for the 404 that ends a listener.
	binding *binding
	rule    *rule
	match   *match

	place    int     // sort key of promotePrefixes; place 0 is first
	obstacle *entry  // entry other than a prefix that decided the place of this prefix, or nil
	warning  string  // reason why a converted path hides this prefix, or ""
	layers   []layer // settings from Policies that the written route uses
}

func listenerName(port int32) string { return fmt.Sprint("port-", port) }

// entries returns the Gateway's routes in order of precedence.
func (g *gateway) entries(bindings []*binding) []entry {
	var entries []entry
	for _, b := range bindings {
		if b.tooLarge == nil {
			entries = append(entries, b.entries()...)
		}
	}
	slices.SortStableFunc(entries, func(a, b entry) int {
		return cmp.Or(cmp.Compare(b.hostSpecificity, a.hostSpecificity), b.match.rank.compare(a.match.rank))
	})
	promotePrefixes(entries)
	entries = append(entries, g.listenerEnds()...)
	slices.SortStableFunc(entries, func(a, b entry) int { return cmp.Compare(b.listenerSpecificity, a.listenerSpecificity) })
	return entries
}

func (b *binding) entries() []entry {
	var entries []entry
	byPort := b.sitesByPort()
	joined := joinPorts(byPort)
	for _, r := range b.rules {
		sites := joined
		// A redirect's target depends on the port.
		if r.redirect != nil {
			sites = byPort
		}
		for i := range r.matches {
			m := &r.matches[i]
			if m.err != nil || b.dropped[m] {
				continue
			}
			for j, s := range sites {
				entries = append(entries, entry{site: s, name: r.routeName(i, j), binding: b, rule: r, match: m})
			}
		}
	}
	return entries
}

// sitesByPort returns the sites of a route, with one port each.
func (b *binding) sitesByPort() []site {
	var sites []site
	for _, l := range b.listeners {
		if !l.serves() {
			continue
		}
		for _, host := range intersect(l.host(), b.hostnames) {
			s := site{listenerSpecificity: specificity(l.host()), hostSpecificity: specificity(host), listeners: []*listener{l}}
			i := slices.IndexFunc(sites, func(other site) bool { return other.isLike(s) && other.listeners[0].Port == l.Port })
			if i < 0 {
				i = len(sites)
				sites = append(sites, s)
			}
			if host != "" {
				sites[i].hosts = append(sites[i].hosts, host)
			}
		}
	}
	return sites
}

// inherited returns the Policies of the site's listeners and Gateway.
func (s site) inherited() []*policy { return s.listeners[0].policies }

func (s site) isLike(other site) bool {
	hasSameRank := s.listenerSpecificity == other.listenerSpecificity && s.hostSpecificity == other.hostSpecificity
	return hasSameRank && slices.Equal(s.inherited(), other.inherited())
}

// joinPorts joins the sites that differ only in their port, so that a rule for HTTP and HTTPS is one route.
func joinPorts(byPort []site) []site {
	var joined []site
	for _, s := range byPort {
		if i := slices.IndexFunc(joined, func(other site) bool { return other.isLike(s) && slices.Equal(other.hosts, s.hosts) }); i >= 0 {
			joined[i].listeners = slices.Concat(joined[i].listeners, s.listeners)
		} else {
			joined = append(joined, s)
		}
	}
	return joined
}

// listenerEnds returns a 404 for the hosts of each listener that a less specific listener also matches.
func (g *gateway) listenerEnds() []entry {
	ends := map[string]entry{}
	for _, l := range g.listeners {
		isCovered := l.ownsHost && slices.ContainsFunc(g.listeners, func(other *listener) bool {
			return other != l && other.Port == l.Port && other.serves() && covers(other.host(), l.host())
		})
		if !isCovered {
			continue
		}
		name := fmt.Sprint("NoRoute_", l.Port)
		if l.host()[0] == '*' {
			name += fmt.Sprint("_Wildcard", specificity(l.host()))
		}
		hosts := append(ends[name].hosts, l.host())
		ends[name] = entry{name: name, site: site{listenerSpecificity: specificity(l.host()), hosts: hosts, listeners: []*listener{l}}}
	}
	return slices.SortedFunc(maps.Values(ends), func(a, b entry) int { return cmp.Compare(a.name, b.name) })
}
