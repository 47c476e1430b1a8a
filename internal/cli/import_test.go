package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestImportRatelimitReadsAllFilesBelowADirectory(t *testing.T) {
	dir := t.TempDir()
	limits := func(domain string) string { return "domain: " + domain + "\ndescriptors: [{key: user}]\n" }
	for name, text := range map[string]string{
		"shop.yaml":                  limits("shop"),
		"payments/eu/CARDS.YML":      limits("cards"),
		"search":                     limits("search"),
		"..2027_01_01/mounted.yaml":  limits("mounted"),
		"shop.yaml.bak":              limits("shop"),
		".git/stash.yaml":            limits("shop"),
		"README.md":                  "# Limits",
		"payments/empty.yaml":        "# none yet\n",
		"payments/kustomization.yml": "apiVersion: kustomize.config.k8s.io/v1beta1\nkind: Kustomization\n",
	} {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	links := map[string]string{"..data": "..2027_01_01", "mounted.yaml": "..data/mounted.yaml", "twin.yaml": "shop.yaml", "payments/up": ".."}
	for name, target := range links {
		if err := os.Symlink(target, filepath.Join(dir, name)); err != nil {
			t.Fatal(err)
		}
	}
	out, err := weir("import", "ratelimit", dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		"domain: shop", "domain: cards", "domain: search", "domain: mounted",
		"shop.yaml.bak: warning", ".git: warning", "README.md: warning", "empty.yaml: warning", `"Kustomization" was skipped`,
	} {
		if strings.Count(out, want) != 1 {
			t.Errorf("want %q once in\n%s", want, out)
		}
	}
	empty := t.TempDir()
	for _, paths := range [][]string{{empty}, {empty, dir}, {dir, empty}, {filepath.Join(dir, "shop.yaml"), empty}} {
		_, err := weir(append([]string{"import", "ratelimit"}, paths...)...)
		if err == nil || !strings.Contains(err.Error(), empty+": no ratelimit files found") {
			t.Errorf("an empty directory in %q: %v", paths, err)
		}
	}
	if _, err := weir("import", "ratelimit", dir, filepath.Join(dir, "payments")); err != nil {
		t.Errorf("a directory whose files were found already: %v", err)
	}
}
