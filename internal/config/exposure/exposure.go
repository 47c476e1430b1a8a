// Package exposure finds exposures. An exposure is a request that reaches an application without a guard or limit that a route
// gives to that path.
//
// There is one search. It pairs a protection with a route that might get around it, makes up requests for the pair, and sends
// them through the gateway's own matching in package routing. [Compare] takes the protections from an earlier configuration, and
// reports what an edit has exposed. An [Audit] takes them from the same configuration, and reports what doesn't look intended.
//
// Every exposure comes with a request that shows it. The search may miss some, because it only guesses at regular expressions,
// and doesn't evaluate conditions.
package exposure

import "weir/internal/config/routeset"

// Config is what the search needs of a configuration.
type Config struct {
	*routeset.Set
	Limits routeset.Limits // It omits the policies that are off.

	// PolicyKinds maps each policy's text in Limits to one that is equal for policies which count the same thing.
	PolicyKinds map[string]string

	// Enforced has the texts in Limits of the policies that are not in shadow mode.
	Enforced map[string]bool

	// PathPrefixes returns the prefixes to which a route's condition confines the path, or nil. It may be nil.
	PathPrefixes func(when string) []string
}

// Exposure describes the requests that one route lets past one protection.
type Exposure struct {
	Route   int    // This is the index of that route.
	Guard   string // This is the name of the route that has or had the protection.
	Message string

	// Only [Compare] sets these.
	IsLost     bool // The edit has removed or changed Guard, and not only added a way around it.
	OnlyALimit bool // The requests still pass all access controls.
}
