package expr

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"weak"

	"cel.dev/cel-go/cel"
	"cel.dev/cel-go/ext"
)

// Kind is an expression's result type.
type Kind uint8

const (
	Bool   Kind = iota // a condition
	String             // the value of a dimension
	Int                // a cost; 0 or more

	settled    // a cost, as a settle expression may give it
	onResponse // a condition that can read the response
)

func (k Kind) String() string { return [...]string{"bool", "string", "int", "cost", "bool"}[k] }

// fits reports whether an expression of type t gives a k, or may turn out to.
func (k Kind) fits(t *cel.Type) bool {
	switch k {
	case Bool:
		return t.IsExactType(cel.BoolType)
	case String:
		return t.IsExactType(cel.StringType)
	case Int:
		return t.IsExactType(cel.IntType)
	case onResponse:
		return t.IsExactType(cel.BoolType) || t.IsExactType(cel.DynType)
	}
	return t.IsExactType(cel.IntType) || t.IsExactType(cel.StringType) || t.IsExactType(cel.DoubleType) || t.IsExactType(cel.DynType)
}

// The variables besides the dimensions. CEL resolves the longest dotted name that is declared, so no types "request" and "response" are needed.
const (
	varMethod  = "request.method"
	varHost    = "request.host"
	varPath    = "request.path"
	varHeaders = "request.headers"
	varQuery   = "request.query"

	varBody      = "request.json"
	varBodyBytes = "request.json_bytes"

	varStatus          = "response.status"
	varBytes           = "response.bytes"
	varServerMS        = "response.server_ms"
	varResponseHeaders = "response.headers"
	varTrailers        = "response.trailers"
	varJSON            = "response.json"

	varBytesIn     = "request.bytes"    // declared with the response, like varMessagesIn
	varMessagesIn  = "request.messages" // declared with the response: they are counted by its end
	varMessagesOut = "response.messages"
)

// MaxValue is the longest string that an expression may read, in bytes. A longer one is an evaluation error.
// It covers the default of header_bytes, so that a client can't make a condition fail by padding a header.
const MaxValue = 32 << 10

// estimatedValue is the string length that cost estimates assume. Raising it would reject expressions that compile today.
const estimatedValue = 16 << 10

// Bounds on an expression, in source and at work. A unit of cost is about 10 bytes of a string looked at or made.
const (
	maxSource      = 8 << 10        // characters
	maxNesting     = 100            // of brackets and operators
	maxReplacement = 32             // bytes of what replace() puts in
	maxStatic      = 10_000_000_000 // worst case over all requests; more is refused at compile
	maxCost        = 200_000        // what one evaluation may spend
)

// fieldsType is the type of header fields and queries.
var fieldsType = cel.MapType(cel.StringType, cel.StringType)

// Env declares the variables that expressions can use. It is immutable.
type Env struct {
	cel    *cel.Env
	dims   map[string]int       // index by name
	names  []string             // everything declared, for hints
	settle func() (*Env, error) // this one and the response, made when first asked for; nil in that one itself

	given    []string // as NewEnv was called
	programs programs
}

// NewEnv returns an environment with these dimensions, each a string variable. Their order gives the indices that
// [Request.Dimension] is asked for and [Program.Uses] returns.
func NewEnv(dimensions []string) (*Env, error) {
	if e := known(dimensions); e != nil {
		return e, nil
	}
	e := &Env{given: slices.Clone(dimensions), dims: make(map[string]int, len(dimensions)), names: []string{varMethod, varHost, varPath, varHeaders, varBody, varQuery}}
	opts := []cel.EnvOption{
		ext.Strings(),
		cel.OptionalTypes(),
		cidrLibrary(),
		cel.ASTValidators(cel.ValidateRegexLiterals(), cel.ValidateDurationLiterals(), cel.ValidateTimestampLiterals()),
		cel.ParserExpressionSizeLimit(maxSource),
		cel.ParserRecursionLimit(maxNesting),
		cel.Variable(varMethod, cel.StringType),
		cel.Variable(varHost, cel.StringType),
		cel.Variable(varPath, cel.StringType),
		cel.Variable(varHeaders, fieldsType),
		cel.Variable(varQuery, fieldsType),
		cel.Variable(varRequestPrice, cel.IntType),
	}
	opts = append(opts, bodyOptions()...)
	opts = append(opts, tokenOptions(varRequestTokens)...)
	var errs []error
	for i, name := range dimensions {
		if _, twice := e.dims[name]; twice {
			errs = append(errs, fmt.Errorf("dimension %q is defined twice", name))
			continue
		}
		if err := checkName(name); err != nil {
			errs = append(errs, err)
			continue
		}
		e.dims[name] = i
		e.names = append(e.names, name)
		opts = append(opts, cel.Variable(name, cel.StringType))
	}
	if err := errors.Join(errs...); err != nil {
		return nil, err
	}
	var err error
	if e.cel, err = cel.NewEnv(opts...); err != nil {
		return nil, fmt.Errorf("declaring dimensions: %w", err)
	}
	e.settle = sync.OnceValues(e.withResponse)
	e.remember()
	return e, nil
}

