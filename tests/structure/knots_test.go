package main

import (
	"fmt"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
)

// maxRing is how many files of a package may depend on each other.
const maxRing = 20

// knownKnots are the rings of over maxRing files, and the types with over maxMethods methods.
// Lower a number or delete a row, but never raise or add one.
var knownKnots = map[string]int{
	"files in the ring of config":         67,
	"methods of config.Config":            180,
	"methods of config.checker":           151,
	"files in the ring of gateway/policy": 26,
	"methods of gateway/policy.Set":       98,
	"methods of limiter.cell":             88,
}

func TestKnots(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("knownKnots counts the files that are built on Linux")
	}
	t.Chdir("../..")
	m, err := load()
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range m.packages {
		// go test repeats a cached result unless something changes that the test itself has read. This makes it notice new files.
		if _, err := os.ReadDir(filepath.Dir(m.fset.File(p.files[0].Pos()).Name())); err != nil {
			t.Fatal(err)
		}
	}
	for _, complaint := range compareKnots(findKnots(t, m), knownKnots) {
		t.Error(complaint)
	}
}

// findKnots returns the size of each ring and type that is too large.
func findKnots(t *testing.T, m *module) map[string]int {
	t.Helper()
	knots := map[string]int{}
	for _, p := range m.packages {
		for name, n := range countMethods(p.files) {
			if n > maxMethods {
				knots["methods of "+p.name+"."+name] = n
			}
		}
		if len(p.files) <= maxRing {
			continue
		}
		ring, err := largestRing(m.fset, p.files, m.imports)
		if err != nil {
			t.Fatal(err)
		}
		if len(ring) > maxRing {
			knots["files in the ring of "+p.name] = len(ring)
		}
	}
	return knots
}

// compareKnots returns a sentence for each difference between the knots that were found and the known ones.
func compareKnots(found, known map[string]int) (complaints []string) {
	const advice = `see "Knots" in CONTRIBUTING.md`
	all := map[string]int{}
	maps.Copy(all, known)
	maps.Copy(all, found)
	for _, name := range slices.Sorted(maps.Keys(all)) {
		switch is, was := found[name], known[name]; {
		case was == 0:
			complaints = append(complaints, fmt.Sprintf("the %d %s are a new knot: %s", is, name, advice))
		case is == 0:
			complaints = append(complaints, fmt.Sprintf("the %s are no longer a knot: delete the row in knownKnots", name))
		case is > was:
			complaints = append(complaints, fmt.Sprintf("the %s have grown from %d to %d: %s", name, was, is, advice))
		case is < was:
			complaints = append(complaints, fmt.Sprintf("the %s have shrunk: lower the number in knownKnots to %d", name, is))
		}
	}
	return complaints
}

// knotted returns a module with one package: a ring of that many files, a file outside it, and a type with that many methods.
func knotted(t *testing.T, name string, ring, methods int) *module {
	t.Helper()
	outside := "type T[V any] struct{}; type U int; func (U) m() { f0() }"
	for i := range methods {
		outside += fmt.Sprintf("; func (%s) m%d() {}", []string{"T[V]", "t *T[_]"}[i%2], i)
	}
	texts := []string{outside}
	for i := range ring {
		texts = append(texts, fmt.Sprintf("func f%d() { f%d() }", i, (i+1)%ring))
	}
	fset := token.NewFileSet()
	p := source{name: name}
	for i, text := range texts {
		file, err := parser.ParseFile(fset, fmt.Sprintf("%d.go", i), "package p;"+text, 0)
		if err != nil {
			t.Fatal(err)
		}
		p.files = append(p.files, file)
	}
	return &module{fset: fset, packages: []source{p}}
}

func TestKnotsAreSeen(t *testing.T) {
	known := map[string]int{"files in the ring of p": 22, "methods of p.T": 82}
	f := func(m *module, known map[string]int, want ...string) {
		t.Helper()
		if got := compareKnots(findKnots(t, m), known); !slices.EqualFunc(got, want, strings.Contains) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	f(knotted(t, "p", 20, 80), nil)
	f(knotted(t, "p", 21, 80), nil, "21 files in the ring of p are a new knot")
	f(knotted(t, "p", 20, 81), nil, "81 methods of p.T are a new knot")
	f(knotted(t, "p", 22, 82), known)
	f(knotted(t, "p", 23, 83), known, "grown from 22 to 23", "grown from 82 to 83")
	f(knotted(t, "p", 21, 81), known, "knownKnots to 21", "knownKnots to 81")
	f(knotted(t, "p", 20, 80), known, "delete the row", "delete the row")
}
