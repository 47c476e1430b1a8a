package overview

import (
	"cmp"
	"slices"
	"strings"

	"weir/internal/base/printable"
	"weir/internal/telemetry/finding"
)

// This file lets a cause lead its consequences and carry them, so that people read one entry instead of seven.

// explains reports whether e is a cause of another entry, by that one's row in the table.
func (e *entry) explains(other *entry) bool {
	label := cmp.Or(other.kind.Causes[e.Kind], other.kind.Causes[e.Kind+"/"+e.labels["cause"]])
	if label == "" || e == other {
		return false
	}
	if label == finding.AnySubject {
		return true
	}
	subject := e.kind.Subject(e.labels)
	if subject == "" {
		return len(other.related[label]) > 0
	}
	return other.labels[label] == subject || slices.Contains(other.related[label], subject)
}

// root returns e's root cause, which may be e itself.
func (e *entry) root() *entry {
	for e.cause != nil {
		e = e.cause
	}
	return e
}

// rank sorts the entries, the worst first. A cause is as bad as its worst consequence, and comes before it.
func (f *facts) rank() {
	for _, e := range f.found {
		for _, other := range f.found {
			if other.explains(e) && other.root() != e { // Two services may wait for each other.
				e.cause = other
				break
			}
		}
	}
	for _, e := range f.found {
		if root := e.root(); e.weight() > root.weight() {
			root.Level = e.Level
			root.Routine = false
		}
	}
	depth := func(e *entry) int {
		if e.cause != nil {
			return 1
		}
		return 0
	}
	slices.SortStableFunc(f.found, func(a, b *entry) int { return cmp.Or(b.weight()-a.weight(), depth(a)-depth(b)) })
}

// grouped returns the ranked problems, with each cause and its consequences as one. All absent gateways are one cause.
// It returns nil if that changes nothing.
func (f *facts) grouped() (all []Problem) {
	firstAbsent := slices.IndexFunc(f.found, func(e *entry) bool { return e.kind == finding.GatewayDown })
	groups := map[*entry][]*entry{}
	for _, e := range f.found {
		root := e.root()
		if root.kind == finding.GatewayDown {
			root = f.found[firstAbsent]
		}
		groups[root] = append(groups[root], e)
	}
	if len(groups) == len(f.found) {
		return nil
	}
	for _, e := range f.found {
		if group := groups[e]; group != nil {
			all = append(all, merge(group))
		}
	}
	return all
}

// merge returns one problem for a cause and its consequences. The cause comes first.
func merge(group []*entry) Problem {
	p := group[0].Problem
	for _, e := range group {
		p.Since = earlier(p.Since, e.Since)
	}
	if kind := group[0].kind; kind == finding.GatewayDown || kind == finding.GatewayAlone {
		return mergeAbsent(p, group)
	}
	var effects []string
	for _, e := range group[1:] {
		effects = append(effects, e.Text)
	}
	if len(effects) > 0 {
		p.Why = sentences(p.Why, "As a result: "+strings.Join(effects, "; "))
	}
	return p
}

// mergeAbsent describes absent gateways, and what the fleet lacks without them.
func mergeAbsent(p Problem, group []*entry) Problem {
	var absent []string
	has := map[*finding.Kind]bool{}
	for _, e := range group {
		has[e.kind] = true
		if e.kind == finding.GatewayDown {
			absent = append(absent, e.labels["peer"])
		}
	}
	itIs, itDoes := "it is", "it does"
	if len(absent) > 1 {
		itIs, itDoes = "they are", "they do"
		slices.Sort(absent)
		const what = "have crashed or are unreachable"
		p.Title = [3]string{printable.Text(printable.List(absent, maxOthers)), what, ""}
		p.Text = p.Title[0] + " " + what
		p.Why = "Their traffic is not included in these numbers. Check that they run, and that their `cluster.advertise` is reachable"
	}

	var store, sharing string
	if has[finding.ControlStore] {
		store = "As a result, the control store is unavailable: requests are served, but changes are refused"
	}
	var lost []string
	if has[finding.CountsUnshared] {
		lost = append(lost, "limits")
	}
	if has[finding.PermitsUnshared] {
		lost = append(lost, "permits")
	}
	if has[finding.BandwidthUnshared] {
		lost = append(lost, "bandwidth")
	}
	if len(lost) > 0 {
		sharing = "If " + itIs + " still serving requests, " + itDoes + " not share " + strings.Join(lost, " or ")
	}
	p.Why = sentences(p.Why, store, sharing)
	return p
}
