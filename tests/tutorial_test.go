package tests

import (
	"os"
	"path/filepath"
	"testing"

	"weir/internal/base/need"
	"weir/tests/tutorial"
)

// followTutorial saves a page's YAML as config.yaml, and runs its commands. Variables last from one command to the next.
// prepare saves the other files that the page asks for.
func followTutorial(t *testing.T, path string, prepare ...func(terminal)) {
	page := readPage(t, path)
	term := isolatedTerminal(t)
	noError(t, os.WriteFile(filepath.Join(term.dir, "config.yaml"), []byte(codeBlocks(page, "yaml")), 0o600))
	for _, f := range prepare {
		f(term)
	}
	follow := tutorial.Session(t, func(script string) { term.run(script, 0) })
	for _, step := range tutorial.Steps(t, page) {
		if step.Command == "weir run" {
			term.run("weir validate --json", 0, `"warnings": []`)
			log, _ := term.start(step.Command, "msg=ready")
			step.Check(t, log)
		} else {
			follow(step)
		}
	}
}

func TestTutorialFrontDoor(t *testing.T) {
	t.Parallel()
	followTutorial(t, "../docs/tutorials/front-door.md")
}

func TestTutorialSellAnAPI(t *testing.T) {
	t.Parallel()
	followTutorial(t, "../docs/tutorials/sell-an-api.md")
}

func TestTutorialProtectABackend(t *testing.T) {
	t.Parallel()
	need.Program(t, "python3")
	const path = "../docs/tutorials/protect-a-backend.md"
	followTutorial(t, path, func(term terminal) {
		noError(t, os.WriteFile(filepath.Join(term.dir, "backend.py"), []byte(codeBlocks(readPage(t, path), "python")), 0o600))
	})
}
