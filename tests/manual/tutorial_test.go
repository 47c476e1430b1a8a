package manual

import (
	"os"
	"path/filepath"
	"testing"

	"weir/internal/base/need"
	"weir/tests/harness"
)

func TestTutorialFrontDoor(t *testing.T) {
	t.Parallel()
	harness.FollowTutorial(t, "../docs/tutorials/front-door.md")
}

func TestTutorialRollOutALimit(t *testing.T) {
	t.Parallel()
	harness.FollowTutorial(t, "../docs/tutorials/roll-out-a-limit.md")
}

func TestTutorialSellAnAPI(t *testing.T) {
	t.Parallel()
	harness.FollowTutorial(t, "../docs/tutorials/sell-an-api.md")
}

func TestTutorialProtectABackend(t *testing.T) {
	t.Parallel()
	need.Program(t, "python3")
	const path = "../docs/tutorials/protect-a-backend.md"
	harness.FollowTutorial(t, path, func(term harness.Terminal) {
		harness.NoError(t, os.WriteFile(filepath.Join(term.Dir, "backend.py"), []byte(harness.CodeBlocks(harness.ReadPage(t, path), "python")), 0o600))
	})
}
