package expr

import (
	"slices"
	"strings"

	"cel.dev/cel-go/cel"
	"cel.dev/cel-go/common/ast"
	"cel.dev/cel-go/common/operators"
)

// Field is a header or a query parameter.
type Field struct {
	Map  string // request.headers or request.query
	Name string // lower case for a header
}

// IsHeader reports whether f is a header.
func (f Field) IsHeader() bool { return f.Map == varHeaders }

// FailsWithout returns a field that a request can omit to make a condition fail, although a meaningless value would count toward
// true. An example is request.headers["x-role"] != "staff". isParsed says that the condition also fails for an empty value.
// It skips the fields whose presence the condition tests.
func FailsWithout(e *Env, src string) (_ Field, isParsed, found bool) {
	checked, issues := e.cel.Compile(src)
	if issues.Err() != nil {
		return Field{}, false, false
	}
	root := ast.NavigateAST(checked.NativeRep())
	_, tested := fieldsBelow(root)
	for _, t := range termsOf(root, true) {
		required, _ := fieldsBelow(t.node)
		for _, f := range required {
			if slices.Contains(tested, f) {
				continue
			}
			if blank, holds := t.holdsIfBlank(e, checked, f); holds {
				return f, blank != "", true
			}
		}
	}
	return Field{}, false, false
}

// term is an operand of a condition's logical operators.
type term struct {
	node   ast.NavigableExpr
	wanted bool // value that counts toward a true condition
}

func termsOf(n ast.NavigableExpr, wanted bool) (all []term) {
	switch n.AsCall().FunctionName() {
	case operators.LogicalNot:
		return termsOf(n.Children()[0], !wanted)
	case operators.LogicalAnd, operators.LogicalOr:
		for _, operand := range n.Children() {
			all = append(all, termsOf(operand, wanted)...)
		}
		return all
	}
	return []term{{node: n, wanted: wanted}}
}

// blanks are meaningless values of a field: for a text, for a number, and for a text that is split into parts.
var blanks = []string{"", "0", "0 0,0.0:0/0=0-0_0"}

// holdsIfBlank reports whether the term has its wanted value for a request in which only f is blank.
func (t term) holdsIfBlank(e *Env, checked *cel.Ast, f Field) (blank string, holds bool) {
	src, err := cel.ExprToString(t.node, checked.NativeRep().SourceInfo())
	if err != nil {
		return "", false
	}
	program, err := e.Compile(src, Bool)
	if err != nil {
		return "", false
	}
	for _, blank := range blanks {
		if value, err := program.Bool(requestWithBlank{field: f, blank: blank}); err == nil {
			return blank, value == t.wanted
		}
	}
	return "", false
}

// fieldsBelow returns the fields whose absence is an error in an expression, and those whose presence it tests.
func fieldsBelow(root ast.NavigableExpr) (required, tested []Field) {
	for _, n := range ast.MatchDescendants(root, ast.KindMatcher(ast.IdentKind)) {
		parent, hasParent := n.Parent()
		fields := n.AsIdent()
		if !hasParent || (fields != varHeaders && fields != varQuery) {
			continue
		}
		f := Field{Map: fields, Name: askedName(parent)}
		if f.IsHeader() {
			f.Name = strings.ToLower(f.Name)
		}
		isSelected := parent.Kind() == ast.SelectKind && !parent.AsSelect().IsTestOnly()
		switch {
		case f.Name == "":
		case hasDefault(parent):
		case isSelected || parent.AsCall().FunctionName() == operators.Index:
			required = append(required, f)
		default:
			tested = append(tested, f)
		}
	}
	return required, tested
}

// hasDefault reports whether an optional read of a field is followed by orValue, so that it neither fails nor tests anything.
func hasDefault(read ast.NavigableExpr) bool {
	user, hasUser := read.Parent()
	return hasUser && user.AsCall().FunctionName() == "orValue"
}

// requestWithBlank is a request in which one field is blank, and every other part has some value.
type requestWithBlank struct {
	field Field
	blank string
}

const someValue = "example"

func (requestWithBlank) Method() string               { return "GET" }
func (requestWithBlank) Host() string                 { return someValue }
func (requestWithBlank) Path() string                 { return "/" + someValue }
func (requestWithBlank) Dimension(int) (string, bool) { return someValue, true }

func (r requestWithBlank) Header(name string) (string, bool) {
	return r.valueOf(Field{Map: varHeaders, Name: name}), true
}

func (r requestWithBlank) Query(name string) (string, bool) {
	return r.valueOf(Field{Map: varQuery, Name: name}), true
}

func (r requestWithBlank) valueOf(f Field) string {
	if f == r.field {
		return r.blank
	}
	return someValue
}
