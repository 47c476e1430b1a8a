// Package sample makes up hosts, paths and values that match the patterns of routes.
package sample

import (
	"cmp"
	"slices"
	"strings"

	"weir/internal/match/route"
)

// Word stands for any label of a host, or any segment of a path.
const Word = "example"

// OtherHost is a host that no route names.
const OtherHost = Word + ".invalid"

// Host returns a host that matches a pattern.
func Host(pattern string) string { return strings.ToLower(strings.Replace(pattern, "*", Word, 1)) }

// Paths finds paths for valid patterns, and caches its results. The caller must not change them.
type Paths struct {
	tables map[string]*route.Table
	common map[[2]string][]string
}

// NewPaths returns a Paths with an empty cache.
func NewPaths() *Paths {
	return &Paths{tables: map[string]*route.Table{}, common: map[[2]string][]string{}}
}

// Matches reports whether a pattern matches a path.
func (p *Paths) Matches(pattern, path string) bool {
	table, isCached := p.tables[pattern]
	if !isCached {
		table, _ = route.Compile([]route.Rule{{Path: pattern}}) // An invalid pattern matches nothing.
		p.tables[pattern] = table
	}
	return table != nil && table.Matches(0, pathOnly(path))
}

// Common returns some paths that match both patterns. For a regular expression, it may find none although there are some.
func (p *Paths) Common(a, b string) []string {
	found, isCached := p.common[[2]string{a, b}]
	if isCached {
		return found
	}
	for _, path := range slices.Concat(candidates(a, b), candidates(b, a)) {
		if !slices.Contains(found, path) && p.Matches(a, path) && p.Matches(b, path) {
			found = append(found, path)
		}
	}
	p.common[[2]string{a, b}] = found
	return found
}

// candidates returns guesses for a, adapted to b.
func candidates(a, b string) (all []string) {
	others := guesses(b)
	for _, own := range guesses(a) {
		for _, other := range others {
			all = append(all, overlay(own, other))
		}
		if isRegex(a) && len(others) > 0 { // It may be about the end of the path, as \.env$ is.
			directory := strings.TrimSuffix(strings.TrimSuffix(others[0], Word), "/")
			all = append(all, own, directory+own)
		}
	}
	return all
}

func isRegex(pattern string) bool { return strings.HasPrefix(pattern, "~") }

// guesses returns paths that a pattern is likely to match. A prefix yields several depths, because other routes may take some.
func guesses(pattern string) (all []string) {
	if isRegex(pattern) {
		for _, text := range Texts(pattern[1:]) {
			path := "/" + strings.TrimPrefix(text, "/")
			all = append(all, path, strings.TrimSuffix(path, "/")+"/"+Word)
		}
		return all
	}
	pattern, isPrefix := strings.CutSuffix(cmp.Or(pattern, "/*"), "/*")
	segments := strings.Split(pattern, "/")
	for i, s := range segments {
		if strings.HasPrefix(s, ":") || strings.HasPrefix(s, "{") {
			segments[i] = Word
		}
	}
	path := strings.Join(segments, "/")
	if !isPrefix {
		return []string{path}
	}
	return []string{path + "/" + Word, cmp.Or(path, "/"), path + strings.Repeat("/"+Word, 3)}
}

// overlay returns a with the segments of b wherever a has a made-up one. A root path adds nothing to the other one.
func overlay(a, b string) string {
	switch {
	case a == "/":
		return b
	case b == "/":
		return a
	}
	segments := strings.Split(a, "/")
	for i, s := range strings.Split(b, "/") {
		if i == len(segments) {
			segments = append(segments, s)
		} else if segments[i] == Word {
			segments[i] = s
		}
	}
	return strings.Join(segments, "/")
}

// Spellings returns path, followed by variants that many applications treat alike: see [route.Loosen].
func Spellings(path string) []string {
	all := []string{path}
	segments := strings.Split(path, "/")
	for i, s := range segments {
		other := strings.ToUpper(s)
		if other == s {
			other = strings.ToLower(s)
		}
		if other != s && s != Word {
			segments[i] = other
			all = append(all, strings.Join(segments, "/"))
			segments[i] = s
		}
	}
	if !strings.HasSuffix(path, "/") {
		all = append(all, path+"/")
	}
	return all
}

// pathOnly is a [route.Head] for rules that have only a path.
type pathOnly string

func (p pathOnly) Path() string               { return string(p) }
func (pathOnly) Method() string               { return "" }
func (pathOnly) Host() string                 { return "" }
func (pathOnly) Header(string) (string, bool) { return "", false }
func (pathOnly) Query(string) (string, bool)  { return "", false }
