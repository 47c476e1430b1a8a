package simulate

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"weir/internal/base/printable"
)

// Bound is a condition on a Report, such as "refused > 0.1%".
type Bound struct {
	text, measure, op string
	value             float64
	percent           bool
}

var boundForm = regexp.MustCompile(`^\s*(\w+)\s*([<>]=?|[=!]=)\s*(\d*\.?\d+)\s*(%?)\s*$`)

// measures returns what a Bound can test, each with the whole that a percentage refers to.
func (r *Report) measures() map[string][2]int {
	return map[string][2]int{
		"requests": {r.Requests, r.Requests}, "refused": {r.Refused, r.Requests}, "refused_answered": {r.RefusedAnswered, r.Requests},
		"delayed": {r.Delayed, r.Requests}, "tagged": {r.Tagged, r.Requests},
		"clients": {r.RefusedClients, r.AllClients}, "good_clients": {r.GoodClients, r.AllGoodClients},
	}
}

// ParseBound reads a measure, a comparison, and a number or percentage.
func ParseBound(text string) (Bound, error) {
	m, names := boundForm.FindStringSubmatch(strings.ToLower(text)), slices.Sorted(maps.Keys(new(Report).measures()))
	if m == nil || !slices.Contains(names, m[1]) {
		return Bound{}, fmt.Errorf("%q is not a valid condition: use the form 'refused > 0.1%%' with one of %s", text, strings.Join(names, ", "))
	}
	value, err := strconv.ParseFloat(m[3], 64)
	return Bound{text, m[1], m[2], value, m[4] != ""}, err
}

// Check returns an error if the condition holds.
func (b Bound) Check(r *Report) error {
	m := r.measures()[b.measure]
	v := float64(m[0])
	if b.percent {
		v = 100 * v / float64(max(1, m[1]))
	}
	if map[string]bool{">": v > b.value, ">=": v >= b.value, "<": v < b.value, "<=": v <= b.value, "==": v == b.value, "!=": v != b.value}[b.op] {
		return fmt.Errorf("failed: %s: the actual value is %s (%s)", b.text, printable.Number(m[0]), percent(m[0], m[1]))
	}
	return nil
}
