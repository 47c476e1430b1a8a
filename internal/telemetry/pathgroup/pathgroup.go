// Package pathgroup sorts a route's requests into a bounded number of groups, such as GET /api/orders/*.
//
// A group is the method and the first segments of the path. Identifiers, and segments that are long or look random, become *.
// No spelling tells a user's name from a word, so a group also needs traffic. Until it has some, its requests count in the
// next shorter group: /users/ann in /users/*, and that in /*.
//
// The table is set-associative, and each set counts its groups as in the frequent-items algorithm of Misra and Gries.
// A new path competes only with the quietest group of one set, so a scanner can't crowd out the busy ones.
package pathgroup

import (
	"net/http"
	"strings"
	"sync/atomic"
)

const (
	depth = 4 // segments of a group, not counting a last * for the rest

	sets      = 256
	ways      = 4
	leastHits = 3 // for a path to become a group
	mostHits  = 64
)

// Group is a kind of request on one route. It is immutable.
type Group struct {
	ID   uint32 // hash of the route and the name, the same at all gateways
	Name string
}

// Other is the group of the requests that have no better one yet.
var Other = &Group{Name: "other paths"}

// Table holds the groups of all routes. The zero value is empty. It is safe for concurrent use, and takes no lock:
// a race only miscounts a request.
type Table struct{ slots [sets][ways]slot }

type slot struct {
	id    atomic.Uint32
	hits  atomic.Int32
	group atomic.Pointer[Group] // nil or outdated until the path has had leastHits
}

// Find counts a request, and returns its group. route is a hash of the route's name. Only a new group allocates.
func (t *Table) Find(route uint32, method, path string) *Group {
	var parts [depth + 2]string // the method, and then the segments
	var ids [depth + 2]uint32   // hash of the parts up to each
	parts[0] = knownMethod(method)
	ids[0] = extend(route, parts[0])
	last := 0
	for path != "" && last <= depth {
		end := 0
		for end < len(path) && path[end] != '/' { // Segments are too short for strings.Cut to pay.
			end++
		}
		segment := path[:end]
		path = path[min(end+1, len(path)):]
		if segment == "" {
			continue
		}
		last++
		parts[last] = "*"
		if last <= depth {
			parts[last] = collapse(segment)
		}
		ids[last] = extend(ids[last-1], parts[last])
	}
	for {
		if g := t.count(ids[last], parts[:last+1]); g != nil {
			return g
		}
		for parts[last] == "*" {
			last--
		}
		if last == 0 {
			return Other
		}
		parts[last] = "*"
		ids[last] = extend(ids[last-1], "*")
	}
}

// Pattern returns a hash that is equal for paths that differ only by identifiers.
func Pattern(path string) uint32 {
	hash := extend(0, "")
	for segment := range strings.SplitSeq(path, "/") {
		if segment != "" {
			hash = extend(hash, collapse(segment))
		}
	}
	return hash
}

// count counts a request for a path, and returns its group if it has one.
func (t *Table) count(id uint32, parts []string) *Group {
	set := &t.slots[(id^id>>16)%sets]
	quietest := &set[0]
	for i := range set {
		s := &set[i]
		if s.id.Load() == id {
			return s.hit(id, parts)
		}
		if s.hits.Load() < quietest.hits.Load() {
			quietest = s
		}
	}
	if quietest.hits.Add(-1) <= 0 {
		quietest.id.Store(id)
		quietest.hits.Store(1)
	}
	return nil
}

func (s *slot) hit(id uint32, parts []string) *Group {
	hits := s.hits.Load()
	if hits < mostHits { // A busy group is only read, so cores don't contend for it.
		hits = s.hits.Add(1)
	}
	if g := s.group.Load(); g != nil && g.ID == id {
		return g
	}
	if hits < leastHits {
		return nil
	}
	g := &Group{ID: id, Name: parts[0] + " /" + strings.Join(parts[1:], "/")}
	s.group.Store(g)
	return g
}

// Fade halves all counts, and drops the groups that have none left. Call it about twice a minute.
func (t *Table) Fade() {
	for i := range t.slots {
		for j := range t.slots[i] {
			s := &t.slots[i][j]
			hits := s.hits.Load()
			s.hits.Store(hits / 2)
			if hits == 0 {
				s.group.Store(nil)
			}
		}
	}
}

// extend adds a part to an FNV-1a hash.
func extend(hash uint32, part string) uint32 {
	const prime = 16777619
	for i := range len(part) {
		hash = (hash ^ uint32(part[i])) * prime
	}
	return (hash ^ '/') * prime
}

func knownMethod(method string) string {
	switch method {
	case http.MethodGet, http.MethodPost, http.MethodPut, http.MethodPatch, http.MethodDelete, http.MethodHead, http.MethodOptions:
		return method
	}
	return "OTHER"
}
