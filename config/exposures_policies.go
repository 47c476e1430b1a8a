package config

import "slices"

// reach is the routes that some policies limit. The zero value has none.
type reach struct {
	isEverywhere bool
	routes       map[string]bool
}

func (r reach) with(p *Policy) reach {
	r.isEverywhere = r.isEverywhere || len(p.Routes) == 0
	if r.routes == nil {
		r.routes = map[string]bool{}
	}
	for _, name := range p.Routes {
		r.routes[name] = true
	}
	return r
}

func (r reach) has(route string) bool { return r.isEverywhere || r.routes[route] }

// findInPolicies reports the policies that no longer limit some routes which still serve requests.
// A new policy that counts the same thing takes the place of an old one, as it does after a rename.
func (e *edit) findInPolicies() {
	previous := namesOf(e.was.Policies, func(p *Policy) string { return p.Name })
	byName, newByKind := map[string]reach{}, map[string]reach{}
	for i := range e.now.Policies {
		p := &e.now.Policies[i]
		if p.Mode != "enforce" {
			continue
		}
		byName[p.Name] = reach{}.with(p)
		if !previous.has(p.Name) {
			newByKind[p.kind()] = newByKind[p.kind()].with(p)
		}
	}
	routes := e.now.routeSet()
	current := routes.ByName()
	for i := range e.was.Policies {
		p := &e.was.Policies[i]
		own, successors := byName[p.Name], newByKind[p.kind()]
		if p.Mode != "enforce" || own.isEverywhere || successors.isEverywhere {
			continue
		}
		file, _ := e.was.source.fileOf("policies", i)
		if len(p.Routes) == 0 && own.routes == nil && successors.routes == nil {
			e.add(Exposure{Kind: "policy", Name: p.Name}, file, "the policy "+p.Name+" no longer limits requests")
			continue
		}
		lost := slices.DeleteFunc(e.was.routesLimitedBy(p), func(name string) bool {
			j, exists := current[name]
			return !exists || routes.Routes[j].TurnsAway() || own.has(name) || successors.has(name)
		})
		if len(lost) > 0 {
			e.add(Exposure{Kind: "policy", Name: p.Name}, file, "the policy "+p.Name+" no longer limits "+nameRoutes(lost))
		}
	}
}

// routesLimitedBy returns the names of the routes to which a policy applies. The caller may change the result.
func (c *Config) routesLimitedBy(p *Policy) []string {
	if len(p.Routes) > 0 {
		return slices.Clone(p.Routes)
	}
	return slices.Clone(c.known.routes.list)
}

func nameRoutes(names []string) string {
	if len(names) == 1 {
		return "the route " + names[0]
	}
	return "the routes " + firstFew(names)
}
