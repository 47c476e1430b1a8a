package controlstore

import (
	"fmt"
	"slices"
	"time"

	"weir/internal/base/printable"
	"weir/internal/control"
	"weir/internal/control/stored"
)

// maxNamed bounds each list of names in a warning.
const maxNamed = 50

// accessWarnings says whom a restore or an accept has let in again, shut out or given another plan.
func (s *Store) accessWarnings(previous *control.State, done *control.Commit) (warnings []string) {
	if previous.Revision == 0 { // everybody is new to this gateway
		return nil
	}
	state := s.store.State()
	changes := differences(previous, state)
	if names := s.applier.Readmitted(changes); names != "" {
		warnings = append(warnings, "this restores access for: "+names)
	}
	if names := stored.LosingAccess(changes); names != nil {
		warnings = append(warnings, "this suspends or deletes customers that were active: "+printable.List(names, maxNamed))
	}
	if names := stored.Replanned(changes); names != nil {
		warnings = append(warnings, "this changes the plan of "+printable.List(names, maxNamed)+
			". Their invoices change too; to correct a plan, run weir customers set NAME --plan PLAN")
	}
	for _, kept := range keptBy(state, previous, done) {
		r, err := stored.RevivalOf(state, kept, time.Now())
		if err == nil && len(r.Customers)+len(r.Keys) > 0 {
			warnings = append(warnings, keptWarning(r, kept.Revision))
		}
	}
	return warnings
}

// keptWarning says whom the commit of that revision keeps shut out, and what reverting it does.
func keptWarning(r stored.Revival, revision uint64) string {
	kinds := "suspensions, deletions, revocations and rotations"
	switch {
	case r.Keys == nil:
		kinds = "suspensions and deletions"
	case r.Customers == nil:
		kinds = "revocations and rotations"
	}
	command := fmt.Sprint("weir changes revert ", revision)
	if r.Keys != nil { // also during a rotation's overlap, which may end before the command runs
		command += " --revive-keys"
	}
	names := printable.List(slices.Concat(r.Customers, r.Keys), maxNamed)
	text := fmt.Sprintf("%s still apply to %s: %s restores access for all of them", kinds, names, command)
	if r.Removed != nil {
		text += ", and removes the keys that the rotations created (" + printable.List(r.Removed, maxNamed) + ")"
	}
	return text
}

// differences returns the changes that lead from one state to another.
func differences(from, to *control.State) (changes []control.Change) {
	for e := range from.Entries("") {
		if next := to.Get(e.Key).Value; next != e.Value {
			changes = append(changes, control.Change{Key: e.Key, Old: e.Value, New: next})
		}
	}
	for e := range to.Entries("") {
		if from.Get(e.Key).Value == "" {
			changes = append(changes, control.Change{Key: e.Key, New: e.Value})
		}
	}
	return changes
}

// keptBy returns the commits with which the restore done has taken over entries of the previous state.
func keptBy(state, previous *control.State, done *control.Commit) (kept []*control.Commit) {
	for _, c := range slices.Backward(state.History()) {
		if c.Revision >= done.Revision {
			continue
		}
		wasKnown := slices.ContainsFunc(previous.History(), func(other *control.Commit) bool { return other.ID == c.ID })
		if c.Action != control.KeepAction || wasKnown {
			break
		}
		kept = append(kept, c)
	}
	return kept
}
