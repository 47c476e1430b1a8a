package routeset

import (
	"regexp/syntax"
	"slices"
	"strings"

	"weir/internal/match/route"
)

// This file compares the patterns of paths. See package route for their syntax.

// IsOnePath reports whether a pattern matches only itself.
func IsOnePath(pattern string) bool { return pattern != "" && !strings.ContainsAny(pattern, "~*:{") }

// MayInclude reports whether a pattern may match paths that begin as those of another do.
func MayInclude(pattern, other string) bool {
	start, otherStart := FixedStart(pattern), FixedStart(other)
	return start == otherStart || strings.ContainsAny(pattern, "~*:{") && strings.HasPrefix(otherStart, start)
}

// Encloses reports whether a pattern is certain to match all paths of another.
func Encloses(pattern, other string) bool {
	if pattern == other || strings.HasPrefix(pattern, "~") {
		return pattern == other
	}
	own, isPrefix := segmentsOf(pattern)
	others, isOthersPrefix := segmentsOf(other)
	if isPrefix {
		others = others[:min(len(own), len(others))]
	}
	takes := func(a, b string) bool { return a == anySegment || a == b }
	return (isPrefix || !isOthersPrefix) && slices.EqualFunc(own, others, takes)
}

// FixedStart returns, in lower case, the text with which all paths of a pattern begin once they have a trailing slash.
func FixedStart(pattern string) string {
	if expression, isRegex := strings.CutPrefix(pattern, "~"); isRegex {
		re, err := syntax.Parse(expression, syntax.Perl)
		isAnchored := err == nil && re.Op == syntax.OpConcat && re.Sub[0].Op == syntax.OpBeginText
		if !isAnchored || re.Sub[1].Op != syntax.OpLiteral {
			return "/"
		}
		return strings.ToLower(string(re.Sub[1].Rune))
	}
	if i := strings.IndexAny(pattern, "*:{"); i >= 0 {
		return strings.ToLower(pattern[:i])
	}
	return strings.ToLower(strings.TrimSuffix(pattern, "/")) + "/"
}

// segmentsOf returns the segments of a pattern in their loose spelling, and whether more may follow them.
func segmentsOf(pattern string) (segments []string, isPrefix bool) {
	if pattern == "" || pattern[0] == '~' {
		pattern = enclosingPrefix(pattern)
	}
	pattern, isPrefix = strings.CutSuffix(pattern, "/*")
	segments = strings.FieldsFunc(route.Loosen(route.Fold(pattern)), func(c rune) bool { return c == '/' })
	for i, s := range segments {
		if isParameter(s) {
			segments[i] = anySegment
		}
	}
	return segments, isPrefix
}

func isParameter(segment string) bool {
	return strings.HasPrefix(segment, ":") || strings.HasPrefix(segment, "{")
}

// enclosingPrefix returns a pattern such as /users/* that has only the first, literal segments of another.
func enclosingPrefix(pattern string) string {
	start := strings.TrimPrefix(FixedStart(pattern), "/")
	return "/" + start[:strings.LastIndexByte(start, '/')+1] + "*"
}
