package overview

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"
)

const (
	maxWarnings = 20 // that are listed
	maxOthers   = 5  // gateways that are named for one warning
	sameStart   = 60 // characters in which a warning and a problem must agree to be the same
)

// filePosition matches the start of a configuration warning. Gateways may have the same warning at different paths and lines.
var filePosition = regexp.MustCompile(`^[^:]+:\d+:\d+: `)

// judgeWarnings adds the gateways' warnings that no problem covers, each once.
func (f *facts) judgeWarnings() {
	covered := slices.Clone(f.found)
	listed := map[string]bool{}
	nodes, nodesByText := slices.Sorted(maps.Keys(f.health)), map[string][]string{}
	for _, node := range nodes {
		for _, warning := range f.health[node].Warnings {
			text := filePosition.ReplaceAllString(warning, "")
			nodesByText[text] = slices.Compact(append(nodesByText[text], node))
		}
	}
	for _, node := range nodes {
		for _, warning := range f.health[node].Warnings {
			text := filePosition.ReplaceAllString(warning, "")
			start := strings.TrimSuffix(sentences(fmt.Sprintf("%.*s", sameStart, text)), ".")
			says := func(p Problem) bool { return strings.Contains(p.Why, start) }
			if listed[text] || len(listed) == maxWarnings || slices.ContainsFunc(covered, says) {
				continue
			}
			listed[text] = true
			f.add(Notable, subject{"fleet", "", "Gateway ", node}, "has a warning", time.Time{}, warning, alsoAt(nodesByText[text][1:]))
			f.found[len(f.found)-1].Warning = warning
		}
	}
}

// alsoAt names the other gateways that have a warning, or returns "".
func alsoAt(nodes []string) string {
	if len(nodes) == 0 {
		return ""
	}
	text := "The same warning is reported by " + strings.Join(nodes[:min(len(nodes), maxOthers)], ", ")
	if len(nodes) > maxOthers {
		text += " and " + count(len(nodes)-maxOthers, "other gateway", "other gateways")
	}
	return text
}
