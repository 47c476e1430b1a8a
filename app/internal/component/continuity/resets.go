package continuity

import (
	"slices"

	"weir/config"
	"weir/gateway/quota"
	"weir/internal/mono"
)

// outline is what the counts of a configuration depend on.
type outline struct {
	Policies  []quota.Outline   `json:"policies"`
	KeyOwners map[string]string `json:"key_owners,omitempty"` // See [config.Config.KeyOwners].
}

// version is an active configuration with its outline.
type version struct {
	outline
	conf *config.Config
}

// resetsSince returns a warning for each policy and customer that doesn't continue the counts that it had in an earlier outline.
func (v version) resetsSince(earlier outline) []string {
	warnings := quota.Anew(earlier.Policies, v.Policies)
	for _, renamed := range v.conf.RenamedCustomers(earlier.KeyOwners) {
		warnings = append(warnings, renamed.Message)
	}
	return warnings
}

// maxEdits bounds the edits that resets remembers. The oldest ones cover most of the later ones' resets too.
const maxEdits = 8

// edit is a change of the configuration that has reset some counts.
type edit struct {
	before   outline
	warnings []string // These are the resets between before and the active configuration.
	until    mono.Time
}

// resets tracks the counts that edits have left behind.
type resets struct {
	last  version
	edits []edit
}

// follow notes a new configuration. Reverting an edit is no new reset.
func (r *resets) follow(next version, now mono.Time) {
	var open []edit
	isRevert := false
	for _, e := range r.edits {
		if now >= e.until {
			continue
		}
		warnings := next.resetsSince(e.before)
		isRevert = isRevert || len(warnings) < len(e.warnings)
		if len(warnings) > 0 {
			open = append(open, edit{before: e.before, warnings: warnings, until: e.until})
		}
	}
	if warnings := next.resetsSince(r.last.outline); len(warnings) > 0 && !isRevert && len(open) < maxEdits {
		open = append(open, edit{before: r.last.outline, warnings: warnings, until: now.Add(shownFor)})
	}
	r.edits = open
	r.last = next
}

// shown returns the warnings about the last hour's edits.
func (r *resets) shown(now mono.Time) (warnings []string) {
	for _, e := range r.edits {
		if now < e.until {
			warnings = append(warnings, e.warnings...)
		}
	}
	slices.Sort(warnings)
	return slices.Compact(warnings)
}
