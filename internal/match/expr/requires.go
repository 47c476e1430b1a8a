package expr

import (
	"slices"

	"cel.dev/cel-go/cel"
	"cel.dev/cel-go/common/ast"
	"cel.dev/cel-go/common/operators"
)

// RequiresValue reports whether a condition is false for every request that has no value for a dimension, as tenant != "" is.
// It is false if that can't be told.
func RequiresValue(e *Env, src, dimension string) bool {
	if src == "" {
		return false
	}
	program, err := e.Compile(src, Bool)
	if err != nil {
		return false
	}
	isNamed := func(eq Equality) bool { return eq.Name == dimension && !slices.Contains(eq.Values, "") }
	if slices.ContainsFunc(program.Equalities(), isNamed) {
		return true
	}
	dim, isKnown := e.dims[dimension]
	if !isKnown || !slices.Contains(program.Uses(), dim) {
		return false
	}
	if program.readsOnly(dim) {
		return program.isFalseIfBlank()
	}
	checked, issues := e.cel.Compile(src)
	return issues.Err() == nil && termRequiresValue(e, checked, ast.NavigateAST(checked.NativeRep()), dim)
}

func termRequiresValue(e *Env, checked *cel.Ast, n ast.NavigableExpr, dim int) bool {
	requires := func(operand ast.NavigableExpr) bool { return termRequiresValue(e, checked, operand, dim) }
	switch n.AsCall().FunctionName() {
	case operators.LogicalAnd:
		return slices.ContainsFunc(n.Children(), requires)
	case operators.LogicalOr:
		return !slices.ContainsFunc(n.Children(), func(operand ast.NavigableExpr) bool { return !requires(operand) })
	}
	src, err := cel.ExprToString(n, checked.NativeRep().SourceInfo())
	if err != nil {
		return false
	}
	program, err := e.Compile(src, Bool)
	return err == nil && program.readsOnly(dim) && program.isFalseIfBlank()
}

func (p *Program) readsOnly(dim int) bool {
	return !p.ReadsRequest() && slices.Equal(p.Uses(), []int{dim})
}

func (p *Program) isFalseIfBlank() bool {
	holds, err := p.Bool(withoutDimensions{})
	return err == nil && !holds
}

// withoutDimensions is a request in which no dimension has a value.
type withoutDimensions struct{ requestWithBlank }

func (withoutDimensions) Dimension(int) (string, bool) { return "", false }
