package continuity

import (
	"maps"
	"slices"
	"time"

	"weir/config"
	"weir/gateway/quota"
)

// maxEdits bounds the edits that resets remembers. The oldest ones cover most of the later ones' resets too.
const maxEdits = 8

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

// edit is a change of the configuration that has reset some counts.
type edit struct {
	Before   outline   `json:"before"`   // It has only the API keys that have changed hands.
	Warnings []string  `json:"warnings"` // These are the resets between Before and the active configuration.
	Until    time.Time `json:"until"`
}

// resets has the active outline, and the recent edits that have left counts behind. It is immutable. It is saved, and passed
// to new gateways.
type resets struct {
	outline
	Edits []edit `json:"edits,omitempty"`
}

// after returns the state for a new configuration. Reverting an edit is no new reset.
func (r resets) after(next version, now time.Time) resets {
	var open []edit
	isRevert := false
	for _, e := range r.Edits {
		if !now.Before(e.Until) {
			continue
		}
		warnings := next.resetsSince(e.Before)
		isRevert = isRevert || len(warnings) < len(e.Warnings)
		if len(warnings) > 0 {
			open = append(open, edit{Before: e.Before, Warnings: warnings, Until: e.Until})
		}
	}
	if warnings := next.resetsSince(r.outline); len(warnings) > 0 && !isRevert && len(open) < maxEdits {
		before := outline{Policies: r.Policies, KeyOwners: maps.Clone(r.KeyOwners)}
		maps.DeleteFunc(before.KeyOwners, func(key, owner string) bool { return next.KeyOwners[key] == owner })
		open = append(open, edit{Before: before, Warnings: warnings, Until: now.Add(shownFor)})
	}
	return resets{outline: next.outline, Edits: open}
}

// shown returns the warnings about the last hour's edits.
func (r resets) shown(now time.Time) (warnings []string) {
	for _, e := range r.Edits {
		if now.Before(e.Until) {
			warnings = append(warnings, e.Warnings...)
		}
	}
	slices.Sort(warnings)
	return slices.Compact(warnings)
}

// withoutKeys returns r without anything that is derived from API keys.
func (r resets) withoutKeys() resets {
	public := resets{outline: outline{Policies: r.Policies}, Edits: slices.Clone(r.Edits)}
	for i := range public.Edits {
		public.Edits[i].Before.KeyOwners = nil
	}
	return public
}
