package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// processStarter matches the functions of other packages that start a process.
var processStarter = regexp.MustCompile(`^(exec\.Command(Context)?|servers\.Start\w+)$`)

// inProcessServer matches processStarter, but starts only goroutines.
const inProcessServer = "servers.StartProxy"

// declaration is a top-level function, variable or type, or a method.
type declaration struct {
	name     string // with a leading dot for a method
	receiver string // a method's type
	node     ast.Node
}

// startsProcess reports whether a test starts a process, directly or through its helpers.
// It goes by names. A method counts only if the test also reaches its type.
func startsProcess(test testID) bool {
	declarations := testDeclarations(test.pkg)
	reached := map[string]bool{test.name: true}
	for known := 0; known < len(reached); {
		known = len(reached)
		for _, d := range declarations {
			if reached[d.name] && (d.receiver == "" || reached[d.receiver]) {
				addNames(reached, d.node)
			}
		}
	}
	for name := range reached {
		if processStarter.MatchString(name) && name != inProcessServer {
			return true
		}
	}
	return false
}

// helperPackages are the folders under tests/ with the helpers that black-box tests share.
var helperPackages = []string{"harness", "fixtures"}

// withoutHelperPackage turns harness.Start into Start, so that a shared helper is found like one of the test's own package.
func withoutHelperPackage(name string) string {
	if pkg, rest, ok := strings.Cut(name, "."); ok && slices.Contains(helperPackages, pkg) {
		return rest
	}
	return name
}

// testDeclarations returns the declarations of a package's test code, and of the shared helpers that it imports.
func testDeclarations(pkg string) []declaration {
	if !strings.HasPrefix(pkg, "weir/tests/") {
		return declarationsIn(filepath.Join(dirOf(pkg), "*_test.go"))
	}
	all := declarationsIn(filepath.Join(dirOf(pkg), "*.go"))           // All code there is test code.
	if blackbox, _ := findBlackbox([]string{pkg}); len(blackbox) > 0 { // The compiler reports a file that doesn't parse.
		for _, helpers := range helperPackages {
			all = append(all, declarationsIn(filepath.Join("tests", helpers, "*.go"))...)
		}
	}
	return all
}

// addNames adds the names that a node uses. The selector a.b gives "a", ".b" and "a.b".
func addNames(names map[string]bool, root ast.Node) {
	ast.Inspect(root, func(node ast.Node) bool {
		switch node := node.(type) {
		case *ast.Ident:
			names[node.Name] = true
		case *ast.Field:
			addNames(names, node.Type)
			return false
		case *ast.SelectorExpr:
			names["."+node.Sel.Name] = true
			names[withoutHelperPackage(types.ExprString(node))] = true
			addNames(names, node.X)
			return false
		}
		return true
	})
}

func declarationsIn(pattern string) (all []declaration) {
	paths, _ := filepath.Glob(pattern) // fails only for a malformed pattern
	for _, path := range paths {
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			continue // The compiler reports it.
		}
		ast.Inspect(file, func(node ast.Node) bool {
			switch node := node.(type) {
			case *ast.FuncDecl:
				d := declaration{name: node.Name.Name, node: &ast.FuncLit{Type: node.Type, Body: node.Body}}
				if node.Recv != nil {
					d.name = "." + d.name
					d.receiver = strings.TrimPrefix(types.ExprString(node.Recv.List[0].Type), "*")
				}
				all = append(all, d)
			case *ast.TypeSpec:
				all = append(all, declaration{name: node.Name.Name, node: node})
			case *ast.ValueSpec:
				for _, id := range node.Names {
					all = append(all, declaration{name: id.Name, node: node})
				}
			default:
				return true
			}
			return false
		})
	}
	return all
}
