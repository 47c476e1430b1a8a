// Package confdiff says what a reload from one configuration to another would do, and prints that for a reviewer. It needs no
// gateway, and its results contain no secrets.
package confdiff

import (
	"fmt"
	"regexp"
	"slices"

	"weir/gateway/policy"
	"weir/internal/config"
	"weir/internal/config/lint"
	"weir/internal/config/resolved"
	"weir/internal/control/overlay"
)

// Report is the result of a comparison. Its JSON form is stable, and its lists are never null.
type Report struct {
	Changes   []Change   `json:"changes"`
	Exposures []Exposure `json:"exposures"`
	Resets    []string   `json:"resets"`   // Each is a sentence about counters that start again.
	Restart   []string   `json:"restart"`  // These keys change only when the gateway restarts.
	Warnings  []string   `json:"warnings"` // Only the new configuration has these.
	Unknown   []string   `json:"unknown"`  // The values of these variables and address lists were not available.
}

// Change is one changed value, or a whole route, pool, policy, switch, plan or customer.
type Change struct {
	Action string `json:"action"` // It is added, removed or changed.
	Path   string `json:"path"`
	Old    any    `json:"old"` // It is null for an added value, and for a whole item.
	New    any    `json:"new"` // It is null for a removed value, and for a whole item.

	// What applies, if the key is auto.
	OldAuto string `json:"old_auto,omitempty"`
	NewAuto string `json:"new_auto,omitempty"`
}

// Exposure is a guard or limit that some requests lose. See [config.Exposure].
type Exposure struct {
	Kind    string `json:"kind"`
	Name    string `json:"name"`
	Message string `json:"message"`

	ID       string `json:"id"` // name for --accept, which changes with the message
	Accepted bool   `json:"accepted"`
}

// Accept marks the exposures with these IDs as intended.
func (r *Report) Accept(ids []string) {
	for i := range r.Exposures {
		r.Exposures[i].Accepted = slices.Contains(ids, r.Exposures[i].ID)
	}
}

// Unaccepted returns how many exposures are not marked as intended.
func (r *Report) Unaccepted() (n int) {
	for _, e := range r.Exposures {
		if !e.Accepted {
			n++
		}
	}
	return n
}

// Compare returns what changes if next replaces old. It fails if the policies don't compile.
func Compare(old, next *config.Review) (*Report, error) {
	restore := func(text string) string { return old.Restore(next.Restore(text)) }
	r := &Report{Changes: []Change{}, Exposures: []Exposure{}, Resets: []string{}, Warnings: []string{}}
	r.Unknown = sortedSet(slices.Concat(old.Unknown, next.Unknown))
	auto := map[string]resolved.Pair{}
	for p := range resolved.Pairs(old.Config, next.Config) {
		auto[p.Path()] = p
	}
	for _, d := range overlay.DiffReviews(old, next) {
		c := changeOf(d, restore)
		if c.Old != nil {
			c.OldAuto = restore(auto[d.Path].Old.Auto())
		}
		if c.New != nil {
			c.NewAuto = restore(auto[d.Path].New.Auto())
		}
		r.Changes = append(r.Changes, c)
	}
	r.Restart = sortedSet(restartKeys(old.Config, next.Config, r.Changes))
	for _, e := range next.Config.ExposedSince(old.Config) {
		r.Exposures = append(r.Exposures, Exposure{Kind: e.Kind, Name: restore(e.Name), Message: restore(e.Message), ID: e.ID})
	}

	resets, err := policyResets(old, next, r.Changes)
	if err != nil {
		return nil, err
	}
	for _, reset := range append(resets, lint.RenamedCustomers(next.Config, old.Config.KeyOwners())...) {
		r.Resets = append(r.Resets, restore(reset.Message))
	}
	for _, warning := range slices.Concat(newWarnings(old.Config, next.Config), unbilledRoutes(old.Config, next.Config)) {
		r.Warnings = append(r.Warnings, restore(warning))
	}
	return r, nil
}

// countingKeys matches the keys that policies are compiled from.
var countingKeys = regexp.MustCompile(`^(policies|dimensions|rls|usage\.(by|units)|cluster\.name)\b`)

func policyResets(old, next *config.Review, changes []Change) (config.Faults, error) {
	if !slices.ContainsFunc(slices.Concat(old.Invalid, next.Invalid), countingKeys.MatchString) {
		return policy.Resets(old.Config, next.Config)
	}
	if !slices.ContainsFunc(changes, func(c Change) bool { return countingKeys.MatchString(c.Path) }) {
		return nil, nil
	}
	// This counts as a reset, so that --fail-on doesn't pass what it could not check.
	return config.Faults{{Message: "any counter may be reset, because the policies depend on unknown variables: set them with --var"}}, nil
}

func changeOf(d overlay.Difference, restore func(string) string) Change {
	show := func(value any) any {
		if text := fmt.Sprint(value); restore(text) != text {
			return restore(text)
		}
		return value
	}
	path := restore(d.Path)
	switch {
	case d.Old == nil && d.New == "added":
		return Change{Action: "added", Path: path}
	case d.Old == "present" && d.New == nil:
		return Change{Action: "removed", Path: path}
	case d.Old == nil:
		return Change{Action: "added", Path: path, New: show(d.New)}
	case d.New == nil:
		return Change{Action: "removed", Path: path, Old: show(d.Old)}
	}
	return Change{Action: "changed", Path: path, Old: show(d.Old), New: show(d.New)}
}

// sortedSet returns the distinct texts in order. The result is never nil.
func sortedSet(texts []string) []string {
	slices.Sort(texts)
	return append([]string{}, slices.Compact(texts)...)
}
