package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// plainJob returns the job that runs, without the race detector, the unit tests for which it makes a difference.
func plainJob(packages []string) (job, error) {
	var j job
	var all []string
	for _, pkg := range packages {
		names, err := raceSensitive("." + strings.TrimPrefix(pkg, "weir"))
		if err != nil {
			return j, err
		}
		if len(names) > 0 {
			j.packages, all = append(j.packages, pkg), append(all, names...)
		}
	}
	j.flags = []string{"-run=^(" + strings.Join(all, "|") + ")$"}
	return j, nil
}

var withoutRace = regexp.MustCompile(`(?m)^//go:build .*!race`)

// raceSensitive returns the simulations in dir, and the tests that are declared in a `!race` file or use a name from one (such as
// raceEnabled), directly or through helpers. It goes by names alone, so it may return a test too many.
func raceSensitive(dir string) ([]string, error) {
	paths, err := filepath.Glob(filepath.Join(dir, "*_test.go"))
	if err != nil {
		return nil, err
	}
	var found []string
	usedBy := map[string][]string{}
	for _, path := range paths {
		source, err := os.ReadFile(path)
		if err != nil {
			return nil, err
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, source, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		plainOnly := withoutRace.Match(source)
		ast.Inspect(file, func(decl ast.Node) bool {
			var names []string
			switch decl := decl.(type) {
			case *ast.FuncDecl:
				names = append(names, decl.Name.Name)
			case *ast.ValueSpec:
				for _, id := range decl.Names {
					names = append(names, id.Name)
				}
			default:
				return true
			}
			if plainOnly || simulationTests.MatchString(names[0]) {
				found = append(found, names...)
			}
			for node := range ast.Preorder(decl) {
				if id, ok := node.(*ast.Ident); ok {
					usedBy[id.Name] = append(usedBy[id.Name], names...)
				}
			}
			return false
		})
	}
	for i := 0; i < len(found); i++ {
		found = append(found, usedBy[found[i]]...)
		delete(usedBy, found[i])
	}
	slices.Sort(found)
	return slices.DeleteFunc(slices.Compact(found), func(name string) bool { return !strings.HasPrefix(name, "Test") }), nil
}
