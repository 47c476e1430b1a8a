package route

import "strings"

// Unreachable maps each rule that can never match to the earlier rule that shadows it. It misses rules shadowed only by several
// rules together, or by one with a When. A rule is compared only with those whose host, path and first exact field could fit.
func (t *Table) Unreachable() map[int]int {
	found := map[int]int{}
	earlier := map[condition]*pathNode{}
	for i := range t.rules {
		r := &t.rules[i]
		cover := i
		for _, c := range r.impliedConditions() {
			earlier[c].visit(r.path.segments, func(rules []int) {
				for _, j := range rules {
					if j >= cover || t.rules[j].covers(r) {
						cover = min(cover, j)
						return
					}
				}
			})
		}
		if cover < i {
			found[i] = cover
			continue
		}
		for _, c := range r.ownConditions() {
			if earlier[c] == nil {
				earlier[c] = &pathNode{}
			}
			earlier[c].add(r.path.segments, i)
		}
	}
	return found
}

// condition is a host and an exact value of a header or a query parameter. Either may be zero.
type condition struct {
	host        host
	name, value string
}

// ownConditions returns where r is filed: under each of its hosts, with its first exact field. A When may fail, so a rule
// with one shadows nothing.
func (r *rule) ownConditions() (all []condition) {
	if r.when != nil {
		return nil
	}
	var c condition
	for field, value := range r.requiredValues {
		c.name, c.value = field.name, value
		break
	}
	if len(r.hosts) == 0 {
		return []condition{c}
	}
	for _, h := range r.hosts {
		c.host = h
		all = append(all, c)
	}
	return all
}

// impliedConditions returns where the rules that may cover r are filed.
func (r *rule) impliedConditions() (all []condition) {
	hosts := []host{{}}
	if len(r.hosts) > 0 {
		hosts = append(hosts, r.hosts[0])
		for _, parent, ok := strings.Cut(r.hosts[0].name, "."); ok; _, parent, ok = strings.Cut(parent, ".") {
			hosts = append(hosts, host{name: parent, wildcard: true})
		}
	}
	for _, h := range hosts {
		for field, value := range r.requiredValues {
			all = append(all, condition{host: h, name: field.name, value: value})
		}
		all = append(all, condition{host: h})
	}
	return all
}

// pathNode is a tree of rules by the segments of their paths.
type pathNode struct {
	rules []int
	below map[segment]*pathNode // all parameters share anyParam
}

var anyParam = segment{param: true}

func (n *pathNode) add(segments []segment, rule int) {
	for _, s := range segments {
		if s.param {
			s = anyParam
		}
		if n.below == nil {
			n.below = map[segment]*pathNode{}
		}
		if n.below[s] == nil {
			n.below[s] = &pathNode{}
		}
		n = n.below[s]
	}
	n.rules = append(n.rules, rule)
}

// visit passes the rules whose segments match a beginning of the given ones. n may be nil.
func (n *pathNode) visit(segments []segment, each func(rules []int)) {
	if n == nil {
		return
	}
	each(n.rules)
	if len(segments) == 0 {
		return
	}
	if !segments[0].param {
		n.below[segments[0]].visit(segments[1:], each)
	}
	n.below[anyParam].visit(segments[1:], each)
}
