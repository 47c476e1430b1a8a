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

// addReverts gives o the policies and API keys that next has as they were in an earlier outline. Their counts continue.
func (o *outline) addReverts(earlier, next outline) {
	named := func(list []quota.Outline, name string) int {
		return slices.IndexFunc(list, func(p quota.Outline) bool { return p.Name == name })
	}
	for _, p := range next.Policies {
		was := named(earlier.Policies, p.Name)
		if was < 0 || !restores(earlier.Policies[was], p) {
			continue
		}
		mistaken := named(o.Policies, p.Name)
		if mistaken < 0 { // The edit had renamed p.
			mistaken = slices.IndexFunc(o.Policies, func(own quota.Outline) bool {
				return named(earlier.Policies, own.Name) < 0 && named(next.Policies, own.Name) < 0 && resetsCounts(own, p)
			})
		}
		if mistaken >= 0 {
			o.Policies[mistaken] = p
		}
	}
	for key, owner := range earlier.KeyOwners {
		if next.KeyOwners[key] == owner {
			delete(o.KeyOwners, key)
		}
	}
}

// restores reports whether a policy is as it was, with all of its former names.
func restores(was, now quota.Outline) bool {
	isDropped := func(name string) bool { return !slices.Contains(now.FormerNames, name) }
	return !resetsCounts(was, now) && !slices.ContainsFunc(was.FormerNames, isDropped)
}

func resetsCounts(was, now quota.Outline) bool {
	return quota.Anew([]quota.Outline{was}, []quota.Outline{now}) != nil
}

// version is an active configuration with its outline.
type version struct {
	outline
	conf *config.Config
}

// resetsSince returns a warning for each policy and customer that doesn't continue the counts that it had in an earlier outline.
func (v version) resetsSince(earlier outline) []string {
	warnings := quota.Anew(slices.DeleteFunc(slices.Clone(earlier.Policies), v.hasWithoutOutline), v.Policies)
	for _, renamed := range v.conf.RenamedCustomers(earlier.KeyOwners) {
		warnings = append(warnings, renamed.Message)
	}
	return warnings
}

// hasWithoutOutline reports whether an earlier policy still exists, but no longer saves its counts. It has not been renamed.
func (v version) hasWithoutOutline(was quota.Outline) bool {
	hasOutline := slices.ContainsFunc(v.Policies, func(p quota.Outline) bool { return p.Name == was.Name })
	return !hasOutline && slices.ContainsFunc(v.conf.Policies, func(p config.Policy) bool { return p.Name == was.Name && p.Mode != "off" })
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
	before := outline{Policies: slices.Clone(r.Policies), KeyOwners: maps.Clone(r.KeyOwners)}
	for _, e := range r.Edits {
		if !now.Before(e.Until) {
			continue
		}
		before.addReverts(e.Before, next.outline)
		if warnings := next.resetsSince(e.Before); len(warnings) > 0 {
			open = append(open, edit{Before: e.Before, Warnings: warnings, Until: e.Until})
		}
	}
	if warnings := next.resetsSince(before); len(warnings) > 0 && len(open) < maxEdits {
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
