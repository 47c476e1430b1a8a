package manual

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"

	"weir/tests/harness"
)

// exampleContext is what an example may use without defining it.
const exampleContext = `
listeners: [{name: web, address: ":8000"}]
dimensions:
  - {name: tenant, from: "header:x-tenant"}
  - {name: user_id, from: "header:x-user-id"}
  - {name: api_key, from: "header:x-api-key"}
pools: [{name: api, demo: {}}]
routes: [{name: api, pool: api}]
`

// withContext completes a part of a configuration. A whole one, which has listeners and routes, stays as it is.
func withContext(t *testing.T, example string) string {
	var conf, context map[string]any
	harness.NoError(t, yaml.Unmarshal([]byte(example), &conf))
	harness.NoError(t, yaml.Unmarshal([]byte(exampleContext), &context))
	if conf["listeners"] != nil && conf["routes"] != nil && conf["pools"] != nil {
		return example
	}
	for key, items := range context {
		own, _ := conf[key].([]any)
		if (key == "listeners" || key == "routes") && own != nil {
			continue
		}
		for _, item := range items.([]any) {
			sameName := func(other any) bool { return other.(map[string]any)["name"] == item.(map[string]any)["name"] }
			if !slices.ContainsFunc(own, sameName) {
				own = append(own, item)
			}
		}
		conf[key] = own
	}
	if conf["cluster"] == nil && strings.Contains(example, "scope: cluster") {
		conf["cluster"] = map[string]any{"enabled": true, "bind": "127.0.0.1:7946", "key": harness.FleetKey}
	}
	text, err := yaml.Marshal(conf)
	harness.NoError(t, err)
	return string(text)
}

// validatesCleanly is a command that fails if weir validate does, or prints a warning.
func validatesCleanly(file string) string {
	return "weir validate -c " + file + " 2>said; code=$?; cat said; [ $code = 0 ] && [ ! -s said ]"
}

// The configurations that come with weir have no warning.
func TestManualFiles(t *testing.T) {
	t.Parallel()
	term := harness.Terminal{T: t, Dir: t.TempDir()}
	term.Run("weir init && "+validatesCleanly("config.yaml"), 0)
	files, err := filepath.Glob("../examples/local/*.yaml")
	harness.NoError(t, err)
	for _, file := range append(files, "../config.example.yaml", "../examples/full.yaml") {
		path, err := filepath.Abs(file)
		harness.NoError(t, err)
		term.Run(validatesCleanly(strconv.Quote(path)), 0)
	}
}

// Every YAML example of the manual is a configuration without a warning, or valid YAML if its block names another program.
func TestManualExamples(t *testing.T) {
	t.Parallel()
	term := harness.Terminal{T: t, Dir: t.TempDir()}
	term.Run(harness.ExampleFiles, 0)
	block := regexp.MustCompile("(?s)```yaml( \\w+)?\n(.*?)```")
	variable := regexp.MustCompile(`\$\{([A-Z_]+)\}`)
	for _, page := range append(manualPages(t), "../README.md") {
		blocks := block.FindAllStringSubmatch(harness.ReadPage(t, page), -1)
		if filepath.Base(page) == "guide.md" { // its blocks make one file
			blocks = [][]string{{"", "", harness.CodeBlocks(harness.ReadPage(t, page), "yaml")}}
		}
		for i, m := range blocks {
			t.Run(fmt.Sprint(filepath.Base(page), i+1), func(t *testing.T) {
				program, example := m[1], m[2]
				if program != "" {
					harness.NoError(t, yaml.Unmarshal([]byte(example), new(any)))
					return
				}
				file := withContext(t, example)
				if isPartOfManual := filepath.Dir(page) == "../docs"; i == 0 && isPartOfManual {
					file = harness.AddedToReadme(t, example)
				}
				var environment strings.Builder
				for n, v := range variable.FindAllStringSubmatch(file, -1) {
					fmt.Fprintf(&environment, "%s=%042dA= ", v[1], n)
				}
				harness.NoError(t, os.WriteFile(filepath.Join(term.Dir, "config.yaml"), []byte(file), 0o600))
				harness.Terminal{T: t, Dir: term.Dir}.Run(environment.String()+validatesCleanly("config.yaml"), 0)
			})
		}
	}
}
