package confdiff

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"

	"weir/internal/config"
)

var update = flag.Bool("update", false, "write the expected reports")

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func compare(t *testing.T, old, next config.Source, vars map[string]string) *Report {
	t.Helper()
	a, err := old.LoadForReview(vars)
	noError(t, err)
	b, err := next.LoadForReview(vars)
	noError(t, err)
	report, err := Compare(a, b)
	noError(t, err)
	return report
}

func checkout(dir ...string) config.Source {
	return config.Source{Name: filepath.Join(append(dir, "weir.yaml")...)}
}

// text returns a configuration with a listener and the given keys.
func text(keys string) config.Source {
	return config.Source{Name: "weir.yaml", Text: []byte("listeners: [{name: web, address: ':8000'}]\n" + keys)}
}

// Each directory of testdata has the checkouts old and new, and the expected report in one or more formats.
func TestGoldenPairs(t *testing.T) {
	t.Setenv("OPS_TOKEN", "hunter2-from-the-environment")
	t.Setenv("DOMAIN", "hunter2.example.com")
	t.Setenv("WEIR_USAGE_TIMEZONE", "Asia/Tokyo")
	files, _ := filepath.Glob("testdata/*/report.*")
	if len(files) == 0 {
		t.Fatal("testdata has no reports")
	}
	for _, file := range files {
		t.Run(file, func(t *testing.T) {
			report := compare(t, checkout(filepath.Dir(file), "old"), checkout(filepath.Dir(file), "new"), nil)
			encoded, err := json.MarshalIndent(report, "", "  ")
			noError(t, err)
			got := map[string]string{".txt": report.Text(), ".markdown": report.Markdown(), ".json": string(encoded) + "\n"}[filepath.Ext(file)]
			if *update {
				noError(t, os.WriteFile(file, []byte(got), 0o644))
			}
			want, err := os.ReadFile(file)
			noError(t, err)
			if got != string(want) || strings.Contains(string(encoded), "hunter2") {
				t.Errorf("got:\n%s\nwant, without secrets:\n%s", got, want)
			}
		})
	}
}

func TestCopiesHaveNoChanges(t *testing.T) {
	encodings := map[string]func(string) string{
		"same":         func(s string) string { return s },
		"CRLF and BOM": func(s string) string { return "\ufeff" + strings.ReplaceAll(s, "\n", "\r\n") },
		"UTF-16": func(s string) string {
			var b []byte
			for _, unit := range utf16.Encode([]rune("\ufeff" + s)) {
				b = append(b, byte(unit), byte(unit>>8))
			}
			return string(b)
		},
	}
	for _, original := range []string{"testdata/includes/old", "testdata/secrets/old"} {
		for name, encode := range encodings {
			dir := t.TempDir()
			noError(t, os.CopyFS(dir, os.DirFS(original)))
			nested, _ := filepath.Glob(dir + "/*/*")
			for _, file := range append(nested, checkout(dir).Name) {
				content, err := os.ReadFile(file)
				noError(t, err)
				noError(t, os.WriteFile(file, []byte(encode(string(content))), 0o644))
			}
			if got := compare(t, checkout(original), checkout(dir), nil).Text(); got != noChanges {
				t.Errorf("%s, %s:\n%s", original, name, got)
			}
		}
	}
}

func TestWorkingDirectoryDoesNotHideAChange(t *testing.T) {
	t.Chdir("testdata/includes/new")
	if got := compare(t, checkout("../old"), checkout("."), nil).Text(); !strings.Contains(got, "- listeners[0].deny[0]: 192.0.2.1") {
		t.Error(got)
	}
}

