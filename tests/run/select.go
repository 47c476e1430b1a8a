package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// simulationTests are unit tests that compute on one goroutine, but are not long. The race detector would only
// slow them down, so the race suites leave them out. So does the quick suite.
var simulationTests = regexp.MustCompile(`^Test(Overload|FullQueue|Loop|Priorities|` +
	`FloodAges|FloodLeavesTheOthersAlone|WithIsNeverLong|RealLogs|Suggest|LatenessWithFewSeeds|` +
	`AgainstOneCounter|AgainstOneLimiter|ARequestCostsFewRecordsAtAnySize|ReplacedGatewaysLeaveOneLine)$`)

var withoutRace = regexp.MustCompile(`(?m)^//go:build .*!race`)

// withCode returns the packages whose code or tests have a node that matches.
func withCode(packages []string, matches func(ast.Node) bool) (having []string, err error) {
	for _, pkg := range packages {
		paths, _ := filepath.Glob(filepath.Join(dirOf(pkg), "*.go")) // fails only for a malformed pattern
		for _, path := range paths {
			file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
			if err != nil {
				return nil, err
			}
			if slices.ContainsFunc(slices.Collect(ast.Preorder(file)), matches) {
				having = append(having, pkg)
				break
			}
		}
	}
	return having, nil
}

// startsGoroutine matches a go statement, and the functions that hide one.
func startsGoroutine(node ast.Node) bool {
	switch node := node.(type) {
	case *ast.GoStmt:
		return true
	case *ast.SelectorExpr:
		return node.Sel.Name == "Go" || node.Sel.Name == "AfterFunc"
	}
	return false
}

func isConcurrent(node ast.Node) bool {
	return startsGoroutine(node) || isImport(node, "sync", "sync/atomic")
}

func isImport(node ast.Node, paths ...string) bool {
	spec, ok := node.(*ast.ImportSpec)
	return ok && slices.Contains(paths, strings.Trim(spec.Path.Value, `"`))
}

// findRaceSensitive applies raceSensitive to packages, and returns a pattern for -skip.
func findRaceSensitive(packages []string, also ...string) (string, error) {
	var all []string
	for _, pkg := range packages {
		names, err := raceSensitive(dirOf(pkg), also...)
		if err != nil {
			return "", err
		}
		all = append(all, names...)
	}
	return patternOf(all), nil
}

func dirOf(pkg string) string { return "." + strings.TrimPrefix(pkg, "weir") }

func patternOf(tests []string) string { return "^(" + strings.Join(tests, "|") + ")$" }

// raceSensitive returns the tests in dir that must run without the race detector: simulations, tests in a `!race` file, and tests
// that use a name from one, such as raceEnabled. It adds the tests that use a name in also. Uses through helpers count.
// It goes by names alone, so it may return a test too many.
func raceSensitive(dir string, also ...string) ([]string, error) {
	paths, err := filepath.Glob(filepath.Join(dir, "*_test.go"))
	if err != nil {
		return nil, err
	}
	found := slices.Clone(also)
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
			isSimulation := false
			switch decl := decl.(type) {
			case *ast.FuncDecl:
				isSimulation = isLong(decl) || simulationTests.MatchString(decl.Name.Name)
				names = append(names, decl.Name.Name)
			case *ast.ValueSpec:
				for _, id := range decl.Names {
					names = append(names, id.Name)
				}
			default:
				return true
			}
			if plainOnly || isSimulation {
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

// matchingPackages returns the packages that the patterns name, as the go command reads them. Each must name one with tests.
func matchingPackages(packages, patterns []string) (matching []string, err error) {
	for _, pattern := range patterns {
		dir, recursive := strings.CutSuffix("weir/"+pattern, "/...")
		before := len(matching)
		for _, pkg := range packages {
			if pkg == dir || (recursive && strings.HasPrefix(pkg, dir+"/")) {
				matching = append(matching, pkg)
			}
		}
		if len(matching) == before {
			return nil, fmt.Errorf("no package with tests matches %s: correct it in tests/run/main.go", pattern)
		}
	}
	return matching, nil
}

// without returns the packages that are not in others.
func without(packages, others []string) []string {
	return slices.DeleteFunc(slices.Clone(packages), func(pkg string) bool { return slices.Contains(others, pkg) })
}
