package expr

import (
	"strings"

	"cel.dev/cel-go/common/ast"
	"cel.dev/cel-go/common/operators"
)

// Use is how an expression tests a value against a string literal.
type Use int

// The uses.
const (
	Equal  Use = iota // by ==, != or in
	Prefix            // by startsWith
	Suffix            // by endsWith
	Part              // by contains
	Range             // by cidr
)

// Literal is a string that an expression tests a dimension or a variable against.
type Literal struct {
	Subject string // such as ip or request.path
	Use     Use
	Text    string
}

var usesByFunction = map[string]Use{
	operators.Equals: Equal, operators.NotEquals: Equal, operators.In: Equal,
	"startsWith": Prefix, "endsWith": Suffix, "contains": Part,
	"cidr": Range, "containsIP": Range,
}

// Literals returns the literals of a valid expression that are tested directly against a name.
func Literals(e *Env, src string) (all []Literal) {
	e, err := e.settle() // It has all names.
	if err != nil {
		return nil
	}
	checked, issues := e.cel.Compile(src)
	if issues.Err() != nil {
		return nil
	}
	for _, n := range ast.MatchDescendants(ast.NavigateAST(checked.NativeRep()), ast.KindMatcher(ast.IdentKind)) {
		parent, hasParent := n.Parent()
		if !hasParent || parent.Kind() != ast.CallKind {
			continue
		}
		use, isTest := usesByFunction[parent.AsCall().FunctionName()]
		if !isTest {
			continue
		}
		for _, operand := range operandsFor(parent.AsCall(), n.ID()) {
			if operand.Kind() != ast.LiteralKind {
				continue
			}
			if text, isString := operand.AsLiteral().Value().(string); isString {
				all = append(all, Literal{Subject: strings.TrimPrefix(n.AsIdent(), "."), Use: use, Text: text})
			}
		}
	}
	return all
}

// operandsFor returns what a call tests one of its operands against.
func operandsFor(call ast.CallExpr, subject int64) []ast.Expr {
	args := call.Args()
	switch name := call.FunctionName(); {
	case name == "containsIP" && call.Target().Kind() == ast.CallKind:
		return call.Target().AsCall().Args()
	case name == operators.In && args[1].Kind() == ast.ListKind:
		return args[1].AsList().Elements()
	case name == operators.In, call.IsMemberFunction() && call.Target().ID() != subject:
		return nil
	}
	return args
}
