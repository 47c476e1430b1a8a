package exposure

import (
	"slices"
	"strings"

	"weir/internal/config/routeset"
	"weir/internal/config/sample"
)

// protection is a path of an application that a route keeps some clients from, or limits.
type protection struct {
	guard   *routeset.Route
	at      int             // This is guard's index in its configuration.
	path    string          // This is a pattern for the paths that endpoints get.
	servers []string        // The application runs on these in guard's configuration.
	site    *routeset.Route // If guard only refuses, this route serves the rest of the application. It may be nil.
	limits  []string        // These policies, prices and plans single out its requests.

	// These say what an edit has done to guard.
	successor int             // This current route protects guard's requests, or it is -1.
	edited    *routeset.Route // This is the successor if it has guard's name. Its access controls count as well as guard's.
	isLost    bool            // The edit has removed guard, or has changed its match.
	movedTo   []string        // The application runs on these servers now.
}

// spellingsOf returns path, and its variants if p's guard protects them.
func (p *protection) spellingsOf(path string) []string {
	if m := &p.guard.Match; m.ExactSpelling || !m.HasPath() && p.path == "/*" {
		return []string{path}
	}
	return sample.Spellings(path)
}

// isReplacedBy reports whether r protects p's path in its own way, so that it is meant for other clients.
// Access controls that the rest of the site has as well don't replace a refusal.
func (p *protection) isReplacedBy(r *routeset.Route) bool {
	admitsOnlySome := r.Allow != nil || r.Auth != nil && !r.Auth.Optional
	singlesOutPath := r.Match.HasPathOf(&p.guard.Match) || r.EndpointPattern() == p.path
	isStricterThanSite := p.guard.OnlyRefuses() && (p.site == nil || p.site.LackedGuard(r) != "")
	return admitsOnlySome && r.LackedGuard(p.guard) != "" && (singlesOutPath || isStricterThanSite)
}

// isForAnotherSite reports whether r sends a Host header that is not one of the guard's.
func (p *protection) isForAnotherSite(r *routeset.Route) bool {
	sentHost, _, _ := strings.Cut(r.Rewrite.Host, ":")
	isGuardsHost := func(host string) bool {
		suffix, isWildcard := strings.CutPrefix(host, "*")
		return strings.EqualFold(host, sentHost) || isWildcard && strings.HasSuffix(sentHost, suffix)
	}
	isSentAlike := r.Rewrite.Host == "" || strings.EqualFold(r.Rewrite.Host, p.guard.Rewrite.Host)
	return !isSentAlike && !slices.ContainsFunc(p.guard.Match.Hosts, isGuardsHost)
}
