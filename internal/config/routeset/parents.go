package routeset

import (
	"path"
	"slices"
	"strings"

	"weir/internal/match/route"
)

// ClosedParent is a path such as /search, which a refusal for /search/… takes from the route that would serve it.
type ClosedParent struct {
	Path            string
	Refusal, Served int // indexes of the two routes
}

// ClosedParents returns those that don't look intended. A refusal for /admin/* before a broader route is meant to close /admin.
func (s *Set) ClosedParents() (all []ClosedParent) {
	table := s.Table()
	if table == nil {
		return nil
	}
	spellings := table.Spellings(func(i int) bool { return s.Routes[i].OnlyRefuses() && !s.Routes[i].Match.ExactSpelling })
	for i := range s.Routes {
		r := &s.Routes[i]
		if !r.OnlyRefuses() || s.IsMaintenancePage(r) {
			continue
		}
		parent, isDirectory := strings.CutSuffix(FixedStart(r.Match.Path), "/")
		if !isDirectory || parent == "" || strings.EqualFold(parent, r.Match.Path) {
			continue
		}
		request := &sampleRequest{match: &r.Match, path: parent}
		j := table.Match(request)
		isRespelled := j >= 0 && slices.ContainsFunc(spellings.Find(request, j), func(l route.Lookalike) bool { return l.Rule == i })
		if j == i {
			j = s.nextMatch(request, i)
		} else if !isRespelled {
			continue
		}
		if _, isHidden := s.Hidden()[j]; j < 0 || isHidden || s.Routes[j].TurnsAway() {
			continue
		}

		// Unlike a prefix, a regular expression seems to leave the parent to a broader route.
		isBroader := table.Matches(j, r.Match.Sample(path.Join(path.Dir(parent), "another-path")))
		if !isBroader || (isRespelled && r.Match.Path[0] == '~') {
			all = append(all, ClosedParent{Path: parent, Refusal: i, Served: j})
		}
	}
	return all
}

// nextMatch returns the first route after the given one that matches a request, or -1.
func (s *Set) nextMatch(request route.Head, after int) int {
	for j := after + 1; j < len(s.Routes); j++ {
		if s.Table().Matches(j, request) {
			return j
		}
	}
	return -1
}
