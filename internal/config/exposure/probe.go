package exposure

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"weir/internal/config/routeset"
	"weir/internal/config/sample"
	"weir/internal/match/route"
	"weir/internal/match/routing"
)

// probe is a made-up request. It is a [route.Respellable].
type probe struct {
	conditions
	listener     *routeset.Listener
	host, method string
	path         string
	plain        string // This is the path as the routes spell it.
	skipsPages   bool   // It passes maintenance pages.
	route        string // [dryRun.deliver] sets it to the name of the route that serves the probe.
}

func (q *probe) Method() string                    { return q.method }
func (q *probe) Host() string                      { return q.host }
func (q *probe) Path() string                      { return q.path }
func (q *probe) SetPath(path string)               { q.path = path }
func (q *probe) Header(name string) (string, bool) { return routeset.WantedValue(q.headers, name) }
func (q *probe) Query(name string) (string, bool)  { return routeset.WantedValue(q.query, name) }

// describe names the parts of q that matter in c. It omits the values of fields, which may be secrets.
func (q *probe) describe(c *Config) string {
	text := q.method + " " + q.path
	if q.host != sample.OtherHost {
		text += " on " + q.host
	}
	if len(c.Listeners) > 1 {
		text += " at the listener " + q.listener.Name
	}
	for _, f := range q.headers {
		text += ", with the header " + f.Name
	}
	for _, f := range q.query {
		text += ", with the query parameter " + f.Name
	}
	if cmp.Or(q.expressions...) != "" {
		text += ", if it meets the `when` condition"
	}
	return text
}

// conditions has the fields of a probe, and the expressions that are true for it. All other expressions are false.
type conditions struct {
	headers, query []route.FieldMatch
	expressions    []string
}

// conditionsMatching returns conditions that satisfy the matches. Where they contradict each other, the first one wins.
func conditionsMatching(matches ...*routeset.Match) (c conditions) {
	for _, m := range matches {
		c.headers = withFields(c.headers, m.Headers)
		c.query = withFields(c.query, m.Query)
		c.expressions = append(c.expressions, m.When)
	}
	return c
}

func (c *conditions) holds(expression string) bool {
	return expression == "" || slices.Contains(c.expressions, expression)
}

// withFields adds a value for each wanted field that fields lacks.
func withFields(fields, wanted []route.FieldMatch) []route.FieldMatch {
	for _, f := range wanted {
		if _, exists := routeset.WantedValue(fields, f.Name); exists {
			continue
		}
		if f.Regex != "" {
			f.Value = cmp.Or(sample.Texts(f.Regex)...)
		}
		fields = append(fields, f)
	}
	return fields
}

// probePaths makes up paths and follows them through rewrites.
type probePaths struct {
	*sample.Paths
	regexes map[string]*regexp.Regexp
}

func newProbePaths() *probePaths {
	return &probePaths{Paths: sample.NewPaths(), regexes: map[string]*regexp.Regexp{}}
}

// rewritten returns the path that r's endpoints get for a client's path.
func (p *probePaths) rewritten(r *routeset.Route, path string) string {
	w := &r.Rewrite
	if !w.ChangesPath() {
		return path
	}
	if w.Regex != "" && p.regexes[w.Regex] == nil {
		p.regexes[w.Regex] = regexp.MustCompile(w.Regex) // The expression is validated.
	}
	rewrite := routing.PathRewrite{Strip: w.StripPrefix, Prefix: w.Prefix, Regex: p.regexes[w.Regex], To: w.To}
	return string(rewrite.Append(nil, path))
}

// ownPaths returns some paths that r matches, including some that its rewrite changes.
func (p *probePaths) ownPaths(r *routeset.Route) []string {
	all := p.Common(r.Match.Path, "")
	if w := &r.Rewrite; w.Regex != "" {
		all = slices.Concat(p.Common(r.Match.Path, "~"+w.Regex), all)
	} else if w.StripPrefix != "" {
		all = slices.Concat(p.Common(r.Match.Path, strings.TrimSuffix(w.StripPrefix, "/")+"/*"), all)
	}
	return all
}

// sources returns some paths that r matches and rewrites to target.
func (p *probePaths) sources(r *routeset.Route, target string) []string {
	if !r.Rewrite.ChangesPath() {
		return []string{target}
	}
	return slices.DeleteFunc(p.guesses(r, target), func(path string) bool { return p.rewritten(r, path) != target })
}

// guesses returns paths that r matches, and might rewrite to target. It joins each start of r's paths with each end of target.
func (p *probePaths) guesses(r *routeset.Route, target string) (found []string) {
	add := func(path string) {
		if path = cmp.Or(path, "/"); !slices.Contains(found, path) && p.Matches(r.Match.Path, path) {
			found = append(found, path)
		}
	}
	for _, own := range p.ownPaths(r) {
		for _, end := range segmentEnds(own) {
			for _, start := range segmentEnds(target) {
				add(own[:end] + target[start:])
			}
		}
	}
	if strip := r.Rewrite.StripPrefix; strip != "" { // Stripping /v1 also turns /v1admin into /admin.
		add(strip + target[1:])
	}
	return found
}

// segmentEnds returns the positions of path's slashes, and its length.
func segmentEnds(path string) (ends []int) {
	for i := range len(path) {
		if path[i] == '/' {
			ends = append(ends, i)
		}
	}
	return append(ends, len(path))
}

// endpointPatterns returns patterns for the paths that r's endpoints get. For a rewrite that does more than swap a prefix,
// they are derived from examples.
func (p *probePaths) endpointPatterns(r *routeset.Route) (all []string) {
	if r.SwapsAPrefix() || !r.Rewrite.ChangesPath() {
		return []string{r.EndpointPattern()}
	}
	for _, own := range p.ownPaths(r) {
		pattern := p.rewritten(r, own)
		if prefix, isOpenEnded := strings.CutSuffix(pattern, "/"+sample.Word); isOpenEnded && p.Matches(r.Match.Path, own+"/"+sample.Word) {
			pattern = prefix + "/*"
		}
		isKnown := slices.ContainsFunc(all, func(known string) bool { return routeset.Encloses(known, pattern) })
		if !isKnown && route.ParsePath(pattern) == nil {
			all = append(all, pattern)
		}
	}
	if all == nil {
		return []string{r.EndpointPattern()}
	}
	return all
}
