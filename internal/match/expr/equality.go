package expr

import (
	"slices"
	"strings"

	"cel.dev/cel-go/common/ast"
	"cel.dev/cel-go/common/operators"
	"cel.dev/cel-go/common/types"
)

// Equality says that a condition can be true only if Name has one of the Values.
type Equality struct {
	Name   string   // a dimension, or request.method, request.host, request.path
	Values []string // one or more, each once, none of them ""
}

// Implies returns the leftmost equality that the condition requires. It recognises name == "value" in either order and name in
// ["a", "b"], alone or joined by &&. It never returns "", which also stands for a missing dimension. Do not modify the values.
//
// If the equality fails, Bool returns false without an error, because false && error is false in CEL. There are two exceptions,
// which give errors: a value longer than [MaxValue], and a [Request] that panics. Callers must treat such a long value as a
// possible match.
func (p *Program) Implies() (eq Equality, ok bool) {
	if len(p.implied) == 0 {
		return Equality{}, false
	}
	return p.implied[0], true
}

// Equalities is like Implies, but returns all of them from left to right. Do not modify the result.
func (p *Program) Equalities() []Equality { return p.implied }

// Exact reports whether the condition is equivalent to the equality from Implies, with the same exceptions.
func (p *Program) Exact() bool { return p.exact }

// implied finds what Equalities and Exact return. The meter's error is no value that && could pass over, so a metered
// condition has only the equalities that no other term precedes.
func (e *Env) implied(root ast.Expr, metered bool) (all []Equality, exact bool) {
	terms := conjuncts(nil, root)
	for _, term := range terms {
		eq, ok := e.equality(term)
		if ok {
			all = append(all, eq)
		} else if metered {
			break
		}
	}
	return all, len(terms) == 1 && len(all) == 1
}

// conjuncts appends the terms of an && of any depth, from the left; an expression that is none is its own only term.
func conjuncts(terms []ast.Expr, n ast.Expr) []ast.Expr {
	if n.Kind() != ast.CallKind || n.AsCall().FunctionName() != operators.LogicalAnd {
		return append(terms, n)
	}
	for _, arg := range n.AsCall().Args() {
		terms = conjuncts(terms, arg)
	}
	return terms
}

// equality reads a comparison of something an index can have with literals.
func (e *Env) equality(n ast.Expr) (eq Equality, ok bool) {
	if n.Kind() != ast.CallKind || len(n.AsCall().Args()) != 2 {
		return Equality{}, false
	}
	a, b := n.AsCall().Args()[0], n.AsCall().Args()[1]
	switch n.AsCall().FunctionName() {
	case operators.Equals:
		if a.Kind() == ast.LiteralKind {
			a, b = b, a
		}
		eq.Values, ok = literals(nil, b)
	case operators.In:
		if b.Kind() != ast.ListKind || len(b.AsList().OptionalIndices()) > 0 {
			return Equality{}, false
		}
		eq.Values, ok = literals(nil, b.AsList().Elements()...)
	}
	if !ok || len(eq.Values) == 0 || slices.Contains(eq.Values, "") {
		return Equality{}, false
	}
	eq.Name, ok = e.indexed(a)
	return eq, ok
}

// literals appends the strings that nodes are, each once. It is not ok if one is anything else.
func literals(values []string, nodes ...ast.Expr) (_ []string, ok bool) {
	for _, n := range nodes {
		if n.Kind() != ast.LiteralKind {
			return nil, false
		}
		s, ok := n.AsLiteral().(types.String)
		if !ok {
			return nil, false
		}
		if !slices.Contains(values, string(s)) {
			values = append(values, string(s))
		}
	}
	return values, true
}

// indexed returns the name of the variable at n. No loop variable can hide it: a term of && is not within a macro.
func (e *Env) indexed(n ast.Expr) (name string, ok bool) {
	if n.Kind() != ast.IdentKind {
		return "", false
	}
	name = strings.TrimPrefix(n.AsIdent(), ".")
	switch name {
	case varMethod, varHost, varPath:
		return name, true
	}
	_, ok = e.dims[name]
	return name, ok
}