func TestChanges(t *testing.T) {
	f := func(old, next string, want ...string) {
		t.Helper()
		var got []string
		for _, c := range compare(t, text(old), text(next), map[string]string{"GIVEN": "7"}).Changes {
			got = append(got, c.line())
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", next, got, want)
		}
	}
	limit := func(value string) string { return "policies: [{name: p, limit: '" + value + "'}]" }
	f("", "usage: {timezone: UTC}")
	f(limit("5"), limit("${N}"), "~ policies.p.burst: 5 -> (unknown)", "~ policies.p.limit: 5 -> ${N}")
	f(limit("${N:-5}"), limit("${N:-6}"), "~ policies.p.burst: 5 -> 6", "~ policies.p.limit: ${N:-5} -> ${N:-6}")
	f(limit("5"), limit("${GIVEN:-9}"), "~ policies.p.burst: 5 -> 7", "~ policies.p.limit: 5 -> ${GIVEN}")
	f(limit("${N}"), "policies: [{name: q, limit: 1}, {name: p, limit: '${N}'}]", "+ policies.q")
	f("", "node: {refuse_vanished_files: '${R}'}", "+ node.refuse_vanished_files: ${R}")
	f("", "admin: {address: '${A}', tokens: [{name: a, token: '${T}'}]}", "~ admin.address: 127.0.0.1:8080 -> ${A}",
		"+ admin.tokens[0].name: a", "+ admin.tokens[0].token: ${T}", "+ admin.tokens[0].role: viewer")
	f("", "node: {name: a}", `~ node.name: "" -> a`)
	f("cluster: {keys: ['${A}', '${B}']}", "cluster: {keys: ['${B}', '${A}']}", `~ cluster.keys: "previous order" -> "new order"`)
	f("cluster: {keys: ['${A}']}", "cluster: {keys: ['${B}', '${A}']}", "+ cluster.keys[0]: ${B}")
	f("trusted_proxies: [10.0.0.0/8, '${LB}']", "trusted_proxies: ['${LB}', 10.0.0.0/8]")
}

func TestRestart(t *testing.T) {
	f := func(old, next string, want ...string) {
		t.Helper()
		if got := compare(t, text(old), text(next), nil).Restart; !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", next, got, want)
		}
	}
	f("", "node: {name: a}\ncluster: {name: other}")
	f("cluster: {enabled: true}", "node: {name: a}\ncluster: {enabled: true, name: other}", "cluster.name", "node.name")
	f("cluster: {enabled: true}", "cluster: {enabled: true, key: '${A}'}", "cluster.key")
	f("cluster: {enabled: true, key: '${A}'}", "cluster: {enabled: true, keys: ['${A}', '${B}']}")
	f("control: {postgres: 'postgres://u:${A}@db/weir'}", "control: {postgres: 'postgres://u:${B}@db/weir'}")
	f("control: {postgres: 'postgres://u@db/weir'}", "control: {postgres: 'postgres://u@${DB}/weir'}", "control.postgres")
	f("usage: {journal: '${A}'}", "usage: {journal: '${B}'}", "usage.journal")
	f("", "admin: {cert: a.crt, key: a.key}", "admin.cert")
	f("", "admin: {cert: a.crt, key: a.key, address: '127.0.0.1:9'}")
}

func TestUnknownExpressionCountsAsReset(t *testing.T) {
	const policy = "policies: [{name: p, when: '${WHEN}', limit: %d}]"
	report := compare(t, text(fmt.Sprintf(policy, 1)), text(fmt.Sprintf(policy, 2)), nil)
	if len(report.Resets) != 1 || !strings.Contains(report.Resets[0], "--var") {
		t.Error(report.Text())
	}
}

// A variable may replace any value but a name that other keys refer to.
func TestAnyValueMayBeUnknown(t *testing.T) {
	single := regexp.MustCompile(`(\w+): \[?("[^"]*"|[\w/.*-]+)`)
	for _, dir := range []string{"testdata/edit/old", "testdata/secrets/old"} {
		content, err := os.ReadFile(checkout(dir).Name)
		noError(t, err)
		original := string(content)
		for _, at := range single.FindAllStringSubmatchIndex(original, -1) {
			key := original[at[2]:at[3]]
			if slices.Contains([]string{"name", "type", "enabled", "tls", "algorithm", "require"}, key) { // These decide which other keys are valid.
				continue
			}
			t.Run(key, func(t *testing.T) {
				edited := config.Source{Name: "weir.yaml", Text: []byte(original[:at[4]] + `"${X}"` + original[at[5]:])}
				if report := compare(t, checkout(dir), edited, nil); len(report.Changes) == 0 {
					t.Error("the new reference is not a change")
				}
				if got := compare(t, edited, edited, nil).Text(); got != noChanges {
					t.Error(got)
				}
			})
		}
	}
}

func TestMarkdownFitsIntoAComment(t *testing.T) {
	long := slices.Repeat([]string{strings.Repeat("`\x1b", 500)}, 1000)
	report := &Report{Resets: long, Restart: long, Unknown: long}
	for _, line := range long {
		report.Exposures = append(report.Exposures, Exposure{Message: line})
		report.Changes = append(report.Changes, Change{Action: "added", Path: line})
	}
	got := report.Markdown()
	if len(got) > 65_536 || strings.Count(got, "more are not shown") != 5 || strings.Count(got, "\n```") != 2 {
		t.Errorf("%d bytes:\n%s", len(got), got)
	}
}

func TestCodeSpan(t *testing.T) {
	if got, want := codeSpan("`a`` @b"), "``` `a`` @b ```"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
