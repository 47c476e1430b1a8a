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

// longSimulations are the unit tests that belong to the long suite.
var longSimulations = regexp.MustCompile(`^Test(.*Simulation|Detector|Forecaster|RangesHold|` +
	`FleetLiar|SharedRetryPasses|ClosedLoopSettles|CrowdIsNeverGivenTooMuch|ClumpsBesideAFlood|` +
	`Gradient(InOtherUpstreams|sShareAnUpstream|UsesTheCapacity|DoesNotDrift|FollowsSlowWorsening))$`)

// simulationTests are unit tests that compute on one goroutine, the long ones included. The race detector would only
// slow them down, so the race suite leaves them out. So does the quick suite.
var simulationTests = regexp.MustCompile(longSimulations.String() + `|^Test(Overload|FullQueue|Loop|Priorities|` +
	`FloodAges|FloodLeavesTheOthersAlone|WithIsNeverLong|RealLogs|Suggest|LatenessWithFewSeeds|` +
	`AgainstOneCounter|AgainstOneLimiter|ARequestCostsFewRecordsAtAnySize|ReplacedGatewaysLeaveOneLine)$`)

var withoutRace = regexp.MustCompile(`(?m)^//go:build .*!race`)

// withCode returns the packages whose code or tests have a node that matches.
func withCode(packages []string, matches func(ast.Node) bool) (having []string, err error) {
	for _, pkg := range packages {
		paths, _ := filepath.Glob(filepath.Join("."+strings.TrimPrefix(pkg, "weir"), "*.go")) // fails only for a malformed pattern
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

func startsProcess(node ast.Node) bool { return isImport(node, "os/exec", "weir/tests/servers") }

func isImport(node ast.Node, paths ...string) bool {
	spec, ok := node.(*ast.ImportSpec)
	return ok && slices.Contains(paths, strings.Trim(spec.Path.Value, `"`))
}

// findTests applies raceSensitive to packages, and keeps the tests for which keep is true. It returns the packages that
// have such tests, and a pattern for -run or -skip.
func findTests(packages []string, keep func(test string) bool, also ...string) (having []string, pattern string, err error) {
	var all []string
	for _, pkg := range packages {
		names, err := raceSensitive("."+strings.TrimPrefix(pkg, "weir"), also...)
		if err != nil {
			return nil, "", err
		}
		names = slices.DeleteFunc(names, func(name string) bool { return !keep(name) })
		if len(names) > 0 {
			having = append(having, pkg)
			all = append(all, names...)
		}
	}
	return having, "^(" + strings.Join(all, "|") + ")$", nil
}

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
