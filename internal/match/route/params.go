package route

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// braced matches a parameter as OpenAPI writes it.
var braced = regexp.MustCompile(`^\{[A-Za-z_][\w-]*\}$`)

// addBraced adds a segment of the pattern s that has a brace.
func (p *pattern) addBraced(s, text string) error {
	if !braced.MatchString(text) {
		return fmt.Errorf(`path %q: a parameter must be a whole segment, such as {id} or :id; otherwise, use "/prefix/*" or a regular expression after "~"`, s)
	}
	return p.addNamed(s, text[1:len(text)-1])
}

// Param returns a function that reads a pattern's parameter from a normalised path, or nil if there is no such parameter.
// The parameters of a regular expression are its groups, by name or by number. The value keeps the escapes that [Fold] keeps.
func Param(pathPattern, name string) func(path string) string {
	p, _ := parsePath(pathPattern) // An invalid pattern is reported when its rule is compiled.
	if p.re != nil {
		escaped := groupReader(p.re, name)
		if escaped == nil {
			return nil
		}
		return func(path string) string { return Fold(escaped(path)) }
	}
	index := slices.Index(p.segments, segment{text: name, param: true})
	if index < 0 {
		return nil
	}
	return func(path string) (value string) {
		path = Fold(path)
		if strings.Contains(path, EncodedSlash) && !p.matches(path) {
			path = DecodeSlashes(path)
		}
		path = strings.TrimPrefix(path, "/")
		for range index + 1 {
			value, path, _ = strings.Cut(path, "/")
		}
		return value
	}
}

// Group is [Param] for a group of a regular expression, but keeps escapes such as %2B. It returns nil for other patterns.
func Group(pathPattern, name string) func(path string) string {
	if p, _ := parsePath(pathPattern); p.re != nil {
		return groupReader(p.re, name)
	}
	return nil
}

func groupReader(re *regexp.Regexp, name string) func(path string) string {
	index, err := strconv.Atoi(name)
	if err != nil {
		index = re.SubexpIndex(name)
	}
	if index < 1 || index > re.NumSubexp() {
		return nil
	}
	blind := newBlindRegex(re).re // A protected route also gets other spellings of its paths.
	return func(path string) string {
		for _, re := range [...]*regexp.Regexp{re, blind} {
			for _, reading := range [...]string{path, DecodeSlashes(path)} {
				if groups := re.FindStringSubmatchIndex(Fold(reading)); groups != nil {
					return reading[unfoldedIndex(reading, groups[2*index]):unfoldedIndex(reading, groups[2*index+1])]
				}
			}
		}
		return ""
	}
}

// unfoldedIndex returns the index in path for an index in Fold(path). It returns 0 for a group that took no part in the match.
func unfoldedIndex(path string, folded int) (index int) {
	for range folded {
		if foldable(path[index:min(index+len("%2B"), len(path))]) == 0 {
			index += len("2B")
		}
		index++
	}
	return index
}
