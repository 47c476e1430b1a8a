package expr

import (
	"errors"
	"slices"
	"strconv"
	"strings"

	"cel.dev/cel-go/cel"
	"cel.dev/cel-go/common/ast"
	"cel.dev/cel-go/common/operators"
	"cel.dev/cel-go/common/overloads"
	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/common/types/ref"
	"cel.dev/cel-go/common/types/traits"

	"weir/internal/match/jsondoc"
)

// This file keeps a client from choosing values of request.json that mean less to an expression than to a server.

const (
	notNegative = "@not_negative" // a function that no source text can name
	noSuchKey   = "no such key: " // how CEL reports a missing member
)

// bodyOptions declares the request's JSON, and the functions for it.
func bodyOptions() []cel.EnvOption {
	same := cel.TypeParamType("T")
	return []cel.EnvOption{
		cel.Variable(varBody, cel.DynType),
		cel.Variable(varBodyBytes, cel.IntType),
		cel.Function("largest",
			cel.Overload("largest_list_int", []*cel.Type{cel.ListType(cel.DynType), cel.IntType}, cel.IntType, cel.BinaryBinding(largest))),
		cel.Function(notNegative, cel.Overload("not_negative", []*cel.Type{same}, same, cel.UnaryBinding(refuseNegative))),
	}
}

// largest returns the largest of the optional numbers in a list, or fallback if none has a value. Servers take 0 and -1 for
// "no limit", so a number below 1 counts as fallback.
func largest(list, fallback ref.Val) ref.Val {
	most := types.IntZero
	for rest := list.(traits.Lister).Iterator(); rest.HasNext() == types.True; {
		v := rest.Next()
		if optional, ok := v.(*types.Optional); ok {
			if !optional.HasValue() {
				continue
			}
			v = optional.GetValue()
		}
		n, ok := v.(types.Int)
		if !ok {
			return types.NewErr("largest() requires integers")
		}
		if n < 1 {
			n = fallback.(types.Int)
		}
		most = max(most, n)
	}
	if most == 0 {
		return fallback
	}
	return most
}

func refuseNegative(v ref.Val) ref.Val {
	n, _ := v.(types.Int)
	f, _ := v.(types.Double)
	if n < 0 || f < 0 {
		return types.NewErr("a number in the request is negative")
	}
	return v
}

// names reports whether a variable appears at n or below it.
func names(n ast.NavigableExpr, variables ...string) bool {
	return slices.ContainsFunc(ast.MatchDescendants(n, ast.KindMatcher(ast.IdentKind)), func(ident ast.NavigableExpr) bool {
		return slices.Contains(variables, strings.TrimPrefix(ident.AsIdent(), "."))
	})
}

func readsBody(checked *cel.Ast) bool {
	return names(ast.NavigateAST(checked.NativeRep()), varBody, varBodyBytes)
}

// guardOperands wraps the JSON values of an expression in conversions. A negative number must not cancel the rest of a sum. And
// many servers take "true" for true and "5" for 5, which CEL would merely find unequal.
func (e *Env) guardOperands(checked *cel.Ast) (*cel.Ast, *cel.Issues) {
	tree, factory := checked.NativeRep(), ast.NewExprFactory()
	id := ast.MaxID(tree)
	wrap := func(function string, operand ast.Expr) ast.Expr {
		id++
		return factory.NewCall(id, function, operand)
	}
	isSent := func(operand ast.Expr) bool {
		converts := slices.Contains([]string{"orValue", "value", "int", "double"}, operand.AsCall().FunctionName())
		return tree.GetType(operand.ID()).Kind() == types.DynKind || converts && names(ast.NavigateExpr(tree, operand), varBody)
	}
	ast.PostOrderVisit(tree.Expr(), ast.NewExprVisitor(func(n ast.Expr) {
		operator := n.AsCall().FunctionName()
		if args := n.AsCall().Args(); operator == operators.In && isSent(args[0]) && isListOfInts(tree.GetType(args[1].ID())) {
			number := wrap(overloads.TypeConvertDyn, wrap(overloads.TypeConvertDouble, args[0]))
			n.SetKindCase(factory.NewCall(n.ID(), operator, number, args[1]))
		}
		computes := operator == operators.Add || operator == operators.Multiply || operator == operators.Divide
		if !computes && operator != operators.Equals && operator != operators.NotEquals {
			return
		}
		args := slices.Clone(n.AsCall().Args())
		for i, operand := range n.AsCall().Args() {
			switch other := tree.GetType(args[1-i].ID()).Kind(); {
			case !isSent(operand):
			case computes:
				args[i] = wrap(notNegative, operand)
			case other == types.BoolKind:
				args[i] = wrap(overloads.TypeConvertBool, operand)
			case other == types.IntKind, other == types.DoubleKind:
				args[i] = wrap(overloads.TypeConvertDouble, operand)
				args[1-i] = wrap(overloads.TypeConvertDouble, args[1-i])
			}
		}
		n.SetKindCase(factory.NewCall(n.ID(), operator, args...))
	}))
	return e.cel.Check(checked)
}

func isListOfInts(t *types.Type) bool { return t.IsExactType(cel.ListType(cel.IntType)) }

// isMissing reports whether an evaluation has failed only for lack of a member or an element.
func isMissing(err error) bool {
	return strings.HasPrefix(err.Error(), noSuchKey) || strings.HasPrefix(err.Error(), "index out of bounds")
}

// bodyPaths returns the paths that a settle expression reads of request.json. They must be known in advance, because it is too
// late to refuse a request when the expression runs.
func bodyPaths(checked *cel.Ast) (paths [][]jsondoc.Step, err error) {
	for _, loop := range ast.MatchDescendants(ast.NavigateAST(checked.NativeRep()), ast.KindMatcher(ast.ComprehensionKind)) {
		if names(loop, varBody) {
			return nil, errors.New("column 1: a `settle` expression cannot use request.json in a loop: compute the value in a dimension")
		}
	}
	for _, path := range jsonPaths(checked, varBody) {
		var steps []jsondoc.Step
		for _, step := range path.Steps {
			name, _ := step.(string)
			index, isIndex := step.(int)
			steps = append(steps, jsondoc.Step{Name: name, Element: isIndex, Index: index})
		}
		if steps != nil {
			paths = append(paths, steps)
		}
	}
	return paths, nil
}

// Vet sets the body's Fault if a member that the expression will read is ambiguous, or would make it fail.
func (s *Settle) Vet(b *Body) {
	for _, path := range s.bodyPaths {
		v, err := b.Find(path)
		if err != nil {
			b.Fail(err)
		} else if !isFitToSettle(v) {
			b.Fail(errUnfitValue)
		}
	}
}

// isFitToSettle reports whether v is neither a negative or huge number, nor a number in a string, nor too long a string.
func isFitToSettle(v jsondoc.Value) bool {
	const huge = 1e15
	switch v.Kind() {
	case jsondoc.Number:
		n, _ := strconv.ParseFloat(string(v), 64) // A number out of range is infinite.
		return 0 <= n && n <= huge
	case jsondoc.String:
		if len(v) > maxBodyString {
			return false
		}
		_, err := strconv.ParseFloat(strings.TrimSpace(v.Unquote()), 64)
		return errors.Is(err, strconv.ErrSyntax)
	default:
		return true
	}
}
