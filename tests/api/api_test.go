package main

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// tree holds the source of each package of module m, without its package clause.
type tree map[string]string

func (tr tree) write(t *testing.T, dir string) string {
	t.Helper()
	writeFile(t, filepath.Join(dir, "go.mod"), "module m\n\ngo 1.26\n")
	for path, source := range tr {
		writeFile(t, filepath.Join(dir, path, "x.go"), "package "+filepath.Base(path)+"\n"+source)
	}
	return dir
}

func writeFile(t *testing.T, path, text string) {
	t.Helper()
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o644)); err != nil {
		t.Fatal(err)
	}
}

func (tr tree) load(t *testing.T) *module {
	t.Helper()
	m, err := load(tr.write(t, t.TempDir()))
	if err != nil {
		t.Fatal(err)
	}
	return m
}

func TestIncompatible(t *testing.T) {
	const (
		user   = `import "m/a"; func Use(a.T) {}`
		method = "; func (T) M() {}"
		whole  = "type T struct{ X, Y int }" + method
	)
	inPlace := tree{"a": whole, "b": user}
	moved := func(source string) tree {
		return tree{"a": `import "m/internal/i"; type T = i.T`, "b": user, "internal/i": source}
	}
	tests := []struct {
		name          string
		before, after tree
		want          string
	}{
		{"moved", inPlace, moved(whole), ""},
		{"moved with a new field", inPlace, moved("type T struct{ X, Y, Z int }" + method), ""},
		{"moved without a field", inPlace, moved("type T struct{ X int }" + method), "m/a.T.Y: removed"},
		{"moved without a method", inPlace, moved("type T struct{ X, Y int }"), "m/a.T.M: removed"},
		{
			"moved with a slice", inPlace, moved("type T struct{ X, Y int; z []int }" + method),
			"m/a.T: old is comparable, new is not",
		},
		{
			"internal, and reachable", moved(whole), moved("type T struct{ X int }" + method),
			"m/internal/i.T.Y: removed",
		},
		{
			"internal, and moved into a folder", moved(whole),
			tree{"a": `import "m/internal/f/i"; type T = i.T`, "b": user, "internal/f/i": whole}, "",
		},
		{"internal, and unreachable", tree{"a": "", "internal/i": whole}, tree{"a": ""}, ""},
		{"package removed", inPlace, tree{"a": whole}, "m/b.Use: removed"},
		{
			"copied instead of moved", inPlace, tree{"a": whole, "b": whole + "; func Use(T) {}"},
			"m/b.Use: changed from func(m/a.T) to func(m/b.T)",
		},
		{"new method", tree{"a": "type I interface{}"}, tree{"a": "type I interface{ M() }"}, "m/a.I.M: added"},
	}
	for _, test := range tests {
		if got := strings.Join(incompatible(test.before.load(t), test.after.load(t)), "\n"); got != test.want {
			t.Errorf("%s: got %q, want %q", test.name, got, test.want)
		}
	}
}

