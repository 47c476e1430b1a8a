package operations

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"weir/tests/fixtures"
	"weir/tests/harness"
)

func TestSIGUSR1ReopensTheLogWithoutAReload(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, fixtures.SafetyBase+`
telemetry: {access_log: {output: "@dir/access.log"}}
routes: [{name: all, pool: app}]
`, nil)
	log := filepath.Join(w.Dir, "access.log")
	harness.NoError(t, os.Rename(log, log+".1"))

	w.Signal(syscall.SIGUSR1)
	harness.Eventually(t, 10*time.Second, "the new file has a request", func() bool {
		harness.Fetch(t, "GET", w.URL("/after"), "")
		text, _ := os.ReadFile(log)
		return strings.Contains(string(text), "/after")
	})
	if _, changes := w.Admin("GET", "/api/v1/changes", ""); strings.Contains(changes, "reload") {
		t.Errorf("the signal has caused a reload: %s", changes)
	}
}
