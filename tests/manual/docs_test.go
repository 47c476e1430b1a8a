package manual

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"weir/tests/harness"
)

// pagesBelow returns the Markdown files in a directory and those below it.
func pagesBelow(t *testing.T, dir string) (pages []string) {
	harness.NoError(t, filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		if filepath.Ext(path) == ".md" {
			pages = append(pages, path)
		}
		return err
	}))
	return pages
}

// manualPages leaves out decisions and benchmarks.
func manualPages(t *testing.T) []string {
	return slices.DeleteFunc(pagesBelow(t, "../docs"), func(path string) bool {
		return slices.Contains([]string{"adr", "bench"}, filepath.Base(filepath.Dir(path)))
	})
}

func TestManualIndex(t *testing.T) {
	t.Parallel()
	index := harness.ReadPage(t, "../docs/README.md")
	for _, page := range manualPages(t) {
		name := strings.TrimPrefix(page, "../docs/")
		if name != "README.md" && !strings.Contains(index, "("+name+")") {
			t.Errorf("docs/README.md doesn't list %s", name)
		}
	}
}

var (
	fencedCode   = regexp.MustCompile("(?ms)^```.*?^```")
	relativeLink = regexp.MustCompile(`\]\(([\w./-]*)(?:#([\w-]+))?\)`)
	pageHeading  = regexp.MustCompile(`(?m)^#+ (.*)`)
	notInAnchors = regexp.MustCompile(`[^\w -]`)
)

// anchorsOf returns what a page's headings are called in links.
func anchorsOf(page string) (anchors []string) {
	for _, h := range pageHeading.FindAllStringSubmatch(fencedCode.ReplaceAllString(page, ""), -1) {
		anchors = append(anchors, strings.ReplaceAll(notInAnchors.ReplaceAllString(strings.ToLower(h[1]), ""), " ", "-"))
	}
	return anchors
}

// Relative links lead to files and headings that exist.
func TestManualLinks(t *testing.T) {
	t.Parallel()
	anchors := map[string][]string{}
	for _, page := range append(pagesBelow(t, "../docs"), "../README.md", "../CHANGELOG.md", "../CONTRIBUTING.md") {
		for _, m := range relativeLink.FindAllStringSubmatch(fencedCode.ReplaceAllString(harness.ReadPage(t, page), ""), -1) {
			target, anchor := page, m[2]
			if m[1] != "" {
				target = filepath.Join(filepath.Dir(page), m[1])
			}
			info, err := os.Stat(target)
			if err != nil {
				t.Errorf("%s: %v", page, err)
				continue
			}
			if info.IsDir() {
				t.Errorf("%s: %s is a folder, which the site can't show", page, target)
			}
			if anchor != "" && anchors[target] == nil {
				anchors[target] = anchorsOf(harness.ReadPage(t, target))
			}
			if anchor != "" && !slices.Contains(anchors[target], anchor) {
				t.Errorf("%s: %s has no heading #%s", page, target, anchor)
			}
		}
	}
}

// Each command of weir that a page shows exists, and has the flags that it is shown with.
func TestManualCommands(t *testing.T) {
	t.Parallel()
	reference := harness.ReadPage(t, "../docs/cli.md")
	headings := anchorsOf(reference)
	call := regexp.MustCompile("(?m)(?:^|[$] |[$][(]| `)weir ([a-z-]+)((?: [^`|#)\n]*)?)")
	flag := regexp.MustCompile(` (--[a-z-]+)(?:$|[ =])`)
	for _, page := range manualPages(t) {
		text := harness.ReadPage(t, page)
		shown := harness.CodeBlocks(text, "sh") + harness.CodeBlocks(text, "console") + regexp.MustCompile(`(?m)^weir `).ReplaceAllString(text, "")
		for _, m := range call.FindAllStringSubmatch(shown, -1) {
			if !slices.Contains(headings, "weir-"+m[1]) && m[1] != "completion" {
				t.Errorf("%s: there is no command weir %s", page, m[1])
			}
			for _, f := range flag.FindAllStringSubmatch(m[2], -1) {
				if !regexp.MustCompile("(?m)^[|] `(-., )?" + f[1] + "[ `]").MatchString(reference) {
					t.Errorf("%s: weir %s: there is no flag %s", page, m[1], f[1])
				}
			}
		}
	}
}
