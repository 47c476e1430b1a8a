package expr

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"cel.dev/cel-go/cel"
	"cel.dev/cel-go/common/ast"
	"cel.dev/cel-go/common/operators"
)

// ReadsRequest reports whether the expression reads anything of a request besides its dimensions.
func (p *Program) ReadsRequest() bool { return p.request }

func readsRequest(checked *cel.Ast) bool {
	return refersTo(checked, "request.")
}

// Compared returns the literal strings that the expression compares a dimension with, by ==, != or in.
// It returns false if the expression uses the dimension in any other way.
func (p *Program) Compared(dimension string) (literals []string, only bool) {
	checked, err := p.env.check(p.src, p.kind)
	if err != nil {
		return nil, false
	}
	nodes, only := compared(checked, dimension)
	for _, n := range nodes {
		s, _ := n.AsLiteral().Value().(string)
		literals = append(literals, s)
	}
	return literals, only
}

// stringLiteral matches each way of writing a string in CEL.
var stringLiteral = regexp.MustCompile(`^(?s:[rR](""".*?"""|'''.*?'''|"[^"]*"|'[^']*')|` +
	`"""(\\.|[^\\])*?"""|'''(\\.|[^\\])*?'''|"(\\.|[^"\\])*"|'(\\.|[^'\\])*')`)

// ReplaceCompared returns the source with other strings in place of those that Compared returns for the dimensions.
func (p *Program) ReplaceCompared(dimensions []string, with func(dimension, literal string) string) (string, error) {
	checked, err := p.env.check(p.src, p.kind)
	if err != nil {
		return "", err
	}
	replacements := map[int]string{} // by position in runes
	for _, dimension := range dimensions {
		nodes, _ := compared(checked, dimension)
		for _, n := range nodes {
			if s, ok := n.AsLiteral().Value().(string); ok {
				place, _ := checked.NativeRep().SourceInfo().GetOffsetRange(n.ID())
				replacements[int(place.Start)] = strconv.Quote(with(dimension, s))
			}
		}
	}
	source := p.src
	runes := []rune(source)
	for _, position := range slices.Backward(slices.Sorted(maps.Keys(replacements))) {
		start := len(string(runes[:position]))
		old := stringLiteral.FindString(source[start:])
		if old == "" {
			return "", fmt.Errorf("column %d: expected a string", position+1)
		}
		source = source[:start] + replacements[position] + source[start+len(old):]
	}
	return source, nil
}

func compared(checked *cel.Ast, dimension string) (literals []ast.Expr, only bool) {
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
				literals = append(literals, other)
			} else if other.ID() != n.ID() {
				return nil, false
			}
		}
	}
	return literals, true
}

// Variables returns the plain names that an expression uses, apart from those of its loops. A malformed expression has none.
func (e *Env) Variables(src string) (found []string) {
	parsed, issues := e.cel.Parse(src)
	if issues.Err() != nil {
		return nil
	}
	var local []string
	ast.PreOrderVisit(parsed.NativeRep().Expr(), ast.NewExprVisitor(func(n ast.Expr) {
		if n.Kind() == ast.ComprehensionKind {
			local = append(local, n.AsComprehension().IterVar(), n.AsComprehension().AccuVar())
		} else if name := n.AsIdent(); checkName(name) == nil && !slices.Contains(local, name) {
			found = append(found, name)
		}
	}))
	return found
}
