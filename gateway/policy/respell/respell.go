// Package respell finds the policies whose conditions name a request's path in another spelling: see [route.Loosen].
package respell

import (
	"slices"
	"strings"

	"weir/internal/config"
	"weir/internal/match/expr"
	"weir/internal/match/route"
)

// Index has the paths that policies name. It is immutable.
type Index struct {
	named map[string][]Spelling // by their loose form
	exact map[string]bool       // These routes tell spellings apart.
}

// Spelling is a path as a policy's condition writes it.
type Spelling struct{ Policy, Path string }

// New returns the index of a configuration, or nil if no policy depends on the path.
func New(c *config.Config) *Index {
	x := &Index{named: map[string][]Spelling{}, exact: map[string]bool{}}
	countsPaths := false
	for i := range c.Policies {
		p := &c.Policies[i]
		countsPaths = countsPaths || CountsLoosely(p)
		if !strings.Contains(p.When, "path") {
			continue
		}
		for _, path := range expr.PathLiterals(p.When) {
			loose := route.Loosen(path)
			x.named[loose] = append(x.named[loose], Spelling{Policy: p.Name, Path: path})
		}
	}
	if !countsPaths && len(x.named) == 0 {
		return nil
	}
	for i := range c.Routes {
		if c.Routes[i].Match.ExactSpelling {
			x.exact[c.Routes[i].Name] = true
		}
	}
	return x
}

// CountsLoosely reports whether a policy has one count for all spellings of a path.
func CountsLoosely(p *config.Policy) bool {
	return p.PathSpellings != "apart" && slices.Contains(p.Dimensions, "path")
}

// maxDepth bounds the segments of a path that are compared.
const maxDepth = 16

// Find returns the loose form of a path on a route, and the spellings in which policies name it or a prefix of it.
// Only the longest path that a policy names counts, so that an exception stays one.
func (x *Index) Find(routeName, path string) (loose string, found []Spelling) {
	if x.exact[routeName] || !strings.HasPrefix(path, "/") {
		return path, nil
	}
	loose = route.Loosen(path)
	for end, depth := 1, 0; end <= len(loose) && depth < maxDepth; end++ {
		if end < len(loose) && loose[end] != '/' {
			continue
		}
		depth++
		rest := loose[end:]
		for _, named := range x.named[loose[:end]] {
			found = slices.DeleteFunc(found, func(s Spelling) bool { return s.Policy == named.Policy })
			switch {
			case path == named.Path, rest != "" && strings.HasPrefix(path, named.Path): // the policy has seen this spelling
			case rest == "" && strings.HasSuffix(named.Path, "/") && !strings.HasSuffix(path, "/"): // /items is not below /items/
			case rest == "":
				found = append(found, named)
			default:
				found = append(found, Spelling{Policy: named.Policy, Path: strings.TrimSuffix(named.Path, "/") + rest})
			}
		}
	}
	return loose, found
}
