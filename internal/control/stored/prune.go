package stored

import (
	"cmp"
	"strings"
	"time"

	"weir/internal/control"
	"weir/internal/customer"
)

// PruneAction is the action of a commit that writes what Outdated returns. It can't be undone.
const PruneAction = "prune customers and keys"

const (
	keepEndedKeys = 90 * 24 * time.Hour
	maxPruned     = 2000 // entries in one commit
)

// Outdated returns the values that remove what nothing needs any more: the plans of deleted customers that can't be billed, and
// generated keys that ended long ago. Other keys stay, because a file or a repeated import would bring them back. So do those that
// d's file lists. A deleted customer's name stays too, because its login may still work.
// Top-ups and the records of sent events go some time after their period.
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
		c, _ := DecodeCustomer(e.Value)
		if c.Deleted && len(c.History) > 1 && now.Sub(c.latest().From) > keepPeriods {
			c.History = []customer.Period{c.latest()}
			c.Details = nil
			values[e.Key] = c.Encode()
		}
	}
	for e := range state.Entries(TopUpPrefix) {
		t, err := DecodeTopUp(e.Key, e.Value)
		if err == nil && t.Credit().EndedBy(now.Add(-keepEndedTopUps)) && len(values) < maxPruned {
			values[e.Key] = ""
		}
	}
	for e := range state.Entries(SentPrefix) {
		until, err := time.Parse(time.RFC3339, e.Value)
		if err == nil && now.After(until) && len(values) < maxPruned {
			values[e.Key] = ""
		}
	}
	return values
}
