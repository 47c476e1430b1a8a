package exposure

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"weir/internal/base/credential"
	"weir/internal/config/routeset"
	"weir/internal/config/sample"
	"weir/internal/match/route"
)

// maxAudited bounds the results of one audit.
const maxAudited = 20

// Audit searches one configuration for requests that skip a guard, or for those that skip a limit. Each kind has its own audit
// and its own bounds, so limits never crowd out a guard.
type Audit struct {
	*search
	seeksLimits bool
	found       []Exposure
	prefixes    map[string][]string // results of PathPrefixes, by condition

	byMatch    routeset.Index       // It has the routes that may forward requests, as do the next two.
	byServer   routeset.ServerIndex // It omits those that rewrite paths.
	bySentHost map[string][]int     // The keys are values of rewrite.host, without ports.
}

// NewGuardAudit returns an audit of the access controls of c, whose routes must compile.
func NewGuardAudit(c *Config) *Audit { return newAudit(c, false) }

// SkippedLimits returns the exposures in which requests pass all access controls of c, but skip a limit, price or plan.
func SkippedLimits(c *Config) []Exposure {
	if c.Table() == nil {
		return nil
	}
	return newAudit(c, true).Exposures()
}

func newAudit(c *Config, seeksLimits bool) *Audit {
	s := &Audit{
		search:      newSearch(c),
		seeksLimits: seeksLimits,
		prefixes:    map[string][]string{},
		byServer:    routeset.ServerIndex{},
		bySentHost:  map[string][]int{},
	}
	for j := range c.Routes {
		s.index(j)
	}
	return s
}

// Exposures returns the exposures that don't look intended. Each message says how to close the hole, and how to declare it.
// The search stops early in a configuration with over a million pairs of routes for the same servers and paths.
func (s *Audit) Exposures() []Exposure {
	c := s.now
	for i := 0; i < len(c.Routes) && len(s.found) < maxAudited && !s.isSpent(); i++ {
		if by, isHidden := c.Hidden()[i]; isHidden && !c.IsMaintenancePage(&c.Routes[by]) {
			continue // It has a message of its own.
		}
		s.checkRewrite(i)
		s.checkGuard(i)
	}
	return s.found
}

func (s *Audit) index(j int) {
	r := &s.now.Routes[j]
	if r.TurnsAway() || r.TakesOnlyPreflights() {
		return
	}
	s.byMatch.AddMatch(&r.Match, j)
	if !r.Rewrite.ChangesPath() {
		s.byServer.Add(s.now.Servers()[j], r.EndpointPattern(), j)
	}
	if host, _, _ := strings.Cut(strings.ToLower(r.Rewrite.Host), ":"); host != "" {
		s.bySentHost[host] = append(s.bySentHost[host], j)
	}
}

func (s *Audit) report(j int, guard *routeset.Route, lacked string, q probe, advice string) {
	example := q.describe(s.now)
	if q.host == sample.OtherHost && guard.Match.Hosts != nil {
		example += ", with a different Host header"
	}
	message := fmt.Sprintf("requests can skip the %s of the route %s through the route %s (for example, %s): %s",
		lacked, guard.Name, s.now.Routes[j].Name, example, advice)
	s.found = append(s.found, Exposure{Route: j, Guard: guard.Name, Message: message})
}

// checkGuard reports the first route that exposes the route i, other than by a rewrite of its own.
func (s *Audit) checkGuard(i int) {
	guard := &s.now.Routes[i]
	isSought := s.now.Protects(guard)
	if s.seeksLimits {
		isSought = s.now.Limits[guard.Name] != nil
	}
	if !isSought {
		return
	}
	p := protection{guard: guard, at: i, servers: s.now.Servers()[i], successor: -1}
	for _, p.path = range s.paths.endpointPatterns(guard) {
		for _, j := range s.candidatesFor(&p) {
			if s.checkPair(p, j) {
				return
			}
		}
	}
}

func (s *Audit) candidatesFor(p *protection) []int {
	found := s.byMatch.FindMatch(&p.guard.Match)
	if p.guard.Rewrite.ChangesPath() {
		found = append(found, s.byServer.Find(p.servers, p.path)...)
	}
	for _, host := range p.guard.Match.Hosts {
		found = append(found, s.bySentHost[strings.ToLower(host)]...)
	}
	s.trials += len(found)
	slices.Sort(found)
	return slices.Compact(found)
}

