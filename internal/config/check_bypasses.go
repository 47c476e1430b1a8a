package config

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"weir/internal/config/exposure"
	"weir/internal/config/yamltree"
	"weir/internal/match/expr"
)

// This file refuses routes whose guards a request can skip.

func (k *checker) checkBypasses() {
	k.checkTrustedProxies()
	routes := k.c.RouteSet()
	if routes.Table() == nil {
		return
	}
	audit := exposure.NewGuardAudit(k.c.forExposures())
	k.checkHiddenGuards(audit)
	for i := range k.c.Routes {
		if routes.Protects(&routes.Routes[i]) {
			k.checkDirectoryPath(audit, i)
			k.checkOmittedField(audit, i)
			k.checkForeignSyntax(audit, i)
		}
	}
	for _, e := range audit.Exposures() { // One route may open several others, so each exposure is a fault.
		path := fmt.Sprintf("routes[%d]", e.Route)
		n, _ := yamltree.Locate(k.root, path)
		k.faults.add(yamltree.PlaceOf(n), path, "%s", e.Message)
	}
}

// checkTrustedProxies refuses address lists if each client may state its own address.
func (k *checker) checkTrustedProxies() {
	onListener := func(l Listener) bool { return excludesAddresses(l.Allow, l.Deny) }
	onRoute := func(r Route) bool { return excludesAddresses(r.Allow, r.Deny) }
	if !slices.ContainsFunc(k.c.Listeners, onListener) && !slices.ContainsFunc(k.c.Routes, onRoute) {
		return
	}
	for i, p := range k.c.Trusted() {
		if p.Bits() == 0 {
			k.fault(fmt.Sprintf("trusted_proxies[%d]", i), "%s trusts every client to state its own address, so any client can skip "+
				"`allow` and `deny`: list only your proxies' addresses, or remove those lists if they are not meant to apply", p)
		}
	}
}

// excludesAddresses reports whether the lists keep any address out. Some errors advise an allow list that doesn't.
func excludesAddresses(allow, deny *[]string) bool {
	allowsAll := allow == nil || (slices.Contains(*allow, "0.0.0.0/0") && slices.Contains(*allow, "::/0"))
	return deny != nil || !allowsAll
}

func (k *checker) checkHiddenGuards(audit *exposure.Audit) {
	hidden := k.c.RouteSet().Hidden()
	for _, i := range slices.Sorted(maps.Keys(hidden)) {
		lacked := audit.LackedByHider(i)
		if lacked == "" {
			continue
		}
		by := hidden[i]
		k.fault(fmt.Sprintf("routes[%d]", i), "requests skip the %s of the route %s, because %s on line %s %s. If these requests are "+
			"meant to be open, remove %[2]s", lacked, k.c.Routes[i].Name, k.c.Routes[by].Name, k.line(fmt.Sprintf("routes[%d]", by)),
			k.c.howHidden(i, by))
	}
}

// gapOf returns a gap that the caller widens to what the route i seems to match.
func (k *checker) gapOf(i int) exposure.Gap {
	return exposure.Gap{Route: i, Meant: k.c.Routes[i].Match.plain()}
}

// checkDirectoryPath refuses a path such as /staff/ if a later route serves the paths below it. In nginx, it is a prefix.
func (k *checker) checkDirectoryPath(audit *exposure.Audit, i int) {
	r := &k.c.Routes[i]
	if !r.Match.NamesDirectory() {
		return
	}
	gap := k.gapOf(i)
	gap.Meant.Path += "*"
	if open := audit.OpenRouteIn(gap); open != "" {
		k.fault(fmt.Sprintf("routes[%d].match.path", i), "%s", DirectoryAdvice(r, open))
	}
}

// NamesDirectory reports whether m's path ends in a slash that makes no difference.
func (m *Match) NamesDirectory() bool {
	return len(m.Path) > 1 && m.Path[0] == '/' && strings.HasSuffix(m.Path, "/") && !m.ExactSpelling
}

// DirectoryAdvice says that r protects only its own path, and that the paths below it go to the route named open.
func DirectoryAdvice(r *Route, open string) string {
	return fmt.Sprintf("the route %s protects only %s, and the paths below it go to the route %s: write %[2]s* to protect those too, "+
		"or remove the trailing slash to leave them open", r.Name, r.Match.Path, open)
}

// checkOmittedField refuses a condition that a client can make fail by omitting a field, because a failed condition is false.
func (k *checker) checkOmittedField(audit *exposure.Audit, i int) {
	r := &k.c.Routes[i]
	if r.Match.When == "" {
		return
	}
	field, isParsed, fails := expr.FailsWithout(k.known.exprs.env, r.Match.When)
	if !fails {
		return
	}
	gap := k.gapOf(i)
	kind := "header"
	if field.IsHeader() {
		gap.WithoutHeader = field.Name
	} else {
		kind = "query parameter"
		gap.WithoutParameter = field.Name
	}
	open := audit.OpenRouteIn(gap)
	if open == "" {
		return
	}
	isPresent := fmt.Sprintf("%q in %s", field.Name, field.Map)
	cure := fmt.Sprintf("read the value as `%s[?%q].orValue(\"\")`", field.Map, field.Name)
	if isParsed {
		cure = "start the condition with `!(" + isPresent + ") ||`"
	}
	k.fault(fmt.Sprintf("routes[%d].match.when", i), "the condition fails without the %s %s, so such a request skips the route %s and "+
		"goes to the route %s: %s. If that is intended, start the condition with `%s &&`", kind, field.Name, r.Name, open, cure, isPresent)
}

// checkForeignSyntax refuses a match in another router's syntax if a later route serves the requests that it seems to match.
func (k *checker) checkForeignSyntax(audit *exposure.Audit, i int) {
	r := &k.c.Routes[i]
	if j := slices.IndexFunc(r.Match.Methods, WildcardMethod.MatchString); j >= 0 {
		gap := k.gapOf(i)
		gap.Meant.Methods = nil
		if open := audit.OpenRouteIn(gap); open != "" {
			k.fault(fmt.Sprintf("routes[%d].match.methods[%d]", i, j), "the route %s matches only a method that is literally named %s, so "+
				"other methods go to the route %s: remove `methods` to protect all, or list each method that needs protection",
				r.Name, r.Match.Methods[j], open)
		}
	}
	if ForeignPath.MatchString(r.Match.Path) {
		gap := k.gapOf(i)
		gap.Meant.Path = directoryBeforeForeignSyntax(r.Match.Path) + "*"
		if open := audit.OpenRouteIn(gap); open != "" {
			k.fault(fmt.Sprintf("routes[%d].match.path", i), "the path uses another router's syntax, so the requests for the route %s go "+
				"to the route %s: use a form such as /users/{id}, /users/* or ~^/users$. To match these characters literally, "+
				"escape them in a regular expression", r.Name, open)
		}
	}
}

// directoryBeforeForeignSyntax returns /users/ for /users/[id].
func directoryBeforeForeignSyntax(path string) string {
	fixed := path[:strings.IndexAny(path, "[($~")]
	return cmp.Or(fixed[:strings.LastIndexByte(fixed, '/')+1], "/")
}

// WildcardMethod finds what other routers read as several methods.
var WildcardMethod = regexp.MustCompile(`^(?i:any|all)$|[*|]`)

// ForeignPath finds /[id], /x(.:format), /x$ and a regular expression that does not start with a slash, such as ~^x.
var ForeignPath = regexp.MustCompile(`^/.*(\(\.:|\$$)|^(/.*)?/\[.*\]|^~\^[A-Za-z0-9]([^?*|]|$)[^|]*$`)
