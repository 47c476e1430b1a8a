package expr

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"cel.dev/cel-go/cel"
	"cel.dev/cel-go/common/ast"
	"cel.dev/cel-go/common/cost"
	"cel.dev/cel-go/common/operators"
	"cel.dev/cel-go/common/overloads"
	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/common/types/ref"
	"cel.dev/cel-go/common/types/traits"
)

// A fault is something wrong with an expression at one of its nodes.
type fault struct {
	id  int64
	msg string
}

// Compile returns a program with result type k. The error is one line with the position (in characters, from 1), the problem and a
// fix. It rejects expressions that break the cost limits, or that use headers or the query as a whole.
func (e *Env) Compile(src string, k Kind) (p *Program, err error) {
	defer catch(&err)
	if p := e.programs.get(programKey{src, k}); p != nil {
		return p, nil
	}
	checked, err := e.check(src, k)
	if err != nil {
		return nil, err
	}
	opts := []cel.ProgramOption{cel.EvalOptions(cel.OptOptimize)}
	estimate, err := e.cel.EstimateCost(checked, sizes{checked})
	if err != nil {
		return nil, fmt.Errorf("estimating the expression's cost: %w", err)
	}
	reads := readsOf(checked)
	if estimate.Max > maxStatic && !reads.Body { // the shape of JSON is unknown, so only the meter can tell
		return nil, fmt.Errorf("column 1: the expression may cost %d units on a large request, but the limit is %d: avoid nested loops over split strings", estimate.Max, maxStatic)
	}
	limited := estimate.Max > maxCost || reads.Body
	if limited { // what can never cost more needs no meter, which would cost more than most expressions
		opts = append(opts, metered...)
	}
	prg, err := e.cel.Program(checked, opts...)
	if err != nil {
		return nil, fmt.Errorf("column 1: %s", oneLine(err.Error()))
	}
	p = &Program{env: e, cel: prg, kind: k, dims: e.dimensions(checked), request: readsRequest(checked), src: src, metered: limited}
	p.price = refersTo(checked, varRequestPrice)
	p.tokens = p.price || refersTo(checked, varRequestTokens)
	p.parts = PartsOf(p.dims)
	p.parts.Reads = reads
	if k == Bool {
		p.implied, p.exact = e.implied(checked.NativeRep().Expr(), limited)
	}
	e.programs.put(programKey{src, k}, p)
	return p, nil
}

// catch turns a panic of the library into an error.
func catch(err *error) {
	if r := recover(); r != nil {
		*err = fmt.Errorf("the expression cannot be compiled: %s; try simplifying it", oneLine(fmt.Sprint(r)))
	}
}

// check parses src, finds the types in it, and refuses what does not give a k or means nothing to a request.
func (e *Env) check(src string, k Kind) (*cel.Ast, error) {
	if strings.TrimSpace(src) == "" {
		return nil, fmt.Errorf("the expression is empty: it must return a %v, such as %s", k, examples[k])
	}
	checked, issues := e.cel.Compile(src)
	if issues.Err() != nil {
		return nil, e.issue(issues, src)
	}
	if (k == Bool || k == String) && refersTo(checked, varRequestTokens) { // These may run before the body has been read.
		return nil, errors.New(tokensElsewhere)
	}
	if (k == Bool || k == String) && refersTo(checked, varRequestPrice) {
		return nil, errors.New(priceElsewhere)
	}
	if k == onResponse && (refersTo(checked, varRequestPrice) || refersTo(checked, varResponsePrice)) {
		return nil, errors.New(priceElsewhere)
	}
	ofBody := readsBody(checked)
	if t := checked.OutputType(); !k.fits(t) && (!ofBody || !t.IsExactType(cel.DynType)) {
		return nil, fmt.Errorf("column 1: the expression returns %s but must return %v: for example, %s", cel.FormatCELType(t), k, examples[k])
	}
	if f, ok := firstFault(ast.NavigateAST(checked.NativeRep())); ok {
		return nil, errors.New(position(checked, src, f.id) + f.msg)
	}
	if ofBody {
		if checked, issues = e.guardOperands(checked); issues.Err() != nil {
			return nil, e.issue(issues, src)
		}
	}
	return checked, nil
}

var examples = [...]string{
	Bool:       `request.method != "GET"`,
	String:     `request.path.split("/")[1]`,
	Int:        `request.method == "GET" ? 1 : 5`,
	settled:    `response.headers["x-cost"]`,
	onResponse: `response.status == 302`,
}

