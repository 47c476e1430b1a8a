package tests

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

func TestSIGUSR1ReopensTheLogWithoutAReload(t *testing.T) {
	t.Parallel()
	w := startWeir(t, safetyBase+`
telemetry: {access_log: {output: "@dir/access.log"}}
routes: [{name: all, pool: app}]
`, nil)
	log := filepath.Join(w.dir, "access.log")
	noError(t, os.Rename(log, log+".1"))

	w.signal(syscall.SIGUSR1)
	eventually(t, 10*time.Second, "the new file has a request", func() bool {
		fetch(t, "GET", w.url("/after"), "")
		text, _ := os.ReadFile(log)
		return strings.Contains(string(text), "/after")
	})
	if _, changes := w.admin("GET", "/api/v1/changes", ""); strings.Contains(changes, "reload") {
		t.Errorf("the signal has caused a reload: %s", changes)
	}
}
