package overview

import (
	"slices"
	"strings"
	"unicode"

	"weir/internal/base/printable"
)

// This file lets gateways that are down carry their consequences, so that people read one entry instead of seven.

// gatewayAlone is the kind of the problem that this gateway reaches no other.
const gatewayAlone = "gateway_alone"

// unshared names what an absent gateway doesn't share, by the kind of the condition.
var unshared = map[string]string{"counts_unshared": "limits", "permits_unshared": "permits", "bandwidth_unshared": "bandwidth"}

// grouped returns the problems, with the absent gateways and their consequences as one. It returns nil if that changes nothing.
func (f *facts) grouped() []Problem {
	var absent []string
	for _, p := range f.found {
		if p.gateway != "" {
			absent = append(absent, p.gateway)
		}
	}
	isAlone := slices.ContainsFunc(f.found, func(p Problem) bool { return p.kind == gatewayAlone })
	var group, rest []Problem
	for _, p := range f.found {
		mayFollow := p.kind == "control_store" || unshared[p.kind] != ""
		awaitsMembers := p.kind == "control_store" && isAlone && strings.Contains(p.Why, "waiting for ")
		if p.gateway != "" || p.kind == gatewayAlone || awaitsMembers || (mayFollow && namesAny(p.Why, absent)) {
			group = append(group, p)
		} else {
			rest = append(rest, p)
		}
	}
	if len(group) < 2 {
		return nil
	}
	all := append([]Problem{merge(group, absent)}, rest...)
	slices.SortStableFunc(all, func(a, b Problem) int { return b.weight() - a.weight() })
	return all
}

// namesAny reports whether a text has one of some gateways' names as a whole word.
func namesAny(text string, gateways []string) bool {
	words := strings.FieldsFunc(text, func(r rune) bool { return unicode.IsSpace(r) || strings.ContainsRune(",:;()", r) })
	return slices.ContainsFunc(words, func(word string) bool { return slices.Contains(gateways, strings.TrimSuffix(word, ".")) })
}

// merge returns one problem for a group, whose worst comes first.
func merge(group []Problem, absent []string) Problem {
	has := func(kind string) bool {
		return slices.ContainsFunc(group, func(p Problem) bool { return p.kind == kind })
	}
	cause := group[slices.IndexFunc(group, func(p Problem) bool { return p.gateway != "" || (len(absent) == 0 && p.kind == gatewayAlone) })]
	cause.Level, cause.Routine = group[0].Level, group[0].Routine
	for _, p := range group {
		cause.Since = earlier(cause.Since, p.Since)
	}
	itIs, itDoes := "it is", "it does"
	if len(absent) > 1 {
		itIs, itDoes = "they are", "they do"
		slices.Sort(absent)
		const what = "have crashed or are unreachable"
		cause.Title = [3]string{printable.Text(printable.List(absent, maxOthers)), what, ""}
		cause.Text = cause.Title[0] + " " + what
		cause.Why = "Their traffic is not included in these numbers. Check that they run, and that their `cluster.advertise` is reachable"
	}

	store, sharing := "", ""
	if has("control_store") {
		store = "As a result, the control store is unavailable: requests are served, but changes are refused"
	}
	var lost []string
	for _, kind := range []string{"counts_unshared", "permits_unshared", "bandwidth_unshared"} {
		if has(kind) {
			lost = append(lost, unshared[kind])
		}
	}
	if len(lost) > 0 {
		sharing = "If " + itIs + " still serving requests, " + itDoes + " not share " + strings.Join(lost, " or ")
	}
	cause.Why = sentences(cause.Why, store, sharing)
	return cause
}