// withResponse returns e with the response's variables.
func (e *Env) withResponse() (*Env, error) {
	extended, err := e.cel.Extend(append(tokenOptions(varResponseTokens),
		cel.CustomTypeAdapter(jsonAdapter{e.cel.CELTypeAdapter()}),
		cel.Variable(varStatus, cel.IntType),
		cel.Variable(varBytes, cel.IntType),
		cel.Variable(varServerMS, cel.IntType),
		cel.Variable(varResponseHeaders, fieldsType),
		cel.Variable(varTrailers, fieldsType),
		cel.Variable(varJSON, cel.DynType),
		cel.Variable(varBytesIn, cel.IntType),
		cel.Variable(varMessagesIn, cel.IntType),
		cel.Variable(varMessagesOut, cel.IntType),
		cel.Variable(varResponsePrice, cel.IntType),
	)...)
	if err != nil {
		return nil, fmt.Errorf("declaring the response: %w", err)
	}
	names := slices.Insert(slices.Clone(e.names), slices.Index(e.names, varQuery)+1,
		varBytesIn, varMessagesIn, varStatus, varBytes, varResponseHeaders, varJSON, varMessagesOut, varTrailers, varServerMS)
	return &Env{cel: extended, dims: e.dims, names: names}, nil
}

// reserved are the words of CEL's grammar, the names of its types, and our own root: no dimension can have them.
var reserved = map[string]bool{
	"true": true, "false": true, "null": true, "in": true, "as": true, "break": true, "const": true, "continue": true,
	"else": true, "for": true, "function": true, "if": true, "import": true, "let": true, "loop": true, "package": true,
	"namespace": true, "return": true, "var": true, "void": true, "while": true,
	"bool": true, "bytes": true, "double": true, "dyn": true, "int": true, "list": true, "map": true, "null_type": true,
	"optional_type": true, "string": true, "type": true, "uint": true,
	"request": true, "response": true,
}

func checkName(name string) error {
	if reserved[name] {
		return fmt.Errorf("dimension %q uses a name that is reserved in expressions: choose another name", name)
	}
	for i := range len(name) {
		c := name[i]
		if c != '_' && (c < 'a' || c > 'z') && (c < 'A' || c > 'Z') && (c < '0' || c > '9' || i == 0) {
			return fmt.Errorf("dimension %q has an invalid name: use letters, digits and _, and don't start with a digit", name)
		}
	}
	if name == "" {
		return errors.New("a dimension has no name")
	}
	return nil
}

// Programs are the same as long as somebody uses them: a configuration that is checked, compiled and changed by one policy at a time
// would else compile thousands of expressions again and again, at 20 to 100 µs each.

// envs are the environments made last.
var envs struct {
	sync.Mutex
	last []*Env
}

const maxEnvs = 4

// known returns an environment of these dimensions that is still there, or nil.
func known(dimensions []string) *Env {
	envs.Lock()
	defer envs.Unlock()
	for _, e := range envs.last {
		if slices.Equal(e.given, dimensions) {
			return e
		}
	}
	return nil
}

// remember keeps e for known.
func (e *Env) remember() {
	envs.Lock()
	defer envs.Unlock()
	if len(envs.last) == maxEnvs {
		envs.last = slices.Delete(envs.last, 0, 1)
	}
	envs.last = append(envs.last, e)
}

// programs are those of an environment that are in use.
type programs struct {
	mu    sync.Mutex
	by    map[programKey]weak.Pointer[Program]
	sweep int // the size at which those that are gone are swept out
}

type programKey struct {
	src  string
	kind Kind
}

func (c *programs) get(k programKey) *Program {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.by[k].Value()
}

func (c *programs) put(k programKey, p *Program) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.by == nil {
		c.by, c.sweep = map[programKey]weak.Pointer[Program]{}, 64
	}
	if len(c.by) >= c.sweep {
		for k, p := range c.by {
			if p.Value() == nil {
				delete(c.by, k)
			}
		}
		c.sweep = max(64, 2*len(c.by))
	}
	c.by[k] = weak.Make(p)
}
