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

// resets tracks the counts that edits have left behind.
type resets struct {
	last     version
	before   outline // This was active before the first edit that the warnings are about.
	warnings []string
	until    mono.Time
}

// follow notes a new configuration. It compares it with the one before the first reset, so that a revert is no new reset.
func (r *resets) follow(next version, now mono.Time) {
	if len(r.shown(now)) == 0 {
		r.before = r.last.outline
		r.warnings = nil
	}
	warnings := next.resetsSince(r.before)
	if slices.ContainsFunc(warnings, func(w string) bool { return !slices.Contains(r.warnings, w) }) {
		r.until = now.Add(shownFor)
	}
	r.warnings = warnings
	r.last = next
}

// shown returns the warnings until an hour after the last reset.
func (r *resets) shown(now mono.Time) []string {
	if now >= r.until {
		return nil
	}
	return r.warnings
}
