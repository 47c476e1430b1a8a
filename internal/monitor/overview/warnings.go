package overview

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"weir/internal/base/printable"
	"weir/internal/telemetry/finding"
)

const (
	maxWarnings = 20 // that are listed
	maxOthers   = 5  // gateways that are named for one warning
)

// filePosition matches the start of a configuration warning. Gateways may have the same warning at different paths and lines.
var filePosition = regexp.MustCompile(`^[^:]+:\d+:\d+: `)

// judgeWarnings adds the gateways' warnings, each once.
func (f *facts) judgeWarnings() {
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
			if listed[text] || len(listed) == maxWarnings {
				continue
			}
			listed[text] = true
			e := f.add(finding.Warning, finding.Labels{"peer": node}, time.Time{}, warning, alsoAt(nodesByText[text][1:]))
			e.Warning = warning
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
		text += " and " + printable.Count(len(nodes)-maxOthers, "other gateway")
	}
	return text
}
