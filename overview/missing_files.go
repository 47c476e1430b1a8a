package overview

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

// rolloutTime is how long a file may take to reach or leave all gateways.
const rolloutTime = 90 * time.Second

// MissingFiles returns, by gateway, a file with protected routes that the gateway has lacked for longer than a rollout takes.
// It asks the other gateways, unless this one has no such file itself.
func (b *Board) MissingFiles() map[string]string {
	own := b.from.Health()
	if len(own.ProtectedFiles) == 0 {
		return nil
	}
	holders := map[string]*Health{b.from.Node: &own}
	missing := map[string]string{}
	for node, h := range b.health.gather().current {
		if file, _ := fileMissingFrom(h, holders); file != "" {
			missing[node] = file
		}
	}
	return missing
}

// fileMissingFrom returns a file with protected routes that h's gateway has lacked for longer than a rollout takes, and one of the
// others that has it. h may be nil.
func fileMissingFrom(h *Health, others map[string]*Health) (file, holder string) {
	if h == nil {
		return "", ""
	}
	for _, node := range slices.Sorted(maps.Keys(others)) {
		other := others[node]
		if other.Config == h.Config { // The same routes may be in files with other names.
			continue
		}
		for _, file := range slices.Sorted(maps.Keys(other.ProtectedFiles)) {
			_, hasFile := h.ProtectedFiles[file]
			lackedFor := cmp.Or(h.DroppedFiles[file], h.Uptime)
			if !hasFile && min(lackedFor, other.ProtectedFiles[file]) > rolloutTime {
				return file, node
			}
		}
	}
	return "", ""
}
