package stored

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"weir/internal/control"
)

// Replanned names the customers whose bills the changes alter, each with its plans before and after.
func Replanned(changes []control.Change) (names []string) {
	for _, ch := range changes {
		name, ok := strings.CutPrefix(ch.Key, CustomerPrefix)
		if !ok {
			continue
		}
		was, _ := DecodeCustomer(ch.Old) // a damaged entry is no customer
		next, _ := DecodeCustomer(ch.New)
		if before, after := was.describePlans(), next.describePlans(); before != after {
			if !next.Exists() {
				after += " (deleted until you create it again)"
			}
			names = append(names, fmt.Sprintf("%s from %s to %s", name, before, after))
		}
	}
	return names
}

func (c Customer) describePlans() string {
	text := cmp.Or(c.Plan(), "no plan")
	if c.Next != nil {
		text += fmt.Sprintf(" (then %s at %s)", cmp.Or(c.Next.Plan, "no plan"), c.Next.From.Format(time.RFC3339))
	}
	return text
}

// Revival is what reverting a commit would do, if it may revive keys.
type Revival struct {
	Customers, Keys []string // those that it lets in again, as Readmitted names them
	Removed         []string // the ids of the working keys that it removes, such as the new keys of rotations
}

// RevivalOf tries the revert of a commit.
func RevivalOf(state *control.State, c *control.Commit, now time.Time) (Revival, error) {
	undone, err := Undo(state, []*control.Commit{c}, Revive{Keys: true, Rotations: true, Customers: true}, now)
	var r Revival
	for _, key := range slices.Sorted(maps.Keys(undone.Values)) {
		ch := control.Change{Key: key, Old: state.Get(key).Value, New: undone.Values[key]}
		names := Readmitted([]control.Change{ch}, now)
		if strings.HasPrefix(key, CustomerPrefix) {
			r.Customers = append(r.Customers, names...)
			continue
		}
		r.Keys = append(r.Keys, names...)
		if k, ok := keyOf(key, ch.Old); ok && ch.New == "" && names == nil && !k.EndedBy(now) {
			r.Removed = append(r.Removed, k.ID())
		}
	}
	return r, err
}
