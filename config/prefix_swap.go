package config

import (
	"cmp"
	"regexp"
	"strings"
)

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

// hasOpaqueRegex reports whether r's regular expression does more than swap a prefix, so that its result is unknown.
func (r *Route) hasOpaqueRegex() bool {
	_, isSwap := r.prefixSwap()
	return r.Rewrite.Regex != "" && !isSwap
}

// stripsAPrefix reports whether r removes the first segments of its paths.
func (r *Route) stripsAPrefix() bool {
	swap, isSwap := r.prefixSwap()
	return r.Rewrite.StripPrefix != "" || isSwap && swap.from != ""
}

// rewritesLike reports whether r changes paths as another route does.
func (r *Route) rewritesLike(other *Route) bool {
	a, b := &r.Rewrite, &other.Rewrite
	if a.StripPrefix == b.StripPrefix && a.Prefix == b.Prefix && a.Regex == b.Regex && a.To == b.To {
		return true
	}
	own, isSwap := r.prefixSwap()
	others, isOthersSwap := other.prefixSwap()
	return isSwap && isOthersSwap && own == others
}
