package expr

import (
	"slices"

	"cel.dev/cel-go/common/ast"
	"cel.dev/cel-go/common/operators"
	"cel.dev/cel-go/common/overloads"
)

// PathPrefixes returns texts of which one begins each path for which a condition is true. It returns nil if the condition
// may be true for any path.
func PathPrefixes(e *Env, src string) []string {
	checked, issues := e.cel.Compile(src)
	if issues.Err() != nil {
		return nil
	}
	return prefixesOf(checked.NativeRep().Expr())
}

func prefixesOf(n ast.Expr) []string {
	call := n.AsCall()
	args := call.Args()
	switch call.FunctionName() {
	case operators.LogicalAnd:
		if prefixes := prefixesOf(args[0]); prefixes != nil {
			return prefixes
		}
		return prefixesOf(args[1])
	case operators.LogicalOr:
		if left, right := prefixesOf(args[0]), prefixesOf(args[1]); left != nil && right != nil {
			return slices.Concat(left, right)
		}
	case operators.Equals:
		return textsForPath(args[0], args[1:])
	case operators.In:
		return textsForPath(args[0], args[1].AsList().Elements())
	case overloads.StartsWith:
		return textsForPath(call.Target(), args)
	}
	return nil
}

// textsForPath returns the values that an operand is compared with, if it is the path and they are all literal.
func textsForPath(operand ast.Expr, values []ast.Expr) (texts []string) {
	if operand.AsIdent() != varPath {
		return nil
	}
	for _, value := range values {
		if value.Kind() != ast.LiteralKind {
			return nil
		}
		text, _ := value.AsLiteral().Value().(string)
		texts = append(texts, text)
	}
	return texts
}
