// Package auth finds out who calls a route with auth: by API key, token, client certificate, password, or by asking another
// service. Start with [Route.ProveAt].
//
// A [Registry] belongs to a gateway, and compiles each configuration into an immutable [Set]. Token verifiers, password files and
// the connections to forward-auth services outlive a reload if their settings do.
//
// Checking an API key allocates nothing and takes no lock of this package. guard.go bounds guesses and the work for passwords.
package auth

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"

	"weir/gateway/request"
	"weir/gateway/request/jwt"
	"weir/internal/base/mono"
	"weir/internal/config"
	"weir/internal/customer"
	"weir/internal/telemetry"
)

// Registry holds the state that outlives a reload. Install and Close must not overlap.
type Registry struct {
	customers *customer.Directory
	log       *slog.Logger
	guard     *guard

	running map[*jwt.Verifier]context.CancelFunc
	tasks   sync.WaitGroup
}

// NewRegistry returns a registry that finds keys and customers in a directory.
func NewRegistry(customers *customer.Directory, log *slog.Logger) *Registry {
	return &Registry{customers: customers, log: log, guard: newGuard()}
}

// Set is the auth of one configuration. It is immutable.
type Set struct {
	registry *Registry
	routes   map[string]*Route
	failures failureLimit
	hasPlans bool
	open     *Route          // stands in where a check has no route with auth
	distinct func() []*Route // one for each way to prove, in the order of the file

	issuers  []*issuer                // of auth.issuers
	topLevel *issuer                  // the top-level jwt section; nil if it has no keys or nothing uses it
	files    map[string]*passwordFile // by path
	services map[string]*service      // by the identity of their settings
	health   map[string]*health       // by name
}

// Compile compiles the auth of c, and gives rules the verifier of the top-level jwt section. It starts nothing. previous is
// the active set, or nil.
func (g *Registry) Compile(c *config.Config, rules *request.Rules, previous *Set) (*Set, error) {
	if previous == nil {
		previous = new(Set)
	}
	s := &Set{
		registry: g,
		routes:   map[string]*Route{},
		failures: newFailureLimit(c.AuthSettings()),
		hasPlans: len(c.Plans) > 0,
		files:    map[string]*passwordFile{},
		services: map[string]*service{},
		health:   map[string]*health{},
	}
	if err := s.compileIssuers(c, rules, previous); err != nil {
		return nil, err
	}
	for i := range c.Routes {
		conf := &c.Routes[i]
		if conf.Auth == nil {
			continue
		}
		route, err := s.compileRoute(c, conf, rules, previous)
		if err != nil {
			return nil, fmt.Errorf("route %s: auth: %w", conf.Name, err)
		}
		s.routes[conf.Name] = route
	}
	s.open = &Route{set: s, conf: &config.RouteAuth{Require: []string{"key"}}}
	s.distinct = sync.OnceValue(func() []*Route { return s.findDistinct(c) })
	return s, nil
}

// ForRoute returns the auth of a route, or nil if it has none.
func (s *Set) ForRoute(name string) *Route { return s.routes[name] }

// Install starts fetching the token keys of s, and stops what only the previous set had. That may be nil.
func (g *Registry) Install(s, previous *Set) {
	g.guard.setLimit(s.failures, mono.Now())
	running := map[*jwt.Verifier]context.CancelFunc{}
	for _, from := range s.allIssuers() {
		stop, runs := g.running[from.verifier]
		if !runs {
			var ctx context.Context
			ctx, stop = context.WithCancel(context.Background())
			g.tasks.Go(func() { from.verifier.Run(ctx) })
		}
		running[from.verifier] = stop
		delete(g.running, from.verifier)
	}
	g.stopRunning()
	g.running = running

	if previous != nil {
		for id, gone := range previous.services {
			if s.services[id] == nil {
				gone.poster.Close()
			}
		}
	}
}

func (g *Registry) stopRunning() {
	for _, stop := range g.running {
		stop()
	}
}

// Close stops the background work, and closes the idle connections of the active set. That may be nil.
func (g *Registry) Close(active *Set) {
	g.stopRunning()
	g.tasks.Wait()
	if active != nil {
		for _, service := range active.services {
			service.poster.Close()
		}
	}
}

// Sources describes the issuers of auth.issuers, the password files and the forward-auth services. It does no I/O.
func (s *Set) Sources() []telemetry.AuthSourceStats {
	var all []telemetry.AuthSourceStats
	for _, from := range s.issuers {
		all = append(all, from.stats())
	}
	for _, file := range s.files {
		all = append(all, file.stats())
	}
	refusing := map[*health]bool{}
	for _, service := range s.services {
		refusing[service.health] = refusing[service.health] || service.conf.OnOutage == "closed"
	}
	for h, refuses := range refusing {
		all = append(all, h.stats(refuses, mono.Now()))
	}
	slices.SortFunc(all, func(a, b telemetry.AuthSourceStats) int { return strings.Compare(a.Kind+a.Name, b.Kind+b.Name) })
	return all
}

// FollowFiles looks for changes of the password files, so that a broken one is reported also while nobody calls.
func (s *Set) FollowFiles() {
	for _, file := range s.files {
		file.users.Get()
	}
}