// checkPair reports the route j if it exposes p, and says whether it does.
func (s *Audit) checkPair(p protection, j int) bool {
	guard, open := p.guard, &s.now.Routes[j]
	isEnforced := j > p.at && guard.Match.Hosts == nil && !guard.Rewrite.ChangesPath() && s.now.SharePool(p.at, j)
	if j == p.at || isEnforced {
		return false
	}
	lacked := cmp.Or(open.LackedGuard(guard), "listeners")
	if s.seeksLimits {
		if !s.isCanary(j, p.at) { // Other routes may well have limits of their own.
			return false
		}
		p.limits = s.now.Limits[guard.Name]
		lacked = s.lackedLimit(open, &p)
	}
	if lacked == "" {
		return false
	}
	for q, d := range s.requestsPast(&p, j) {
		if advice := s.adviceFor(q, d, &p); advice != "" {
			s.report(j, guard, lacked, q, advice)
			return true
		}
	}
	return false
}

// adviceFor says what to do about a request that gets past p. It returns "" if the request is harmless or looks intended.
func (s *Audit) adviceFor(q probe, d delivery, p *protection) string {
	guard, open := p.guard, &s.now.Routes[d.route]
	reachesApplication := q.listener.IsForwardAuth ||
		routeset.Intersect(s.now.Servers()[d.route], p.servers) && s.paths.Matches(p.path, d.path)
	isForOthers := p.isForAnotherSite(open) || slices.ContainsFunc(d.applied, p.isReplacedBy) ||
		!guard.IsServedAt(q.listener.Name) && !open.AdmitsAnyone()
	switch {
	case !reachesApplication || isForOthers || !s.mayMeetCondition(open, q):
		return ""
	case s.run().matches(p.at, q):
		return s.adviceForGuardsRequest(q, d.route, p)
	case !s.run().takes(p.at, s.atGuard(q, d, p)): // The guard's own site leaves such a request open too.
		return ""
	case guard.Match.Hosts != nil && !s.now.Table().NamesHost(p.at, q.host):
		return s.adviceForOtherHost(q, d.route, p)
	}
	return adviceForGuardsRewrite(open, p)
}

// mayMeetCondition reports whether r's condition can be true for the path of q.
func (s *Audit) mayMeetCondition(r *routeset.Route, q probe) bool {
	if r.Match.When == "" || s.now.PathPrefixes == nil {
		return true
	}
	prefixes, isKnown := s.prefixes[r.Match.When]
	if !isKnown {
		prefixes = s.now.PathPrefixes(r.Match.When)
		s.prefixes[r.Match.When] = prefixes
	}
	return prefixes == nil || slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(q.plain, prefix) })
}

// isPublishedByAnother reports whether q is only another spelling of a request that a route other than j sends to p's servers.
// That route is judged by itself.
func (s *Audit) isPublishedByAnother(q probe, j int, p *protection) bool {
	q.path = q.plain
	plain, ok := s.run().deliver(q)
	return ok && plain.route != j && routeset.Intersect(s.now.Servers()[plain.route], p.servers)
}

// adviceForGuardsRequest is adviceFor if the guard matches q, but the route j gets it.
func (s *Audit) adviceForGuardsRequest(q probe, j int, p *protection) string {
	guard, open := p.guard, &s.now.Routes[j]
	switch {
	case !guard.IsServedAt(q.listener.Name), guard.OnlyRefuses():
		return "" // The gateway lets only a narrower route publish an internal path, and a refusal is meant to have exceptions.
	case j > p.at:
		return fmt.Sprintf("use one pool for both routes, or set `exact_spelling: true` in the `match` section of %s if your "+
			"application treats these spellings as different paths", guard.Name)
	case q.listener.IsForwardAuth && (open.HasPage || s.now.IsMaintenancePage(open)):
		return fmt.Sprintf("forward auth treats a 2xx response as permission, so respond with an error status such as 503, or keep "+
			"%s from that listener; if all requests are meant to pass, remove %s", open.Name, guard.Name)
	case s.isCanary(j, p.at):
		return fmt.Sprintf("give both routes the same access controls, policies, plans and prices; if %s is meant as an "+
			"exception, write its condition with `when`", open.Name)
	case s.isException(j, p.at), s.isDeclared(q, j, p):
		return ""
	}
	return fmt.Sprintf("narrow %s, or move it after %s, because the first matching route wins; if these requests are meant to be "+
		"open, add an earlier route that matches only these requests", open.Name, guard.Name)
}

// isDeclared reports whether an exception before the route j takes the plain spelling of q.
func (s *Audit) isDeclared(q probe, j int, p *protection) bool {
	q.path = q.plain
	first := s.run().router.Table.Match(&q)
	return first >= 0 && first < j && !s.now.Routes[first].TurnsAway() && s.isException(first, p.at)
}

