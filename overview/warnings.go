package overview

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

const (
	maxWarnings = 20 // that are listed
	sameStart   = 60 // characters in which a warning and a problem must agree to be the same
)

// judgeWarnings adds the gateways' warnings that no problem covers, each once.
func (f *facts) judgeWarnings() {
	covered := slices.Clone(f.found)
	listed := map[string]bool{}
	for _, node := range slices.Sorted(maps.Keys(f.health)) {
		for _, warning := range f.health[node].Warnings {
			start := strings.TrimSuffix(sentences(fmt.Sprintf("%.*s", sameStart, warning)), ".")
			says := func(p Problem) bool { return strings.Contains(p.Why, start) }
			if listed[warning] || len(listed) == maxWarnings || slices.ContainsFunc(covered, says) {
				continue
			}
			listed[warning] = true
			f.add(Notable, subject{"fleet", "", "Gateway ", node}, "has a warning", time.Time{}, warning)
			f.found[len(f.found)-1].Warning = warning
		}
	}
}
