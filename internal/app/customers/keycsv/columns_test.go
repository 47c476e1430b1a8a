package keycsv

import (
	"strings"
	"testing"
	"time"
)

func TestHeadingThatMayEndAKeyNeedsARole(t *testing.T) {
	for _, heading := range []string{
		"removed_at", "destroyed_at", "trashed", "frozen", "compromised", "approved", "start_date",
		"isApproved", "approval", "leaked_at", "quarantined", "rejected", "pending", "begins_at", "effective_from", "startdate", "nbf",
	} {
		text := []byte("customer,key," + heading + "\nacme,a-key-of-acme-for-tests,1\n")
		o := Options{Zone: time.UTC, Now: time.Unix(1e9, 0)}
		if _, err := Read("keys.csv", text, o); err == nil || !strings.Contains(err.Error(), "may restrict the keys") {
			t.Errorf("%s: %v", heading, err)
		}
		o.Columns = []string{heading + "=disabled"}
		if table, err := Read("keys.csv", text, o); err != nil || !table.Rows[0].Disabled {
			t.Errorf("%s with a role: %+v, %v", heading, table, err)
		}
	}
}
