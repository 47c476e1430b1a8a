package config

import (
	"fmt"
	"net/http"
	"slices"

	"weir/gateway/route"
)

// A maintenance page is temporary, so it protects nothing. Removing one is harmless if it stood in front of a site's routes.
// If it had replaced them, the protected ones may not have come back.

// isMaintenancePage reports whether r only answers with a 5xx status, for a whole site or for the path of another route.
// With any other path, it keeps that path from a broader route. A placeholder counts if it hides a protected route.
func (c *Config) isMaintenancePage(r *Route) bool {
	if r.isPlaceholder() {
		c.source.placeholdersOnce.Do(func() { c.source.placeholders = c.placeholdersBeforeGuards() })
		return c.source.placeholders[r.Name]
	}
	if !r.reportsAnOutage() {
		return false
	}
	servesPath := func(other Route) bool { return other.letsThrough() && other.Match.hasPathOf(&r.Match) }
	return !r.Match.HasPath() || slices.ContainsFunc(c.Routes, servesPath)
}

// isPlaceholder reports whether r answers all paths itself for anybody, with a redirect or a page that is no error.
func (r *Route) isPlaceholder() bool {
	return (r.Redirect != nil || r.Respond != nil) && !r.IsGuarded() && !r.Match.HasPath() && r.Match.Listeners == nil
}

// placeholdersBeforeGuards returns the names of the placeholders that take all requests of a protected or internal route.
func (c *Config) placeholdersBeforeGuards() map[string]bool {
	names := map[string]bool{}
	if c.routeTable() == nil {
		return names
	}
	for i, by := range c.hiddenRoutes(c.routeTable()) {
		if r := &c.Routes[i]; c.Routes[by].isPlaceholder() && r.letsThrough() && (r.IsGuarded() || r.Match.Listeners != nil) {
			names[c.Routes[by].Name] = true
		}
	}
	return names
}

// closesItsPaths reports whether r is guarded or internal, and is not a maintenance page.
func (c *Config) closesItsPaths(r *Route) bool {
	return (r.IsGuarded() || r.Match.Listeners != nil) && !c.isMaintenancePage(r)
}

// PagesAddedSince returns the names of the maintenance pages that previous doesn't have. They include the routes that have
// stopped forwarding, and now answer with a 5xx status.
func (c *Config) PagesAddedSince(previous *Config) (names []string) {
	for i := range c.Routes {
		r := &c.Routes[i]
		isPage := c.isMaintenancePage(r)
		if !isPage && !r.reportsAnOutage() {
			continue
		}
		var was *Route
		if at := slices.IndexFunc(previous.Routes, func(was Route) bool { return was.Name == r.Name }); at >= 0 {
			was = &previous.Routes[at]
		}
		wasPage := was != nil && (was.OnlyRefuses() || previous.isMaintenancePage(was))
		if isPage && !wasPage || was != nil && was.letsThrough() {
			names = append(names, r.Name)
		}
	}
	return names
}

func (r *Route) reportsAnOutage() bool {
	return r.Respond != nil && r.Respond.Status >= http.StatusInternalServerError
}

// findAfterMaintenance reports the removed pages whose requests now go to a new route, while their site has no protected one.
func (o *openings) findAfterMaintenance(pages []int) {
	var rules []route.Rule
	for j := range o.now.Routes {
		rules = append(rules, o.now.Routes[j].Match.rule())
	}
	for _, i := range pages {
		rules = append(rules, o.was.Routes[i].Match.rule())
	}
	table, err := route.Compile(rules)
	if err != nil {
		return // The gateway says why when it compiles the routes.
	}
	overlap := table.Overlap()
	previous := routeIndexes(o.was)
	for n, i := range pages {
		page := &o.was.Routes[i]
		successor, isProtected := "", false
		for j := range o.now.Routes {
			if !overlap(len(o.now.Routes)+n, j) {
				continue
			}
			r := &o.now.Routes[j]
			_, existed := previous[r.Name]
			isOfSite := !existed || r.Match.Hosts != nil || page.Match.Hosts == nil
			if o.now.closesItsPaths(r) {
				isProtected = isProtected || isOfSite
			} else if !existed && r.letsThrough() {
				successor = r.Name
			}
		}
		if successor != "" && !isProtected {
			o.add(&o.all, owner{}, "", fmt.Sprintf("the route %s replaces the maintenance page %s, but the site has no protected routes: "+
				"if it had any before the maintenance, restore them", successor, page.Name))
		}
	}
}

// warnOfMaintenance gives one warning for each page. hidden has the indexes of the routes behind each page's index.
func (c *Config) warnOfMaintenance(hidden map[int][]int, warn warnFunc) {
	for page, routes := range hidden {
		slices.Sort(routes)
		// In a single file, the status shows such a warning only if it is about a guarded route.
		guarded := slices.IndexFunc(routes, func(i int) bool { return c.Routes[i].IsGuarded() })
		warn(fmt.Sprintf("routes[%d]", routes[max(guarded, 0)]), "no request reaches %s while the maintenance page %s on line %s is in "+
			"place; if %[2]s is permanent, narrow it or move it later", c.listRoutes(routes), c.Routes[page].Name, c.lineOfRoute(page))
	}
}
