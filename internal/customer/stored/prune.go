package stored

import (
	"cmp"
	"strings"
	"time"

	"weir/control"
	"weir/internal/customer"
)

// PruneAction is the action of a commit that removes what Outdated returns. It can't be undone.
const PruneAction = "prune customers and keys"

const (
	keepEndedKeys = 90 * 24 * time.Hour
	maxPruned     = 2000 // entries in one commit
)

// Outdated returns the deletions of entries that nothing needs any more: customers that can't be billed, and generated keys that
// ended long ago. Other keys stay, because a file or a repeated import would bring them back. So do those that d's file lists.
func Outdated(state *control.State, d *customer.Directory, now time.Time) map[string]string {
	values := map[string]string{}
	for e := range state.Entries(KeyPrefix) {
		if !mayEnd(e.Value) || len(values) == maxPruned {
			continue
		}
		k, _ := keyOf(e.Key, e.Value)
		_, listed := d.FileKey(strings.TrimPrefix(e.Key, KeyPrefix))
		if listed || k.Origin != "" {
			continue
		}
		if end := cmp.Or(k.Revoked, k.Expires); end != 0 && now.Sub(Time(end)) > keepEndedKeys {
			values[e.Key] = ""
		}
	}
	for e := range state.Entries(CustomerPrefix) {
		if !strings.Contains(e.Value, `"deleted"`) || len(values) == maxPruned {
			continue
		}
		if c, _ := DecodeCustomer(e.Value); c.Deleted && now.Sub(c.latest().From) > keepPeriods {
			values[e.Key] = ""
		}
	}
	return values
}