func TestNewNames(t *testing.T) {
	const whole = "type T struct{ X, y int }; func (*T) M() {}"
	using := func(source, internal string) tree {
		return tree{"a": `import "m/internal/i"; ` + source, "internal/i": internal}
	}
	empty := tree{"a": ""}
	tests := []struct {
		name          string
		before, after tree
		want          string
	}{
		{"type", empty, tree{"a": whole}, "m/a.T m/a.T.M m/a.T.X"},
		{"interface", empty, tree{"a": "type I interface{ M(); n() }"}, "m/a.I m/a.I.M"},
		{"unnamed struct", empty, tree{"a": "var V []struct{ X int }"}, "m/a.V m/a.V.X"},
		{"promoted", empty, tree{"a": "type T struct{ *u }; type u struct{ *u; X int }; func (u) M() {}"}, "m/a.T m/a.T.M m/a.T.X"},
		{"hidden", empty, using("type U struct{ t i.T }; func f(i.T) {}", whole), "m/a.U"},
		{"leaked", empty, using("type F func() map[int][]*i.T", whole), "m/a.F m/internal/i.T m/internal/i.T.M m/internal/i.T.X"},
		{"field", empty, using("type U struct{ F i.T }", whole), "m/a.U m/a.U.F m/internal/i.T m/internal/i.T.M m/internal/i.T.X"},
		{"parameter", empty, using("func F(map[i.T]bool) {}", whole), "m/a.F m/internal/i.T m/internal/i.T.M m/internal/i.T.X"},
		{"type argument", empty, using("type g[E any] []E; var V g[i.T]", whole), "m/a.V m/internal/i.T m/internal/i.T.M m/internal/i.T.X"},
		{"without members", empty, using("var V i.T", "type T int"), "m/a.V m/internal/i.T"},
		{"added to a leaked type", using("var V i.T", whole), using("var V i.T", whole+"; func (T) N() {}"), "m/internal/i.T.N"},
		{"moved", tree{"a": whole}, using("type T = i.T", whole), ""},
	}
	for _, test := range tests {
		if got := strings.Join(newNames(test.before.load(t), test.after.load(t)), " "); got != test.want {
			t.Errorf("%s: got %q, want %q", test.name, got, test.want)
		}
	}
}

func TestInternalPackagesNeedDifferentNames(t *testing.T) {
	_, err := load(tree{"internal/a/i": "", "internal/b/i": ""}.write(t, t.TempDir()))
	if err == nil || !strings.Contains(err.Error(), "m/internal/a/i and m/internal/b/i") {
		t.Errorf("loading two internal packages named i: got %v, want an error that names both", err)
	}
}

func TestCheck(t *testing.T) {
	checkout := tree{"a": "const A, B = 1, 2"}.write(t, t.TempDir())
	lists := t.TempDir()
	expect := func(what string, wantErr error, want string) {
		t.Helper()
		var out strings.Builder
		err := check(&out, checkout, lists, []string{"HEAD"})
		if !errors.Is(err, wantErr) || !strings.Contains(out.String(), want) {
			t.Errorf("%s: got %v and %q, want %v and %q", what, err, &out, wantErr, want)
		}
	}
	t.Setenv("CI", "true")
	expect("an archive in CI", errNoHistory, "NOT CHECKED")
	t.Setenv("CI", "")
	expect("an archive", nil, "NOT CHECKED")
	if _, err := output(checkout, "git", "init", "-q"); err != nil {
		t.Fatal(err)
	}
	expect("a clone without the commit", errNoHistory, "git fetch --unshallow")

	const commit = "git init -q && git add . && git -c user.name=a -c user.email=a@example.com commit -qm first"
	if _, err := output(checkout, "sh", "-c", commit); err != nil {
		t.Fatal(err)
	}
	tree{"a": "const A, B, C = 1, 2, 3"}.write(t, checkout)
	expect("unlisted", errUnlisted, "new public name: m/a.C")

	writeFile(t, filepath.Join(lists, "next.txt"), "# why\nm/a.C\n")
	expect("listed", nil, "")

	tree{"a": `import "m/internal/i"; const A, B = 1, 2; var C i.T`, "internal/i": "type T int"}.write(t, checkout)
	expect("an unlisted internal type", errUnlisted, "new public name: m/internal/i.T")

	writeFile(t, filepath.Join(lists, "next.txt"), "m/a.C\nm/internal/i.T\n")
	expect("a listed internal type", nil, "")

	tree{"a": "const A, B = 1, 2"}.write(t, checkout)
	expect("listed but gone", errUnlisted, "m/a.C is not a new public name")

	writeFile(t, filepath.Join(lists, "next.txt"), "")
	tree{"a": "const A = 1"}.write(t, checkout)
	expect("removed", errIncompatible, "since HEAD: m/a.B: removed")

	writeFile(t, filepath.Join(lists, "accepted", "HEAD.txt"), "# why\nm/a.B\n")
	expect("accepted", nil, "")

	tree{"a": "const A, B = 1, 2"}.write(t, checkout)
	expect("back again", errIncompatible, "compatible again")
}