// fieldMaps are the variables of fieldsType.
var fieldMaps = []string{varHeaders, varQuery, varResponseHeaders, varTrailers}

// firstFault returns the first node that means something to CEL, but not to a request.
func firstFault(root ast.NavigableExpr) (fault, bool) {
	for _, n := range ast.MatchDescendants(root, ast.AllMatcher()) {
		switch n.Kind() {
		case ast.IdentKind:
			if name := n.AsIdent(); slices.Contains(fieldMaps, name) && !askedByName(n) {
				return fault{n.ID(), fmt.Sprintf(`%s can only be accessed by name: use %s["name"], or "name" in %s`, name, name, name)}, true
			}
		case ast.CallKind:
			if f, ok := callFault(n.AsCall()); ok {
				return f, true
			}
		}
	}
	return fault{}, false
}

// callFault refuses what could make a long string of short ones within one call, before any meter sees it, and regular
// expressions out of a request.
func callFault(call ast.CallExpr) (fault, bool) {
	args := call.Args()
	switch name := call.FunctionName(); name {
	case overloads.Matches:
		if pattern := args[len(args)-1]; pattern.Kind() != ast.LiteralKind {
			return fault{pattern.ID(), "a regular expression must be a literal string: put the pattern directly in matches()"}, true
		}
	case "cidr":
		return cidrFault(args[len(args)-1])
	case "replace":
		with := args[1]
		if with.Kind() == ast.LiteralKind {
			if s, ok := with.AsLiteral().(types.String); ok && len(s) <= maxReplacement {
				return fault{}, false
			}
		}
		return fault{with.ID(), fmt.Sprintf("a replacement must be a literal string of at most %d bytes: write it directly in replace()", maxReplacement)}, true
	case "join", "format":
		return fault{call.Target().ID(), name + "() is not available because its result can be very long: concatenate strings with + instead"}, true
	}
	return fault{}, false
}

// askedByName reports whether the map at n is an operand of an index, a selection, or "in".
func askedByName(n ast.NavigableExpr) bool {
	parent, ok := n.Parent()
	if !ok {
		return false
	}
	switch parent.Kind() {
	case ast.SelectKind:
		return true
	case ast.CallKind:
		args := parent.AsCall().Args()
		switch parent.AsCall().FunctionName() {
		case operators.Index, operators.OptIndex, operators.OptSelect:
			return args[0].ID() == n.ID()
		case operators.In, operators.OldIn:
			return args[1].ID() == n.ID()
		}
	}
	return false
}

// dimensions returns which of e's dimensions the expression refers to. A loop variable of the same name counts as one.
func (e *Env) dimensions(checked *cel.Ast) []int {
	var dims []int
	for _, ref := range checked.NativeRep().ReferenceMap() {
		if i, ok := e.dims[strings.TrimPrefix(ref.Name, ".")]; ok {
			dims = append(dims, i)
		}
	}
	slices.Sort(dims)
	return slices.Compact(dims)
}

// readsOf returns the literal names by which the expression asks for header fields and parameters.
func readsOf(checked *cel.Ast) (r Reads) {
	r.Body = readsBody(checked)
	for _, n := range ast.MatchDescendants(ast.NavigateAST(checked.NativeRep()), ast.KindMatcher(ast.IdentKind)) {
		parent, ok := n.Parent()
		if name := n.AsIdent(); !ok || name != varHeaders && name != varQuery {
			continue
		}
		asked := askedName(parent)
		switch {
		case asked == "":
		case n.AsIdent() == varHeaders:
			r.Headers = append(r.Headers, strings.ToLower(asked))
		default:
			r.Query = append(r.Query, asked)
		}
	}
	return r
}

// askedName returns the literal name by which an expression reads a header or parameter, or "".
func askedName(access ast.Expr) (name string) {
	if access.Kind() == ast.SelectKind {
		return access.AsSelect().FieldName()
	}
	for _, arg := range access.AsCall().Args() {
		if arg.Kind() == ast.LiteralKind {
			name, _ = arg.AsLiteral().Value().(string)
		}
	}
	return name
}

// issue renders the first of CEL's complaints.
func (e *Env) issue(issues *cel.Issues, src string) error {
	first := issues.Errors()[0]
	for _, i := range issues.Errors() {
		if i.Location.Line() < first.Location.Line() || i.Location.Line() == first.Location.Line() && i.Location.Column() < first.Location.Column() {
			first = i
		}
	}
	where := place(first.Location.Line(), first.Location.Column(), src)
	if e.misspellsTokens(src, first.Message) {
		return errors.New(where + tokensHint)
	}
	return errors.New(where + e.advise(oneLine(first.Message)))
}

