package program

import (
	"strings"
	"testing"
	"time"
)

func TestEnvironment(t *testing.T) {
	for name, isPassed := range map[string]bool{"TMPDIR": true, "HTTPS_PROXY": true, "http_proxy": true, "NO_PROXY": true, "API_SECRET": false} {
		t.Setenv(name, "set")
		stderr, _ := Call{Argv: []string{"sh", "-c", "echo $" + name + " >&2; false"}, Timeout: time.Minute}.Run(t.Context())
		if got := strings.TrimSpace(stderr); (got == "set") != isPassed {
			t.Errorf("the program's %s is %q", name, got)
		}
	}
}
