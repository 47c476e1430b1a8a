package routeset

import (
	"cmp"
	"regexp"
	"strings"

	"weir/internal/match/route"
)

// Rewrite says how a route changes requests.
type Rewrite struct {
	StripPrefix, Prefix string
	Regex, To           string
	Host, Method        string
	Judge               string // It is JudgeNewPath, JudgeClientPath or empty.
}

// The values of [Rewrite.Judge].
const (
	JudgeNewPath    = "new_path"
	JudgeClientPath = "client_path"
)

// ChangesPath reports whether endpoints may get another path than the client sent.
func (w *Rewrite) ChangesPath() bool { return w.StripPrefix != "" || w.Prefix != "" || w.Regex != "" }

// EndpointPattern returns a pattern that matches at least the paths which r's rewrite makes.
func (r *Route) EndpointPattern() string {
	w := &r.Rewrite
	pattern := cmp.Or(r.Match.Path, "/*")
	strip, prefix := strings.TrimSuffix(w.StripPrefix, "/"), strings.TrimSuffix(w.Prefix, "/")
	switch swap, isSwap := r.prefixSwap(); {
	case !w.ChangesPath():
	case isSwap:
		pattern = cmp.Or(swap.to+pattern[len(swap.from):], "/")
	case w.Regex != "":
		pattern = w.patternOfResult()
	case strings.HasPrefix(pattern, "~^"+strip+"/"):
		pattern = "~^" + prefix + pattern[len("~^"+strip):]
	default:
		pattern = prefix + "/*"
	}
	if route.ParsePath(pattern) != nil {
		return "/*"
	}
	return pattern
}

// EndpointRule adapts r's rule to the requests that its endpoints get. isKnown is false if a rewrite may make any path.
func (r *Route) EndpointRule(rule route.Rule) (_ route.Rule, isKnown bool) {
	rule.Path = r.EndpointPattern()
	if r.Rewrite.Method != "" && rule.Methods != nil {
		rule.Methods = []string{r.Rewrite.Method}
	}
	return rule, rule.Path != "/*" || !r.Rewrite.ChangesPath()
}

// patternOfResult returns a pattern for the paths that w's regular expression makes.
func (w *Rewrite) patternOfResult() string {
	fixed, _, hasGroups := strings.Cut("/"+strings.TrimPrefix(w.To, "/"), "$")
	switch {
	case !strings.HasPrefix(w.Regex, "^"), w.StripPrefix+w.Prefix != "":
		return "/*"
	case !hasGroups && strings.HasSuffix(w.Regex, "$"):
		return fixed
	}
	return fixed[:strings.LastIndex(fixed, "/")] + "/*"
}

// mountsAnApplication reports whether r serves an application below a prefix that it strips, and not a whole site.
func (r *Route) mountsAnApplication() bool {
	return r.stripsAPrefix() && r.Match.HasPath()
}

// prefixSwap is a rewrite that replaces the first segments of a path. Neither prefix ends with a slash.
type prefixSwap struct{ from, to string }

// swapRegex splits a regular expression into its anchor, its literal segments and what follows them.
var swapRegex = regexp.MustCompile(`^(?:\(\?i\))?(\^?)((?:/[\w~-]+)*)(.*?)\$?$`)

// swapTails lists what may follow the literal segments. group has the rest of the path, with or without its first slash.
var swapTails = map[string]struct {
	group    string
	hasSlash bool
}{
	"/(.*)":       {group: "1"},
	"/(.+)":       {group: "1"},
	"/?(.*)":      {group: "1"},
	"(/|$)(.*)":   {group: "2"},
	"(?:/|$)(.*)": {group: "1"},
	"(/.*)?":      {group: "1", hasSlash: true},
	"(.*)":        {group: "1", hasSlash: true},
	"(/.*)":       {group: "1", hasSlash: true},
	"/":           {}, // The rest of the path is left in place.
}

var literalPrefix = regexp.MustCompile(`^(/[\w~.-]+)*$`)

// prefixSwap reports whether r's rewrite only replaces whole first segments, in all of r's paths. Then each new path comes from
// exactly one. Without a rewrite, both prefixes are empty.
func (r *Route) prefixSwap() (swap prefixSwap, ok bool) {
	switch w := &r.Rewrite; {
	case w.Regex == "":
		swap, ok = prefixSwap{from: strings.TrimSuffix(w.StripPrefix, "/"), to: strings.TrimSuffix(w.Prefix, "/")}, true
	case w.StripPrefix+w.Prefix == "":
		swap, ok = swapOfRegex(w.Regex, w.To)
	}
	return swap, ok && strings.HasPrefix(cmp.Or(r.Match.Path, "/*")+"/", swap.from+"/")
}

// swapOfRegex recognizes the usual ways to swap a prefix in nginx, such as ^/app(/|$)(.*) and /$2.
func swapOfRegex(regex, to string) (prefixSwap, bool) {
	parts := swapRegex.FindStringSubmatch(regex)
	if parts == nil {
		return prefixSwap{}, false
	}
	tail, isKnown := swapTails[parts[3]]
	usesRest := parts[1] == "^" && strings.HasSuffix(regex, "/") // Without the anchor, later segments would be replaced too.
	if tail.group != "" {
		to, usesRest = strings.CutSuffix(strings.Replace(to, "${"+tail.group+"}", "$"+tail.group, 1), "$"+tail.group)
	}
	prefix, endsSegment := strings.CutSuffix(to, "/")
	joins := endsSegment != tail.hasSlash || prefix == ""
	return prefixSwap{from: parts[2], to: prefix}, isKnown && usesRest && joins && literalPrefix.MatchString(prefix)
}

// SwapsAPrefix reports whether r's rewrite at most replaces whole first segments, in all of r's paths.
func (r *Route) SwapsAPrefix() bool {
	_, isSwap := r.prefixSwap()
	return isSwap
}

// HasOpaqueRegex reports whether r's regular expression does more than swap a prefix, so that its result is unknown.
func (r *Route) HasOpaqueRegex() bool { return r.Rewrite.Regex != "" && !r.SwapsAPrefix() }

// stripsAPrefix reports whether r removes the first segments of its paths.
func (r *Route) stripsAPrefix() bool {
	swap, isSwap := r.prefixSwap()
	return r.Rewrite.StripPrefix != "" || isSwap && swap.from != ""
}

// RewritesLike reports whether r changes paths as another route does.
func (r *Route) RewritesLike(other *Route) bool {
	a, b := &r.Rewrite, &other.Rewrite
	if a.StripPrefix == b.StripPrefix && a.Prefix == b.Prefix && a.Regex == b.Regex && a.To == b.To {
		return true
	}
	own, isSwap := r.prefixSwap()
	others, isOthersSwap := other.prefixSwap()
	return isSwap && isOthersSwap && own == others
}
