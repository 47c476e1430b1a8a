package config

import (
	"fmt"
	"hash/crc32"
	"maps"
	"path/filepath"
	"slices"

	"weir/internal/config/exposure"
)

// This file says what an edit has exposed. Package exposure searches the routes, and the rest is compared by name.

// Exposure is a guard or limit that an edit has taken from some requests.
type Exposure struct {
	// Kind is route, listener, policy, pool, shaping, plan or customer, and Name is the one that had the protection.
	// Both are empty in a remark that the list is incomplete.
	Kind, Name string
	Message    string

	// ID tells the exposures of one owner apart. It is the same on gateways that keep their files in different directories.
	ID string
}

// ExposedSince returns the protections of previous that c lacks. Neither Config may have stored changes.
func (c *Config) ExposedSince(previous *Config) []Exposure {
	e := newEdit(previous, c)
	maps.DeleteFunc(e.damage, func(file, _ string) bool { return c.Inputs().included[file].isKept })
	e.findAll()
	return e.withoutSecrets(e.all)
}

// exposedByLostFiles returns the exposures of routes whose included file has gone or is empty since previous.
// Neither Config may have stored changes.
func (c *Config) exposedByLostFiles(previous *Config) []Exposure {
	e := newEdit(previous, c)
	if len(e.damage) > 0 {
		e.findInRoutes()
	}
	return e.withoutSecrets(e.vanished)
}

// ProtectedFiles returns the included files that have protected or internal routes, relative to the main file's directory.
func (c *Config) ProtectedFiles() (files []string) {
	routes := c.RouteSet()
	for i := range c.Routes {
		if file := c.routeFile(i); file != "" && file != c.source.name && routes.ClosesItsPaths(&routes.Routes[i]) {
			if relative, err := filepath.Rel(filepath.Dir(c.source.name), file); err == nil {
				file = relative
			}
			files = append(files, filepath.ToSlash(file))
		}
	}
	return slices.Compact(files)
}

// edit compares two configurations.
type edit struct {
	was, now *Config
	damage   map[string]string // See [Inputs.damageSince].
	all      []Exposure
	vanished []Exposure // These are the ones of all that a damaged included file has caused in its routes.
}

func newEdit(was, now *Config) *edit {
	return &edit{was: was, now: now, damage: now.Inputs().damageSince(was.Inputs())}
}

func (e *edit) findAll() {
	e.findInListeners()
	e.findInRoutes()
	e.findInPolicies()
	e.findInPools()
	e.findInShaping()
	e.findInPlans()
	e.findInCustomers()
}

// add records an exposure. file had the protection, and may be "". x.ID may have details that the message leaves out.
func (e *edit) add(x Exposure, file, message string) Exposure {
	x.Message = message
	x.ID = fmt.Sprintf("%08x", crc32.ChecksumIEEE([]byte(message+x.ID)))
	if cause := e.damage[file]; cause != "" {
		x.Message = file + " " + cause + ", so " + message
	} else if file != "" {
		x.Message = "in " + file + ", " + message
	}
	e.all = append(e.all, x)
	return x
}

// withoutSecrets takes the secrets of both configurations out of the messages, because an example request may have one in its path.
func (e *edit) withoutSecrets(all []Exposure) []Exposure {
	if len(all) == 0 {
		return nil
	}
	for _, c := range []*Config{e.was, e.now} {
		hide := c.Secrets().Hider(c)
		for i := range all {
			all[i].Message = hide(all[i].Message)
		}
	}
	return all
}

// addRoute reports the previous route i. detail goes only into the exposure's ID.
func (e *edit) addRoute(i int, message, detail string, mayBeVanished bool) {
	file := e.was.routeFile(i)
	x := e.add(Exposure{Kind: "route", Name: e.was.Routes[i].Name, ID: detail}, file, message)
	if mayBeVanished && e.damage[file] != "" {
		e.vanished = append(e.vanished, x)
	}
}

