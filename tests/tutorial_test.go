package tests

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// tutorialStep is a command of a tutorial, and the lines that the tutorial shows of its output.
type tutorialStep struct {
	prompt  string // what stands before the $, such as a machine's name
	command string
	shown   []string
}

var promptLine = regexp.MustCompile(`^([\w-]*)\$ (.*)`)

func tutorialSteps(page string) (steps []tutorialStep) {
	for line := range strings.Lines(codeBlocks(page, "console")) {
		line = strings.TrimSpace(line)
		if m := promptLine.FindStringSubmatch(line); m != nil {
			steps = append(steps, tutorialStep{prompt: m[1], command: m[2]})
		} else {
			last := &steps[len(steps)-1]
			last.shown = append(last.shown, line)
		}
	}
	return steps
}

// check wants the shown lines as whole lines of the output, in their order. Blanks may differ, and … stands for anything.
func (s tutorialStep) check(t *testing.T, output string) {
	t.Helper()
	tidy := func(line string) string { return strings.Join(strings.Fields(line), " ") }
	rest := s.shown
	for line := range strings.Lines(output) {
		if len(rest) == 0 {
			break
		}
		pattern := "^" + strings.ReplaceAll(regexp.QuoteMeta(tidy(rest[0])), "…", ".*") + "$"
		if regexp.MustCompile(pattern).MatchString(tidy(line)) {
			rest = rest[1:]
		}
	}
	if len(rest) > 0 {
		t.Fatalf("%s: no line %q in\n%s", s.command, rest[0], output)
	}
}

// followTutorial saves a page's YAML as config.yaml, and runs its commands. Variables last from one command to the next.
// prepare saves the other files that the page asks for.
func followTutorial(t *testing.T, path string, prepare ...func(terminal)) {
	page := readPage(t, path)
	term := isolatedTerminal(t)
	noError(t, os.WriteFile(filepath.Join(term.dir, "config.yaml"), []byte(codeBlocks(page, "yaml")), 0o600))
	for _, f := range prepare {
		f(term)
	}
	term.run("weir validate --json", 0, `"warnings": []`)
	scratch := t.TempDir()
	variables, output := filepath.Join(scratch, "variables"), filepath.Join(scratch, "output")
	noError(t, os.WriteFile(variables, nil, 0o600))
	steps := tutorialSteps(page)
	if len(steps) == 0 {
		t.Fatal(path, "has no commands")
	}
	for _, step := range steps {
		if step.command == "weir run" {
			log, _ := term.start(step.command, "msg=ready")
			step.check(t, log)
			continue
		}
		term.run(fmt.Sprintf(`set -aeo pipefail; trap 'cat %[1]s >&3' EXIT; exec 3>&1 >%[1]s 2>&1; . %[2]s
			{ %[3]s
			} 3>&-; export -p >%[2]s`, output, variables, step.command), 0)
		step.check(t, readPage(t, output))
	}
}

func TestTutorialSellAnAPI(t *testing.T) {
	t.Parallel()
	followTutorial(t, "../docs/tutorials/sell-an-api.md")
}

func TestTutorialProtectABackend(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("python3"); err != nil {
		t.Skip("python3 is not installed")
	}
	const path = "../docs/tutorials/protect-a-backend.md"
	followTutorial(t, path, func(term terminal) {
		noError(t, os.WriteFile(filepath.Join(term.dir, "backend.py"), []byte(codeBlocks(readPage(t, path), "python")), 0o600))
	})
}
