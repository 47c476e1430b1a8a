package harness

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"

	"weir/tests/tutorial"
)

func ReadPage(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	NoError(t, err)
	return string(text)
}

// CodeBlocks joins a page's code blocks in one language.
var CodeBlocks = tutorial.CodeBlocks

// CodeBlocksOf returns the contents of a page's code blocks in one language.
func CodeBlocksOf(t *testing.T, page, language string) (blocks []string) {
	t.Helper()
	text, err := os.ReadFile(page)
	NoError(t, err)
	for _, match := range regexp.MustCompile("(?s)```"+language+"\n(.*?)```").FindAllStringSubmatch(string(text), -1) {
		blocks = append(blocks, match[1])
	}
	if len(blocks) == 0 {
		t.Fatalf("%s has no %s blocks", page, language)
	}
	return blocks
}

// ExampleFiles makes the files that examples name.
const ExampleFiles = `openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout api.key -out api.pem -days 365 -subj /CN=localhost \
	-addext subjectAltName=DNS:localhost
cp api.pem ca.pem
cp api.pem shop.pem
cp api.key shop.key
echo busy >busy.html
echo error >error.html
weir keygen >ops.token`

// ReadmeFiles returns the README's two configurations.
func ReadmeFiles(t *testing.T) (fleet, single string) {
	single, fleet, _ = strings.Cut(ReadPage(t, "../README.md"), "## Three hosts")
	return CodeBlocks(fleet, "yaml"), CodeBlocks(single, "yaml")
}

// AddedToReadme adds an example to the README's file, by the rule in docs/README.md.
func AddedToReadme(t *testing.T, example string) string {
	fleet, file := ReadmeFiles(t)
	var own, conf map[string]any
	NoError(t, yaml.Unmarshal([]byte(example), &own))
	if own["listeners"] != nil && own["routes"] != nil && own["pools"] != nil {
		return example
	}
	if own["cluster"] != nil || strings.Contains(example, "scope: cluster") {
		file = fleet
	}
	NoError(t, yaml.Unmarshal([]byte(file), &conf))
	for key, value := range own {
		if list, isList := conf[key].([]any); isList {
			for _, item := range value.([]any) {
				list = slices.DeleteFunc(list, func(old any) bool { return old.(map[string]any)["name"] == item.(map[string]any)["name"] })
			}
			value = append(value.([]any), list...)
		}
		conf[key] = value
	}
	text, err := yaml.Marshal(conf)
	NoError(t, err)
	return string(text)
}

// FollowTutorial saves a page's YAML as config.yaml, and runs its commands. Variables last from one command to the next.
// prepare saves the other files that the page asks for.
func FollowTutorial(t *testing.T, path string, prepare ...func(Terminal)) {
	page := ReadPage(t, path)
	term := IsolatedTerminal(t)
	NoError(t, os.WriteFile(filepath.Join(term.Dir, "config.yaml"), []byte(CodeBlocks(page, "yaml")), 0o600))
	for _, f := range prepare {
		f(term)
	}
	follow := tutorial.Session(t, func(script string) { term.Run(script, 0) })
	for _, step := range tutorial.Steps(t, page) {
		if step.Command == "weir run" {
			term.Run("weir validate --json", 0, `"warnings": []`)
			log, _ := term.Start(step.Command, "msg=ready")
			step.Check(t, log)
		} else {
			follow(step)
		}
	}
}
