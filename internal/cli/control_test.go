package cli

import (
	"strings"
	"testing"

	"weir/internal/admin/api"
)

func TestControlStatusCountsRecords(t *testing.T) {
	for n, want := range map[string]string{"1": "1 record,", "2": "2 records,"} {
		admin, _ := script(t, map[string][]string{"GET " + api.GetControl.Path(): {`200 {"health":"ok","records":` + n + "}"}})
		if out, err := weir("control", "status", "--admin", admin); err != nil || !strings.Contains(out, want) {
			t.Errorf("%q, %v, want %q", out, err, want)
		}
	}
}
