package config

import (
	"cmp"
	"regexp/syntax"
	"slices"
	"strings"
)

// This file makes up requests that a route matches, so that warnings can try them.

// maxSamples bounds the texts that stand for one regular expression.
const maxSamples = 32

func (m *Match) sampleMethods() []string {
	if len(m.Methods) > 0 {
		return m.Methods
	}
	return []string{"GET", "POST", "PUT", "PATCH", "DELETE"}
}

// samplePaths returns at least one path that m matches, in which * and :name stand for themselves.
func (m *Match) samplePaths() []string {
	if expression, isRegex := strings.CutPrefix(m.Path, "~"); isRegex {
		return pathsLike(expression)
	}
	return []string{cmp.Or(m.Path, "/*")}
}

// pathsLike is samplePaths for a regular expression.
func pathsLike(expression string) (paths []string) {
	tree, err := syntax.Parse(expression, syntax.Perl)
	if err != nil {
		return []string{"/*"}
	}
	for _, text := range samplesOf(tree.Simplify()) {
		path := "/" + strings.TrimPrefix(text, "/")
		if strings.HasSuffix(path, "/") {
			path += "*"
		}
		paths = append(paths, path)
	}
	return paths
}

// samplesOf returns a short text that a regular expression matches, and then texts that differ from it in one choice each.
// So a route that guards only some of the expression's paths misses one of them.
func samplesOf(re *syntax.Regexp) (all []string) {
	var parts [][]string
	var firsts []string
	for i, sub := range re.Sub {
		parts = append(parts, samplesOf(sub))
		firsts = append(firsts, parts[i][0])
	}
	switch re.Op {
	case syntax.OpLiteral:
		all = []string{string(re.Rune)}
	case syntax.OpCharClass:
		all = samplesOfClass(re.Rune)
	case syntax.OpAlternate:
		all = slices.Concat(parts...)
	case syntax.OpQuest, syntax.OpStar:
		all = append(parts[0], "")
	case syntax.OpPlus:
		all = slices.Insert(parts[0], 1, strings.Repeat(firsts[0], 3))
	default:
		all = []string{strings.Join(firsts, "")}
		for i, part := range parts {
			for _, other := range part[1:] {
				all = append(all, strings.Join(firsts[:i], "")+other+strings.Join(firsts[i+1:], ""))
			}
		}
	}
	all = slices.Compact(all)
	return all[:min(len(all), maxSamples)]
}

// samplesOfClass returns a few characters of a class, whose ranges are pairs.
func samplesOfClass(ranges []rune) (all []string) {
	for pair := range slices.Chunk(ranges, 2) {
		low, high := max(pair[0], '-'), min(pair[1], 'z')
		if low <= high {
			all = append([]string{string(high), string(low), string((low + high) / 2)}, all...)
		}
	}
	if all == nil {
		return []string{""}
	}
	return all
}

// sampleRequest is a request with the host, method and fields that a route asks for.
type sampleRequest struct {
	match        *Match
	method, path string
}

func (s sampleRequest) Method() string                    { return cmp.Or(s.method, cmp.Or(s.match.Methods...), "GET") }
func (s sampleRequest) Host() string                      { return strings.ToLower(cmp.Or(s.match.Hosts...)) }
func (s sampleRequest) Path() string                      { return s.path }
func (s sampleRequest) Header(name string) (string, bool) { return wantedValue(s.match.Headers, name) }
func (s sampleRequest) Query(name string) (string, bool)  { return wantedValue(s.match.Query, name) }

func wantedValue(fields []FieldMatch, name string) (string, bool) {
	for _, f := range fields {
		if strings.EqualFold(f.Name, name) {
			return f.Value, true
		}
	}
	return "", false
}
