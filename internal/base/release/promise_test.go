package release

import (
	"cmp"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestReferencesKeepTheLastRelease fails if a key, command, flag, route, parameter, field, metric or label has left the
// generated references, unless the changelog names it under "Before you upgrade".
func TestReferencesKeepTheLastRelease(t *testing.T) {
	commit := regexp.MustCompile(`(?m)^RELEASES = (\w+)`).FindStringSubmatch(read(t, root+"Makefile"))[1]
	steps := upgradeSteps(read(t, root+"CHANGELOG.md"), commit)
	for page, entriesOf := range references {
		released, err := exec.Command("git", "show", commit+":docs/"+page).Output()
		if err != nil && os.Getenv("CI") == "" {
			t.Skipf("this checkout lacks the last release, %s: %v", commit, err)
		}
		before := parseReference(string(released), entriesOf)
		if len(before) < 100 {
			t.Fatalf("found only %d entries in docs/%s of %s: %v", len(before), page, commit, err)
		}
		now := parseReference(read(t, root+"docs/"+page), entriesOf)
		for _, lost := range unannounced(before, now, steps) {
			t.Errorf(`docs/%s has lost %s: keep it, or name it in one step under "Before you upgrade" in CHANGELOG.md`, page, lost)
		}
	}
}

// entry is something that a reference promises: a name, or a name within its owner, such as a command's flag.
type entry struct{ owner, name string }

func (e entry) String() string {
	if e.owner == "" {
		return "`" + e.name + "`"
	}
	return "`" + e.name + "` of `" + e.owner + "`"
}

// A pageFormat returns the entries of a table's row under a heading. It gets no cells for the heading itself.
type pageFormat func(heading string, cells []string) []entry

var references = map[string]pageFormat{
	"config.md":  configEntries,
	"cli.md":     commandEntries,
	"api.md":     apiEntries,
	"metrics.md": metricEntries,
}

func configEntries(heading string, cells []string) []entry {
	if cells == nil {
		return nil
	}
	path := strings.TrimPrefix(heading+"."+cells[0], "top level.")
	return []entry{{name: strings.ReplaceAll(path, "[]", "")}}
}

func commandEntries(heading string, cells []string) (entries []entry) {
	command := heading
	if !strings.HasPrefix(heading, "weir ") {
		command = "" // The connection flags belong to all commands.
	}
	if cells == nil && command == "" {
		return nil
	}
	if cells == nil {
		return []entry{{name: command}}
	}
	for _, flag := range regexp.MustCompile(`(?:^| )(--?[\w-]+)`).FindAllStringSubmatch(cells[0], -1) {
		entries = append(entries, entry{owner: command, name: flag[1]})
	}
	return entries
}

// apiEntries returns routes with their parameters, and types with their fields.
func apiEntries(heading string, cells []string) []entry {
	if cells == nil {
		return []entry{{name: heading}}
	}
	return []entry{{owner: heading, name: cells[0]}}
}

func metricEntries(_ string, cells []string) []entry {
	if cells == nil {
		return nil
	}
	entries := []entry{{name: cells[0]}}
	for _, label := range regexp.MustCompile(`\w+`).FindAllString(cells[2], -1) {
		entries = append(entries, entry{owner: cells[0], name: label})
	}
	return entries
}

// parseReference returns the entries of a page's headings, and of the rows that start with code.
func parseReference(page string, entriesOf pageFormat) (entries []entry) {
	var heading string
	for line := range strings.Lines(page) {
		if strings.HasPrefix(line, "##") {
			heading = strings.Trim(line, "# \r\n")
			entries = append(entries, entriesOf(heading, nil)...)
		} else if row, ok := strings.CutPrefix(line, "| `"); ok {
			cells := strings.Split(strings.ReplaceAll(row, "`", ""), " | ")
			entries = append(entries, entriesOf(heading, cells)...)
		}
	}
	return entries
}

// upgradeSteps returns the code in each row or item of "Before you upgrade", for the versions after a released commit.
func upgradeSteps(changelog, commit string) (steps []string) {
	unreleased, _, _ := strings.Cut(changelog, " ("+commit+", ")
	for section := range strings.SplitSeq(unreleased, "\n#") {
		if !strings.HasPrefix(section, "## Before you upgrade") {
			continue
		}
		for step := range strings.Lines(strings.ReplaceAll(section, "\n  ", " ")) {
			code := regexp.MustCompile("`[^`]+`").FindAllString(step, -1)
			steps = append(steps, strings.ReplaceAll(strings.Join(code, " "), "[]", ""))
		}
	}
	return steps
}

// unannounced returns the entries that are gone, and that no step names. What left with its owner or parent key needs no step.
func unannounced(before, now []entry, steps []string) (lost []entry) {
	isGone := func(e entry) bool { return slices.Contains(before, e) && !slices.Contains(now, e) }
	for _, e := range before {
		parent := cmp.Or(e.owner, e.name[:max(0, strings.LastIndex(e.name, "."))])
		if !isGone(e) || isGone(entry{name: parent}) {
			continue
		}
		isNamedBy := func(step string) bool { return names(step, e.name) && (e.owner == "" || names(step, e.owner)) }
		if !slices.ContainsFunc(steps, isNamedBy) {
			lost = append(lost, e)
		}
	}
	return lost
}

// names reports whether a step has the whole name, and not just a longer one.
func names(step, name string) bool {
	return regexp.MustCompile("[` ]" + regexp.QuoteMeta(name) + "[` :=]").MatchString(step)
}

func TestALossNeedsItsUpgradeStep(t *testing.T) {
	for _, c := range []struct{ page, kept, lost, step, otherStep string }{
		{"config.md", "## pools[]\n| `name` | text |\n", "| `tls` | keys |\n## pools[].tls\n| `ca` | text |\n", "`pools[].tls`", "`pools.tls.ca`"},
		{"config.md", "## top level\n", "| `cache` | keys |\n", "`cache: {}`", "the cache"},
		{"cli.md", "## weir status\n", "| `--json` | print JSON |\n", "`weir status --json`", "`weir routes --json`"},
		{"cli.md", "## Connection flags\n", "| `--key string` | a file |\n", "`--key`", "`--key-file`"},
		{"cli.md", "", "## weir load\n| `-c, --config string` | a file |\n", "`weir load`", "`weir loads`"},
		{"api.md", "", "### GET /keys\n| `sort` | query |\n", "`GET /keys`", "`GET /keys/{key}`"},
		{"api.md", "### Pool\n", "| `seats` | integer |\n", "`seats` in `Pool`", "`seats`"},
		{"metrics.md", "## Pools\n", "| `weir_up` | gauge | pool | Health. |\n", "`weir_up`", "`weir_up_total`"},
		{"metrics.md", "| `weir_up` | gauge | pool | Health. |\n", "| `weir_up` | gauge | pool, zone | Health. |\n", "`zone` of `weir_up`", "`weir_up`"},
	} {
		before := parseReference(c.kept+c.lost, references[c.page])
		now := parseReference(c.kept, references[c.page])
		const upgrade, released = "\n### Before you upgrade\n\n- ", "\n## 0.9.0 (abc, 2027-01-05)\n"
		for changelog, want := range map[string]int{
			upgrade + c.step + released:                   0,
			upgrade + c.otherStep + released:              1,
			upgrade + "\n### Fixed\n" + c.step + released: 1,
			released + upgrade + c.step:                   1,
		} {
			if got := unannounced(before, now, upgradeSteps(changelog, "abc")); len(got) != want {
				t.Errorf("without %q, and with the changelog %q, the losses are %v; want %d", c.lost, changelog, got, want)
			}
		}
	}
}
