package manual

import (
	"os/exec"
	"testing"

	"weir/internal/base/need"
)

// TestManualSite builds the site. That runs scripts/site/check.mjs, which searches for each term of the Features page.
func TestManualSite(t *testing.T) {
	t.Parallel()
	need.Program(t, "mkdocs")
	need.Program(t, "node")
	if out, err := exec.CommandContext(t.Context(), "make", "-s", "-C", "..", "docs").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}