func (e *edit) findInRoutes() {
	found, isComplete := exposure.Compare(e.forComparison(e.was), e.forComparison(e.now))
	previous := e.was.RouteSet().ByName()
	current := e.now.RouteSet().Routes
	for _, x := range found {
		// A message has only one example request, and accepting it must not accept a wider route too.
		match := exposure.MatchKey(&current[x.Route].Match)
		if x.IsLost {
			e.addRoute(previous[x.Guard], x.Message, match, !x.OnlyALimit) // A lost limit keeps no file.
		} else {
			e.add(Exposure{Kind: "route", Name: x.Guard, ID: match}, "", x.Message)
		}
	}
	if !isComplete {
		remark := e.add(Exposure{}, "", "there are too many routes to check them all, so this edit may expose a protected path")
		if !slices.Equal(e.was.ProtectedFiles(), e.now.ProtectedFiles()) {
			e.vanished = append(e.vanished, remark)
		}
	}
}

// findInListeners reports the listeners that have lost an address list, or no longer require client certificates.
func (e *edit) findInListeners() {
	for i := range e.was.Listeners {
		was := &e.was.Listeners[i]
		at := slices.IndexFunc(e.now.Listeners, func(l Listener) bool { return l.Name == was.Name })
		if at < 0 {
			continue
		}
		now := &e.now.Listeners[at]
		listener := Exposure{Kind: "listener", Name: was.Name}
		if was.Allow != nil && now.Allow == nil || was.Deny != nil && now.Deny == nil {
			e.add(listener, "", "the listener "+was.Name+" has lost its allow or deny list")
		}
		if e.was.requiresCertificates(was) && !e.now.requiresCertificates(now) {
			e.add(listener, "", "the listener "+was.Name+" no longer requires client certificates")
		}
	}
}

// findInPools reports the pools whose permits the gateways no longer share.
func (e *edit) findInPools() {
	current := e.now.PoolIndexes()
	for i := range e.was.Pools {
		was := &e.was.Pools[i]
		if j, exists := current[was.Name]; exists && e.was.SharesPermits(was) && !e.now.SharesPermits(&e.now.Pools[j]) {
			e.add(Exposure{Kind: "pool", Name: was.Name}, "", "the concurrency limit of the pool "+was.Name+" "+noLongerShared)
		}
	}
}

// findInShaping reports the bandwidth limits that the gateways no longer share.
func (e *edit) findInShaping() {
	for _, was := range e.was.Shaping {
		isNowLocal := func(now Shaping) bool { return now.Name == was.Name && now.Scope == "local" }
		if was.Scope == "cluster" && slices.ContainsFunc(e.now.Shaping, isNowLocal) {
			e.add(Exposure{Kind: "shaping", Name: was.Name}, "", "the bandwidth limit "+was.Name+" "+noLongerShared)
		}
	}
}

// findInPlans reports the plans that have lost their last route, and so allow all routes instead of none.
func (e *edit) findInPlans() {
	listsNone := map[string]bool{}
	for _, plan := range e.now.Plans {
		listsNone[plan.Name] = len(plan.Routes) == 0
	}
	for i, plan := range e.was.Plans {
		file, _ := e.was.source.fileOf("plans", i)
		if len(plan.Routes) > 0 && listsNone[plan.Name] {
			e.add(Exposure{Kind: "plan", Name: plan.Name}, file, "the plan "+plan.Name+" no longer lists any routes, so it now allows all of them")
		}
	}
}

// findInCustomers reports the suspensions that were lost with a file.
func (e *edit) findInCustomers() {
	refused := map[string]bool{}
	for i := range e.now.Customers {
		refused[e.now.Customers[i].Name] = e.now.Customers[i].Suspended
	}
	admitsUnknown := e.now.AdmitsUnknownCustomers()
	for i := range e.was.Customers {
		was := &e.was.Customers[i]
		file, _ := e.was.source.fileOf("customers", i)
		isRefused, exists := refused[was.Name]
		passes := !isRefused && (exists || admitsUnknown)
		if e.damage[file] != "" && was.Suspended && passes {
			e.add(Exposure{Kind: "customer", Name: was.Name}, file, "the customer "+was.Name+" is no longer suspended")
		}
	}
}
