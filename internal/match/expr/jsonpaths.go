package expr

import (
	"strings"

	"cel.dev/cel-go/cel"
	"cel.dev/cel-go/common/ast"
	"cel.dev/cel-go/common/operators"

	"weir/internal/match/jsonpick"
)

// jsonPaths returns the paths that an expression reads of a JSON variable.
func jsonPaths(checked *cel.Ast, variable string) (paths []jsonpick.Path) {
	for _, n := range ast.MatchDescendants(ast.NavigateAST(checked.NativeRep()), ast.KindMatcher(ast.IdentKind)) {
		if strings.TrimPrefix(n.AsIdent(), ".") == variable {
			paths = appendPaths(paths, n)
		}
	}
	return paths
}

// appendPaths follows the selections that are applied to n, as far as they are literal. Any other use needs the whole value.
func appendPaths(paths []jsonpick.Path, n ast.NavigableExpr) []jsonpick.Path {
	path := jsonpick.Path{Keep: jsonpick.Value}
	for {
		parent, ok := n.Parent()
		if !ok {
			return append(paths, path)
		}
		switch parent.Kind() {
		case ast.SelectKind:
			path.Steps = append(path.Steps, parent.AsSelect().FieldName())
			if parent.AsSelect().IsTestOnly() {
				return append(paths, jsonpick.Path{Steps: path.Steps, Keep: jsonpick.Presence})
			}
		case ast.CallKind:
			call := parent.AsCall()
			switch args := call.Args(); call.FunctionName() {
			case operators.Index, operators.OptIndex, operators.OptSelect:
				step := literalStep(args[1])
				if step == nil { // also if n is the index
					return append(paths, path)
				}
				path.Steps = append(path.Steps, step)
			case operators.In: // asks an object for a member, or searches a list
				if name, ok := literalStep(args[0]).(string); ok {
					path.Keep = jsonpick.Lists
					paths = append(paths, jsonpick.Path{Steps: append(path.Steps, name), Keep: jsonpick.Presence})
				}
				return append(paths, path)
			case "or", "orValue":
				path.Optional = true
				return append(paths, path)
			case "hasValue":
				path.Keep = jsonpick.Presence
				return append(paths, path)
			default:
				return append(paths, path)
			}
		default:
			return append(paths, path)
		}
		n = parent
	}
}

// literalStep returns the name or small index that e spells out, or nil.
func literalStep(e ast.Expr) any {
	if e.Kind() != ast.LiteralKind {
		return nil
	}
	switch v := e.AsLiteral().Value().(type) {
	case string:
		return v
	case int64:
		if 0 <= v && v <= jsonpick.MaxIndex {
			return int(v)
		}
	}
	return nil
}
