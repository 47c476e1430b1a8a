package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"weir/internal/base/need"
)

// findLong returns the packages that have long tests, and a pattern of those tests for -run or -skip.
func findLong(packages []string) (having []string, pattern string, err error) {
	long := map[string]string{} // package by test name
	short := map[string]string{}
	for _, pkg := range packages {
		tests, err := testsIn(dirOf(pkg))
		if err != nil {
			return nil, "", err
		}
		for _, test := range tests {
			if isLong(test) {
				long[test.Name.Name] = pkg
				having = append(having, pkg)
			} else {
				short[test.Name.Name] = pkg
			}
		}
	}
	names := slices.Sorted(maps.Keys(long))
	// One pattern applies to all packages, so it would also skip a short test of the same name.
	for _, name := range names {
		if short[name] != "" {
			return nil, "", fmt.Errorf("%s is long in %s, but not in %s: rename one", name, long[name], short[name])
		}
	}
	return slices.Compact(having), patternOf(names), nil
}

// findSized returns a job for each package with tests that call need.Size. It runs those tests at their full size.
func findSized(packages []string) (jobs []job, err error) {
	isSize := func(node ast.Node) bool {
		selector, ok := node.(*ast.SelectorExpr)
		return ok && strings.HasSuffix(types.ExprString(selector), "need.Size")
	}
	for _, pkg := range packages {
		tests, err := testsIn(dirOf(pkg))
		if err != nil {
			return nil, err
		}
		var names []string
		for _, test := range tests {
			if slices.ContainsFunc(slices.Collect(ast.Preorder(test)), isSize) {
				names = append(names, test.Name.Name)
			}
		}
		if len(names) > 0 {
			jobs = append(jobs, job{
				packages: []string{pkg},
				flags:    []string{"-run=" + patternOf(names)},
				env:      []string{need.LongVariable + "=1"},
				reruns:   startsProcess,
			})
		}
	}
	return jobs, nil
}

// testsIn returns the test functions of a directory.
func testsIn(dir string) (tests []*ast.FuncDecl, err error) {
	paths, _ := filepath.Glob(filepath.Join(dir, "*_test.go")) // fails only for a malformed pattern
	for _, path := range paths {
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		for _, decl := range file.Decls {
			if f, ok := decl.(*ast.FuncDecl); ok && f.Recv == nil && strings.HasPrefix(f.Name.Name, "Test") {
				tests = append(tests, f)
			}
		}
	}
	return tests, nil
}

// isLong reports whether one of the function's own statements calls need.Long. An alias of the package must end in "need".
func isLong(f *ast.FuncDecl) bool {
	return f.Body != nil && slices.ContainsFunc(f.Body.List, func(statement ast.Stmt) bool {
		expression, ok := statement.(*ast.ExprStmt)
		return ok && strings.Contains(types.ExprString(expression.X), "need.Long(")
	})
}
