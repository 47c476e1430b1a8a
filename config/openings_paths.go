package config

import "fmt"

// findUncoveredPaths reports the protected routes that an edit narrows, if a broader route takes the remaining requests
// to the same servers.
func (o *openings) findUncoveredPaths() {
	changed := o.narrowedGuards()
	if changed == nil || o.now.routeTable() == nil {
		return
	}
	s, routes := o.newProtectionSearch(), serverIndex{}
	for j, servers := range o.now.ServersByRoute() {
		if r := &o.now.Routes[j]; !r.takesOnlyPreflights() {
			routes.add(servers, enclosingPrefix(r.endpointPattern()), selector{}, j)
		}
	}
	for _, c := range changed {
		if s.isSpent() {
			return
		}
		guard := o.was.Routes[c.was].endpointForm()
		candidates := routes.find(o.now.ServersByRoute()[c.now], guard.Match.Path, selector{})
		s.trials += len(candidates)
		for _, j := range candidates {
			open := &o.now.Routes[j]
			isBroader := open.endpointPattern() == "/*" || !encloses(guard.Match.Path, open.endpointPattern()) // A narrower one is deliberate.
			sharesHosts := guard.Match.Hosts == nil || o.now.hasHostsOf(j, c.now) || intersect(open.Match.Hosts, guard.Match.Hosts)
			taken := *guard // It has only the methods that open takes.
			if taken.Match.Methods == nil {
				taken.Match.Methods = open.Match.Methods
			}
			if isBroader && sharesHosts && s.bypasses(open, guard) && !s.isProtected(j, &taken) {
				o.add(&o.all, "", fmt.Sprintf("the route %s no longer protects all requests for the application's %s, which the route %s can reach",
					o.now.Routes[c.now].Name, guard.Match.Path, open.Name))
				break
			}
		}
	}
}

// routeChange has a route's indexes in the previous and the current configuration.
type routeChange struct{ was, now int }

func (o *openings) narrowedGuards() (changed []routeChange) {
	for j := range o.now.Routes {
		i, existed := o.predecessorOf(&o.now.Routes[j])
		if !existed || !o.was.closesItsPaths(&o.was.Routes[i]) {
			continue
		}
		was, now := &o.was.Routes[i], &o.now.Routes[j]
		hasNewCondition := o.now.closesItsPaths(now) && !now.Match.isAsBroadAs(&was.Match)
		if hasNewCondition || o.now.dropsPathsOf(j, was) {
			changed = append(changed, routeChange{was: i, now: j})
		}
	}
	return changed
}

// dropsPathsOf reports whether route j is protected, but lacks some paths that the endpoints of its predecessor got. Narrowing a
// route that protected a whole application doesn't count, because that can only be meant to publish the rest.
func (c *Config) dropsPathsOf(j int, predecessor *Route) bool {
	if !c.closesItsPaths(&c.Routes[j]) {
		return false
	}
	path := predecessor.endpointPattern()
	return path != "/*" && !encloses(c.Routes[j].endpointPattern(), path)
}
