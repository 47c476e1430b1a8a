package overview

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"weir/internal/monitor/alerts"
	"weir/internal/telemetry/finding"
)

// rolloutTime is how long a file may take to reach or leave all gateways.
const rolloutTime = 90 * time.Second

// MissingFile is an included file with protected routes that one gateway has, and another lacks.
type MissingFile struct {
	Name    string
	Holder  string // This gateway has the file.
	Overdue bool   // It has been missing for longer than a rollout takes.
}

// Drift is how the other gateways' files differ from this one's.
type Drift struct {
	Missing   map[string]MissingFile // It maps each gateway to one of this gateway's files that it lacks.
	Differing []string               // These gateways run another configuration. They are sorted.
}

// Drift asks the other gateways, unless this one has no included file with protected routes.
func (b *Board) Drift() Drift {
	own := b.from.Health()
	if len(own.ProtectedFiles) == 0 {
		return Drift{}
	}
	return driftOf(b.health.gather().current, b.from.Node, &own)
}

func driftOf(others map[string]*Health, node string, own *Health) Drift {
	holders := map[string]*Health{node: own}
	drift := Drift{Missing: map[string]MissingFile{}}
	for node, h := range others {
		if file := fileMissingFrom(h, holders); file.Name != "" {
			drift.Missing[node] = file
		} else if h != nil && h.differsFrom(own) {
			drift.Differing = append(drift.Differing, node)
		}
	}
	slices.Sort(drift.Differing)
	return drift
}

// differsFrom reports whether two gateways run different configurations. A change takes a moment to reach all of them.
func (h *Health) differsFrom(other *Health) bool {
	if min(h.ConfigAge, other.ConfigAge) <= usableFor {
		return false
	}
	for part, digest := range h.AutoDigests {
		if theirs, hasPart := other.AutoDigests[part]; hasPart && theirs != digest {
			return true
		}
	}
	return h.Config != other.Config
}

// fileMissingFrom returns a file that h's gateway lacks and one of the others has, or the zero value. It prefers an overdue one.
// h may be nil.
func fileMissingFrom(h *Health, others map[string]*Health) (found MissingFile) {
	if h == nil {
		return found
	}
	for _, node := range slices.Sorted(maps.Keys(others)) {
		other := others[node]
		if other.Config == h.Config { // The same routes may be in files with other names.
			continue
		}
		for _, file := range slices.Sorted(maps.Keys(other.ProtectedFiles)) {
			if _, hasFile := h.ProtectedFiles[file]; hasFile {
				continue
			}
			lackedFor := min(cmp.Or(h.DroppedFiles[file], h.Uptime), other.ProtectedFiles[file])
			found = MissingFile{Name: file, Holder: node, Overdue: lackedFor > rolloutTime}
			if found.Overdue {
				return found
			}
		}
	}
	return found
}

// reportsMissingFile reports whether h's gateway alerts of a file that a peer lacks. That alert outlasts a restart of either.
func (h *Health) reportsMissingFile(peer string) bool {
	return slices.ContainsFunc(h.Conditions, func(c alerts.Held) bool {
		return c.Kind == finding.FileMissing.Name && c.Labels["peer"] == peer
	})
}
