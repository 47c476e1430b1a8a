package confdiff

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"weir/internal/config"
	"weir/internal/config/lint"
)

var lineNumber = regexp.MustCompile(`line \d+`)

// newWarnings returns the warnings about routes and access that next has, and old has not. An edit may move the others.
func newWarnings(old, next *config.Config) (added []string) {
	withoutPosition := func(w config.Fault) string {
		return lineNumber.ReplaceAllString(strings.TrimPrefix(w.Message, w.Path), "")
	}
	known := map[string]bool{}
	for _, w := range lint.AccessWarnings(old) {
		known[withoutPosition(w)] = true
	}
	for _, w := range lint.AccessWarnings(next) {
		if !known[withoutPosition(w)] {
			added = append(added, w.Error())
		}
	}
	return added
}

// unbilledRoutes warns of the routes that leave both the configuration and a price, as they do in a rename.
func unbilledRoutes(old, next *config.Config) (warnings []string) {
	prices := map[string]config.Price{}
	for _, p := range next.AllPrices() {
		prices[p.Name] = p
	}
	for _, was := range old.AllPrices() {
		listed := slices.Concat(prices[was.Name].Routes, prices[was.Name].FormerRoutes)
		for _, name := range was.Routes {
			exists := slices.ContainsFunc(next.Routes, func(r config.Route) bool { return r.Name == name })
			if len(listed) > 0 && !exists && !slices.Contains(listed, name) {
				warnings = append(warnings, fmt.Sprintf("the price %s no longer bills the usage that the route %s has had: "+
					"list %[2]s under its `former_routes`", was.Name, name))
			}
		}
	}
	return warnings
}
