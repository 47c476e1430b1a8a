package lint

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"weir/internal/config"
	"weir/internal/config/routeset"
	"weir/internal/match/expr"
	"weir/internal/match/route"
)

// This file finds rewrites that do something else than they seem to.

// warnOfOldPaths finds the policies that name a path as clients send it, on a route that judges the rewritten one.
func (c linter) warnOfOldPaths(warn warnFunc) {
	var judging []*config.Route
	for i := range c.Routes {
		if c.Routes[i].Rewrite.Judge == "new_path" {
			judging = append(judging, &c.Routes[i])
		}
	}
	for i := 0; i < len(c.Policies) && judging != nil; i++ {
		p := &c.Policies[i]
		for _, path := range namedPaths(p) {
			hides := func(r *config.Route) bool {
				return (len(p.Routes) == 0 || slices.Contains(p.Routes, r.Name)) && rewritesAway(r, path)
			}
			if j := slices.IndexFunc(judging, hides); j >= 0 {
				warn(fmt.Sprintf("policies[%d]", i), "the policy %s refers to the path %s, but sees only rewritten "+
					"paths on the route %s: use the path that the endpoint receives", p.Name, path, judging[j].Name)
				break
			}
		}
	}
}

// namedPaths returns the paths that a policy's expressions compare with.
func namedPaths(p *config.Policy) []string {
	var expressions []string
	for _, e := range p.Expressions() {
		expressions = append(expressions, e)
	}
	return expr.PathLiterals(strings.Join(expressions, " "))
}

// rewritesAway reports whether a path is one that r takes and changes.
func rewritesAway(r *config.Route, path string) bool {
	w := &r.Rewrite
	result := r.EndpointPattern()
	isNewPath := result != "/*" && routeset.MayInclude(result, path)
	if isNewPath || !routeset.MayInclude(cmp.Or(r.Match.Path, "/*"), path) {
		return false
	}
	matches, _ := regexp.MatchString(w.Regex, path) // The expression is validated.
	return w.Prefix != "" || route.TrimPrefix(path, w.StripPrefix) != path || w.Regex != "" && matches
}

var bracedName = regexp.MustCompile(`\$?\{(path\.)?([\w-]+)\}`)

// warnOfLiteralParameters finds path parameters in places where they stay text.
func (c linter) warnOfLiteralParameters(warn warnFunc) {
	for i := range c.Routes {
		r := &c.Routes[i]
		if !strings.Contains(r.Match.Path, "/{") && !strings.Contains(r.Match.Path, "/:") {
			continue
		}
		check := func(key, text string, isTemplate bool, advice string) {
			for _, m := range bracedName.FindAllStringSubmatch(text, -1) {
				isParameter := strings.Contains(r.Match.Path, "/{"+m[2]+"}") || strings.Contains(r.Match.Path+"/", "/:"+m[2]+"/")
				isFilledIn := m[0][0] == '$' && (isTemplate || m[1] == "")
				if isParameter && !isFilledIn {
					warn(fmt.Sprintf("routes[%d].%s", i, key), "the path parameter %s is not expanded here: %s", m[0], advice)
				}
			}
		}
		const useGroups = `use a capture group, as in rewrite: {regex: "^/old/([^/]+)", to: "/new/$1"}`
		check("rewrite.strip_prefix", r.Rewrite.StripPrefix, false, useGroups)
		check("rewrite.to", r.Rewrite.To, false, useGroups)
		if r.Redirect != nil {
			check("redirect.to", r.Redirect.To, true, "use ${path.NAME}")
		}
		if r.Respond != nil {
			check("respond.body", r.Respond.Body, false, "send the value in a header, using the route's `response` section")
		}
	}
}

// warnOfUnstrippedPrefixes finds the routes whose strip_prefix misses all their paths, or the prefix without its trailing slash.
func (c linter) warnOfUnstrippedPrefixes(warn warnFunc) {
	routes := c.RouteSet()
	for i := range c.Routes {
		r := &c.Routes[i]
		strip := r.Rewrite.StripPrefix
		if strip == "" || !r.Match.HasPath() {
			continue
		}
		path := fmt.Sprintf("routes[%d].rewrite.strip_prefix", i)
		if !mayStartWith(r.Match.Path, strip) {
			warn(path, "the route %s strips nothing, because no path that matches %s starts with %s: correct or remove `strip_prefix`",
				r.Name, r.Match.Path, strip)
			continue
		}
		bare, hasSlash := strings.CutSuffix(strip, "/")
		if !hasSlash || r.Match.Path != strip+"*" || routes.Table() == nil {
			continue
		}
		if first := routes.Table().Match(routes.Routes[i].Match.Sample(bare)); first < 0 || first >= i {
			warn(path, "the route %s also matches %s, and does not strip that path: write `strip_prefix: %[2]s`, "+
				"or add an earlier route for that path", r.Name, bare)
		}
	}
}

// mayStartWith reports whether a path that matches a pattern may start with a prefix.
func mayStartWith(pattern, prefix string) bool {
	start := pattern
	if pattern[0] == '~' {
		start, prefix = routeset.FixedStart(pattern), strings.ToLower(prefix)
	} else if i := strings.IndexAny(pattern, "*:{"); i >= 0 {
		start = pattern[:i]
	}
	return route.TrimPrefix(start, prefix) != start || !routeset.IsOnePath(pattern) && route.TrimPrefix(prefix, start) != prefix
}
