package request

import "weir/internal/match/route"

// PathSet matches a request as if it had another path, in any spelling. It is immutable.
type PathSet struct {
	Table     *route.Table
	Spellings *route.Spellings
}

// PathMatch is the result of [PathSet.Match].
type PathMatch struct {
	Rule       int               // It is the first rule that matches, or -1.
	Lookalikes []route.Lookalike // These rules match only another spelling.
	Path       string            // It is the path as the rules saw it.
}

// Match matches r with the given normalized path, and leaves r unchanged. A method that is not empty replaces the request's.
func (s PathSet) Match(r *Request, normal, method string) (m PathMatch) {
	ownNormal, ownPath := r.NormalPath, r.path
	r.NormalPath = normal
	m.Rule, _ = r.Match(s.Table, method)
	m.Lookalikes = r.Lookalikes(s.Spellings, m.Rule, method)
	m.Path = r.path
	r.NormalPath, r.path = ownNormal, ownPath
	return m
}
