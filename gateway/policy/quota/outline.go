package quota

import (
	"fmt"
	"slices"
)

// Outline is what a policy's counts depend on. Comparing it with that of an earlier run shows the edits that have arrived by a restart.
type Outline struct {
	Name        string   `json:"name"`
	FormerNames []string `json:"former_names,omitempty"`
	Algorithm   string   `json:"algorithm"`
	Dimensions  uint64   `json:"dimensions"` // a hash of them and their sources
	Period      string   `json:"period,omitempty"`
	Scope       string   `json:"scope,omitempty"` // empty for the scopes local and cluster of a count, which share their state
}

// RenameWarning says that a policy has lost its counts to a new name.
func RenameWarning(name, former string) string {
	return fmt.Sprintf("policy %s: counters are reset, because they are stored under the old name %s; "+
		"add `former_names: [%[2]s]` to keep them", name, former)
}

// Anew returns a warning for each policy of now that does not continue the counts that it had before.
func Anew(before, now []Outline) (warnings []string) {
	existed := map[string]bool{}
	for _, was := range before {
		existed[was.Name] = true
	}
	var added []Outline
	heirs := map[string]int{} // the first policy of now with a present or former name
	for i, is := range slices.Backward(now) {
		names := append([]string{is.Name}, is.FormerNames...)
		for _, name := range names {
			heirs[name] = i
		}
		if !slices.ContainsFunc(names, func(name string) bool { return existed[name] }) {
			added = append(added, is)
		}
	}
	slices.Reverse(added)
	for _, was := range before {
		if i, ok := heirs[was.Name]; ok {
			if change := was.changeTo(now[i]); change != "" {
				warnings = append(warnings, fmt.Sprintf("policy %s: counters are reset, because %s changed", now[i].Name, change))
			}
			continue
		}
		if i := slices.IndexFunc(added, func(is Outline) bool { return was.changeTo(is) == "" }); i >= 0 {
			warnings = append(warnings, was.renameWarning(added[i].Name))
			added = slices.Delete(added, i, i+1)
		}
	}
	return warnings
}

// FormerNameWarning says that a policy has gone back to a name that the later policy listed in former_names.
func FormerNameWarning(name, later string) string {
	return fmt.Sprintf("policy %s: this is a former name of the policy %s, so some usage since the rename may not count; "+
		"unless you are rolling back, check that this gateway's files are current", name, later)
}

func (o Outline) renameWarning(name string) string {
	if slices.Contains(o.FormerNames, name) {
		return FormerNameWarning(name, o.Name)
	}
	return RenameWarning(name, o.Name)
}

func (o Outline) changeTo(next Outline) string {
	switch {
	case o.Algorithm != next.Algorithm:
		return "its algorithm"
	case o.Dimensions != next.Dimensions:
		return "its dimensions or their sources"
	case o.Period != next.Period:
		return "its window"
	case o.Scope != next.Scope:
		return "its scope"
	}
	return ""
}
