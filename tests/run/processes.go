package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"regexp"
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

// startsProcess reports whether a test starts a process, directly or through the helpers of its package.
// It goes by names. A method counts only if the test also reaches its type.
func startsProcess(test testID) bool {
	files := "*_test.go"
	if strings.HasPrefix(test.pkg, "weir/tests/") { // All code there is test code.
		files = "*.go"
	}
	declarations := declarationsIn(filepath.Join(dirOf(test.pkg), files))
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
			names[types.ExprString(node)] = true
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
