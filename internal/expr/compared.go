package expr

import (
	"strings"

	"cel.dev/cel-go/cel"
	"cel.dev/cel-go/common/ast"
	"cel.dev/cel-go/common/operators"
)

// ReadsRequest reports whether the expression reads anything of a request besides its dimensions.
func (p *Program) ReadsRequest() bool { return p.request }

func readsRequest(checked *cel.Ast) bool {
	for _, ref := range checked.NativeRep().ReferenceMap() {
		if strings.HasPrefix(strings.TrimPrefix(ref.Name, "."), "request.") {
			return true
		}
	}
	return false
}

// Compared returns the literal strings that the expression compares a dimension with, by ==, != or in.
// It returns false if the expression uses the dimension in any other way.
func (p *Program) Compared(dimension string) (literals []string, only bool) {
	checked, err := p.env.check(p.src, p.kind)
	if err != nil {
		return nil, false
	}
	for _, n := range ast.MatchDescendants(ast.NavigateAST(checked.NativeRep()), ast.KindMatcher(ast.IdentKind)) {
		if strings.TrimPrefix(n.AsIdent(), ".") != dimension {
			continue
		}
		parent, ok := n.Parent()
		if !ok {
			return nil, false
		}
		var others []ast.Expr
		switch call := parent.AsCall(); {
		case call.FunctionName() == operators.Equals, call.FunctionName() == operators.NotEquals:
			others = call.Args()
		case call.FunctionName() == operators.In && call.Args()[1].Kind() == ast.ListKind:
			others = call.Args()[1].AsList().Elements()
		default:
			return nil, false
		}
		for _, other := range others {
			if other.Kind() == ast.LiteralKind {
				s, _ := other.AsLiteral().Value().(string)
				literals = append(literals, s)
			} else if other.ID() != n.ID() {
				return nil, false
			}
		}
	}
	return literals, true
}
