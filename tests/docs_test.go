package tests

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func readPage(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	noError(t, err)
	return string(text)
}

// codeBlocks joins a page's code blocks in one language.
func codeBlocks(page, language string) (code string) {
	for _, m := range regexp.MustCompile("(?s)```"+language+"\n(.*?)```").FindAllStringSubmatch(page, -1) {
		code += m[1]
	}
	return code
}

// The README's configuration, the guide's tour and each of its recipes are valid files without warnings.
func TestDocumentedConfigurations(t *testing.T) {
	t.Parallel()
	validate := func(name, setup, config string) {
		t.Run(name, func(t *testing.T) {
			term := terminal{t: t, dir: t.TempDir()}
			noError(t, os.WriteFile(filepath.Join(term.dir, "config.yaml"), []byte(config), 0o644))
			term.run(setup+"weir validate --json", 0, `"valid": true`, `"warnings": []`)
		})
	}
	validate("README", "", codeBlocks(readPage(t, "../README.md"), "yaml"))
	validate("models", "", codeBlocks(readPage(t, "../docs/models.md"), "yaml"))
	tour, recipes, found := strings.Cut(readPage(t, "../docs/guide.md"), "\n## Recipes\n")
	if !found {
		t.Fatal("the guide has no recipes")
	}
	validate("tour", "", codeBlocks(tour, "yaml"))
	for _, recipe := range strings.Split(recipes, "\n### ")[1:] {
		title, _, _ := strings.Cut(recipe, "\n")
		validate(title, codeBlocks(recipe, "sh"), codeBlocks(recipe, "yaml"))
	}
}

// Relative links lead to files and headings that exist, and the README lists every page of the manual.
func TestDocumentLinks(t *testing.T) {
	t.Parallel()
	link := regexp.MustCompile(`\]\(([\w./-]*)(?:#([\w-]+))?\)`)
	heading := regexp.MustCompile(`(?m)^#+ (.*)`)
	punctuation := regexp.MustCompile(`[^\w -]`)
	readme := readPage(t, "../README.md")
	for _, pattern := range []string{"../*.md", "../docs/*.md", "../docs/*/*.md"} {
		pages, err := filepath.Glob(pattern)
		noError(t, err)
		for _, page := range pages {
			if filepath.Dir(page) == "../docs" && !strings.Contains(readme, "(docs/"+filepath.Base(page)+")") {
				t.Errorf("README.md doesn't list %s", page)
			}
			for _, m := range link.FindAllStringSubmatch(readPage(t, page), -1) {
				target, anchor := page, m[2]
				if m[1] != "" {
					target = filepath.Join(filepath.Dir(page), m[1])
				}
				isAnchor := func(h []string) bool {
					return strings.ReplaceAll(punctuation.ReplaceAllString(strings.ToLower(h[1]), ""), " ", "-") == anchor
				}
				if _, err := os.Stat(target); err != nil {
					t.Errorf("%s: %v", page, err)
				} else if anchor != "" && !slices.ContainsFunc(heading.FindAllStringSubmatch(readPage(t, target), -1), isAnchor) {
					t.Errorf("%s: %s has no heading #%s", page, target, anchor)
				}
			}
		}
	}
}
