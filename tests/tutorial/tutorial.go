// Package tutorial reads the commands of a manual page, so that tests can follow it word for word.
package tutorial

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// CodeBlocks returns the content of all of a page's code blocks in one language.
func CodeBlocks(page, language string) (code string) {
	for _, m := range regexp.MustCompile("(?s)```"+language+"\n(.*?)```").FindAllStringSubmatch(page, -1) {
		code += m[1]
	}
	return code
}

// Step is a command of a tutorial, and the lines that the tutorial shows of its output.
type Step struct {
	Prompt  string // what stands before the $, such as a machine's name
	Command string
	shown   []string
}

var promptLine = regexp.MustCompile(`^([\w-]*)\$ (.*)`)

// Steps returns the commands in a page's console blocks. There must be some.
func Steps(t testing.TB, page string) (steps []Step) {
	t.Helper()
	for line := range strings.Lines(CodeBlocks(page, "console")) {
		line = strings.TrimSpace(line)
		if m := promptLine.FindStringSubmatch(line); m != nil {
			steps = append(steps, Step{Prompt: m[1], Command: m[2]})
		} else {
			last := &steps[len(steps)-1]
			last.shown = append(last.shown, line)
		}
	}
	if len(steps) == 0 {
		t.Fatal("the page has no commands")
	}
	return steps
}

// Check wants the shown lines as whole lines of the output, in their order. Blanks may differ, and … stands for anything.
func (s Step) Check(t testing.TB, output string) {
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
		t.Fatalf("%s: no line %q in\n%s", s.Command, rest[0], output)
	}
}

// Session returns a function that runs a step and checks its output. Variables last from one step to the next.
// bash must run a script, and fail the test if that fails.
func Session(t testing.TB, bash func(script string)) func(Step) {
	scratch := t.TempDir()
	variables, output := filepath.Join(scratch, "variables"), filepath.Join(scratch, "output")
	if err := os.WriteFile(variables, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	return func(s Step) {
		t.Helper()
		bash(fmt.Sprintf(`set -aeo pipefail; trap 'cat %[1]s >&3' EXIT; exec 3>&1 >%[1]s 2>&1; . %[2]s
			{ %[3]s
			} 3>&-; { export -p; declare -f; } >%[2]s`, output, variables, s.Command))
		text, err := os.ReadFile(output)
		if err != nil {
			t.Fatal(err)
		}
		s.Check(t, string(text))
	}
}