// isCanary reports whether any client can choose the route j instead of the later route i, by a header or a query parameter.
// A route to the same pool that asks for a secret is an exception.
func (s *Audit) isCanary(j, i int) bool {
	canary, usual := &s.now.Routes[j], &s.now.Routes[i]
	fields := slices.Concat(canary.Match.Headers, canary.Match.Query)
	isChosenByClients := len(fields) > 0 && canary.Match.When == "" && canary.Allow == nil
	if j > i || !isChosenByClients || !canary.HasPool() || !usual.HasPool() {
		return false
	}
	if slices.ContainsFunc(fields, asksForASecret) && canary.Pools[0] == usual.Pools[0] {
		return false
	}
	return canary.Match.HasPathOf(&usual.Match) && s.now.Table().Covers(i, j)
}

// minSecret is the length from which a value is taken for a secret, whatever its field is called.
const minSecret = 16

// asksForASecret reports whether a client probably can't guess the value of a field, as it can for Upgrade: websocket.
func asksForASecret(f route.FieldMatch) bool {
	isLong := len(f.Value) >= minSecret && !strings.Contains(f.Value, "/") // Media types are long too.
	return isLong || (credential.Named(f.Name) && f.Value+f.Regex != "")
}

// isException reports whether the route j singles out a part of the later route i, as /admin/health does of /admin/*.
func (s *Audit) isException(j, i int) bool {
	own, guards := &s.now.Routes[j].Match, &s.now.Routes[i].Match
	start := routeset.FixedStart(own.Path)
	isBelow := strings.EqualFold(guards.Path, start+"*") && !own.HasPathOf(guards)
	return isBelow || s.now.Table().Covers(i, j) || !strings.HasPrefix(routeset.FixedStart(guards.Path), start)
}

// adviceForOtherHost is adviceFor if q has a host that the guard doesn't name. Many applications ignore the Host header.
func (s *Audit) adviceForOtherHost(q probe, j int, p *protection) string {
	guard, open := p.guard, &s.now.Routes[j]
	singlesOutPath := open.Match.HasPath() && routeset.Encloses(cmp.Or(guard.Match.Path, "/*"), open.Match.Path)
	if singlesOutPath || !open.RewritesLike(guard) || q.listener.IsForwardAuth && !s.mayShareProxiedServers(open, guard) {
		return ""
	}
	if s.isPublishedByAnother(q, j, p) {
		return ""
	}
	servesGuardsHost := slices.ContainsFunc(guard.Match.Hosts, func(host string) bool {
		return s.now.Table().NamesHost(j, sample.Host(host))
	})
	isWildcard := len(open.Match.Hosts) == 1 && routeset.IsWildcardHost(open.Match.Hosts[0])
	switch {
	case open.Match.Hosts == nil && guard.Match.HasPath():
		return fmt.Sprintf("remove `hosts` from %s, or set `hosts` on %s if the application serves each host separately", guard.Name, open.Name)
	case open.Match.Hosts == nil:
		return fmt.Sprintf("give both routes the same access controls, or set `hosts` on %s if the application serves each host "+
			"separately", open.Name)
	case isWildcard && !guard.Match.HasPath(): // A site for one host beside a wildcard says that the application tells hosts apart.
		return ""
	case servesGuardsHost || open.Rewrite.Host != "":
		return fmt.Sprintf("add that host to %s, or add a route for %s on that host if the path is meant to be public there",
			guard.Name, cmp.Or(guard.Match.Path, "/*"))
	}
	return "" // Two sites may well share servers.
}

// mayShareProxiedServers reports whether another proxy is likely to send the requests of both routes to the same servers.
// It is assumed to have separate servers for a host that is protected as a whole.
func (s *Audit) mayShareProxiedServers(open, guard *routeset.Route) bool {
	proxies := slices.ContainsFunc(s.now.Listeners, func(l routeset.Listener) bool { return !l.Decides })
	return guard.Match.HasPath() && (open.OnlyDecides || !proxies)
}

// adviceForGuardsRewrite is adviceFor if a client can send the path that the guard's rewrite produces.
func adviceForGuardsRewrite(open *routeset.Route, p *protection) string {
	guard := p.guard
	if !guard.Rewrite.ChangesPath() || open.Rewrite.ChangesPath() || open.Rewrite.Judge == routeset.JudgeClientPath {
		return ""
	}
	if open.Rewrite.Host != "" || guard.Rewrite.Host != "" {
		return ""
	}
	// A guard for a whole application is meant to have public parts, such as /health.
	hasOwnClients := !open.AdmitsAnyone() || guard.AdmitsAnyone()
	if p.path == "/*" && (routeset.IsOnePath(open.Match.Path) || open.Match.HasPath() && hasOwnClients) {
		return ""
	}
	return fmt.Sprintf("%s rewrites its paths to %s, so protect %s, or add an earlier route that rejects that path and set "+
		"`judge: client_path` in the `rewrite` section of %[1]s; if the path is meant to be public, set it on %[3]s instead",
		guard.Name, p.path, open.Name)
}