// advise adds what to do to a message of CEL's.
func (e *Env) advise(msg string) string {
	if rest, ok := strings.CutPrefix(msg, "undeclared reference to '"); ok {
		name, _, _ := strings.Cut(rest, "'")
		if root, _, _ := strings.Cut(name, "."); (root == "response" || name == varMessagesIn || name == varBytesIn) && e.settle != nil {
			return fmt.Sprintf("%s is only available in `settle`: this expression runs before there is a response", name)
		}
		return fmt.Sprintf("unknown name %q: use one of %s, or a CEL function", name, strings.Join(e.names, ", "))
	}
	if strings.HasPrefix(msg, "Syntax error: token recognition error at: '=") {
		return `"=" is not an operator: use "==" to compare`
	}
	if rest, ok := strings.CutPrefix(msg, "Syntax error: "); ok {
		return fmt.Sprintf(`syntax error: %s; use a CEL expression such as request.method == "GET" && "x-a" in request.headers`, rest)
	}
	if strings.HasPrefix(msg, "found no matching overload") {
		return msg + "; compare and combine values of the same type, and convert with string() or int()"
	}
	if strings.HasSuffix(msg, "does not support field selection") {
		return msg + "; use the value directly, or call a function such as startsWith or contains"
	}
	return msg
}

// position returns where node id stands, as the head of a message.
func position(checked *cel.Ast, src string, id int64) string {
	loc := checked.NativeRep().SourceInfo().GetStartLocation(id)
	return place(loc.Line(), loc.Column(), src)
}

func place(line, column int, src string) string {
	column = max(column, 0) + 1
	if line > 1 || strings.Contains(strings.TrimSpace(src), "\n") {
		return fmt.Sprintf("line %d, column %d: ", max(line, 1), column)
	}
	return fmt.Sprintf("column %d: ", column)
}

// sizes tells CEL how long the strings of a request can be, and those that are made from what is no string.
type sizes struct{ checked *cel.Ast }

// EstimateSize implements cost.Estimator.
func (s sizes) EstimateSize(node cost.AstNode) *cost.SizeEstimate {
	if len(node.Path()) > 0 && node.Type() != nil && node.Type().Kind() == types.StringKind {
		return &cost.SizeEstimate{Min: 0, Max: estimatedValue}
	}
	if e := node.Expr(); e != nil && e.Kind() == ast.CallKind && e.AsCall().FunctionName() == overloads.TypeConvertString {
		switch s.checked.NativeRep().GetType(e.AsCall().Args()[0].ID()).Kind() {
		case types.BoolKind, types.IntKind, types.UintKind, types.DoubleKind, types.TimestampKind, types.DurationKind:
			return &cost.SizeEstimate{Min: 1, Max: 64}
		}
	}
	return nil
}

// EstimateCallCost implements cost.Estimator: CEL's own estimates hold.
func (sizes) EstimateCallCost(_, _ string, _ *cost.AstNode, _ []cost.AstNode) *cost.CallEstimate {
	return nil
}

// metered are the options of a program that the library's meter ends at maxCost.
var metered = []cel.ProgramOption{cel.CostTracking(dynCosts{}), cel.CostLimit(maxCost)}

// dynCosts tells the meter what a call cost whose overload was only found when it ran, as for values of the JSON. The
// library counts such a call as one unit, however long a list it searched or a string it made.
type dynCosts struct{}

// CallCost implements cost.ActualCostEstimator. nil lets the library's own count stand.
func (dynCosts) CallCost(function, overload string, args []ref.Val, result ref.Val) *uint64 {
	if overload != "" {
		return nil
	}
	n := 10 + length(result)
	for _, arg := range args {
		n += length(arg)
	}
	units := n / 10
	if function == operators.In {
		if list, ok := args[1].(traits.Lister); ok {
			if size, ok := list.Size().(types.Int); ok {
				units += uint64(size)
			}
		}
	}
	if units == 1 { // as the library counts it itself
		return nil
	}
	total := units // so that only what is returned is allocated
	return &total
}

// length returns how many bytes are in v, as far as looking at them takes time.
func length(v ref.Val) uint64 {
	switch v := v.(type) {
	case types.String:
		return uint64(len(v))
	case types.Bytes:
		return uint64(len(v))
	}
	return 0
}
