package main

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/types"
	"maps"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

const (
	// testsAtOnce is about how many black-box tests run at once. They mostly wait, so it exceeds the number of cores.
	testsAtOnce = 10
	// packagesAtOnce is how many packages share those tests. While one links or waits for its last test, the others keep going.
	packagesAtOnce = 3
	// slowPackage has few tests, but slow ones. If it started last, the run would wait for it alone.
	slowPackage = "weir/tests/manual"
)

// findBlackbox returns the packages of black-box tests, which are those that call harness.Main.
func findBlackbox(packages []string) ([]string, error) {
	underTests, err := matchingPackages(packages, []string{"tests/..."})
	if err != nil {
		return nil, err
	}
	return withCode(underTests, func(node ast.Node) bool {
		call, ok := node.(*ast.CallExpr)
		return ok && types.ExprString(call.Fun) == "harness.Main"
	})
}

// blackboxCalls returns the arguments of each call of go test that a job of black-box tests needs.
//
// A test that doesn't call t.Parallel needs the machine to itself, but go test keeps it apart only from its own package.
// So those tests run first, one package at a time. A package without a chosen test is left out, which saves linking it.
func blackboxCalls(j job) (calls [][]string, err error) {
	isChosen, err := chooser(j.flags)
	if err != nil {
		return nil, err
	}
	serial := map[string][]string{} // test names by package
	parallel := map[string][]string{}
	for _, pkg := range j.packages {
		tests, err := testsIn(dirOf(pkg))
		if err != nil {
			return nil, err
		}
		declarations := testDeclarations(pkg)
		for _, test := range tests {
			switch name := test.Name.Name; {
			case name == "TestMain" || !isChosen(name):
			case callsParallel(test.Body, declarations):
				parallel[pkg] = append(parallel[pkg], name)
			default:
				serial[pkg] = append(serial[pkg], name)
			}
		}
	}
	if len(serial) > 0 {
		calls = append(calls, slices.Concat(j.flags, blackboxArgs(serial, 1)))
	}
	if len(parallel) > 0 {
		calls = append(calls, slices.Concat(j.flags, blackboxArgs(parallel, min(packagesAtOnce, len(parallel)))))
	}
	if len(calls) == 0 {
		return nil, fmt.Errorf("no black-box test matches %s: correct its pattern in tests/run", strings.Join(j.flags, " "))
	}
	return calls, nil
}

// blackboxArgs returns the arguments that run the tests, given by package. Large packages start first, so that all end together.
func blackboxArgs(tests map[string][]string, atOnce int) []string {
	weight := func(pkg string) int {
		if pkg == slowPackage {
			return math.MaxInt
		}
		return len(tests[pkg])
	}
	packages := slices.SortedFunc(maps.Keys(tests), func(a, b string) int {
		return cmp.Or(cmp.Compare(weight(b), weight(a)), cmp.Compare(a, b))
	})
	var names []string
	for _, pkg := range packages {
		names = append(names, tests[pkg]...)
	}
	perPackage := (testsAtOnce + atOnce - 1) / atOnce
	return append([]string{"-run=" + patternOf(names), fmt.Sprint("-p=", atOnce), fmt.Sprint("-parallel=", perPackage)}, packages...)
}

// chooser returns a function that applies the flags -run and -skip to the name of a top-level test.
func chooser(flags []string) (func(name string) bool, error) {
	patterns := map[string]string{"-run": "", "-skip": "^$"}
	for _, flag := range flags {
		name, value, _ := strings.Cut(flag, "=")
		patterns[name] = value
	}
	run, err := regexp.Compile(patterns["-run"])
	if err != nil {
		return nil, err
	}
	skip, err := regexp.Compile(patterns["-skip"])
	if err != nil {
		return nil, err
	}
	return func(name string) bool { return run.MatchString(name) && !skip.MatchString(name) }, nil
}

// callsParallel reports whether one of a function's own statements calls t.Parallel, directly or through a helper.
// A call under a condition doesn't count, so in doubt a test runs alone.
func callsParallel(body *ast.BlockStmt, declarations []declaration) bool {
	for _, statement := range body.List {
		expression, ok := statement.(*ast.ExprStmt)
		if !ok {
			continue
		}
		call, ok := expression.X.(*ast.CallExpr)
		if !ok {
			continue
		}
		name := withoutHelperPackage(types.ExprString(call.Fun))
		if name == "t.Parallel" {
			return true
		}
		for _, d := range declarations {
			if helper, ok := d.node.(*ast.FuncLit); ok && d.name == name && callsParallel(helper.Body, declarations) {
				return true
			}
		}
	}
	return false
}

// binaryEnv returns the variables that give all packages of a job the same weir. It builds weir once for each set of build tags.
func (r *runner) binaryEnv(j job) ([]string, error) {
	tags := os.Getenv("WEIR_TAGS")
	for _, variable := range j.env {
		if value, ok := strings.CutPrefix(variable, "WEIR_TAGS="); ok {
			tags = value
		}
	}
	isGiven := os.Getenv("WEIR_BIN") != "" && tags == ""
	if isGiven || os.Getenv("WEIR_RACE") == "1" { // The harness builds a binary with the race detector itself.
		return nil, nil
	}
	if r.binaries == "" {
		dir, err := os.MkdirTemp("", "weir-run-")
		if err != nil {
			return nil, err
		}
		r.binaries = dir
	}
	binary := filepath.Join(r.binaries, cmp.Or(tags, "default"), "weir")
	if _, err := os.Stat(binary); err != nil {
		if out, err := exec.Command("go", "build", "-tags="+tags, "-o", binary, "weir").CombinedOutput(); err != nil {
			return nil, fmt.Errorf("go build weir: %w\n%s", err, out)
		}
	}
	return []string{"WEIR_BIN=" + binary, "WEIR_TAGS="}, nil
}
