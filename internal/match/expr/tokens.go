package expr

import (
	"errors"
	"strings"

	"cel.dev/cel-go/cel"
	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/common/types/ref"
)

// This file shows the tokens of a model API's call to CEL.

// Tokens is the size of a call to a model. Input includes Cached and CacheWrite, the tokens that the server read from its prompt
// cache and wrote to it.
type Tokens struct{ Input, Output, Cached, CacheWrite int64 }

// Total returns the sum of input and output.
func (t Tokens) Total() int64 { return t.Input + t.Output }

// TokenCounter is a Request that estimates its tokens, or a Response that reports them.
type TokenCounter interface {
	Tokens() (Tokens, error)
}

// ErrNoTokens says that a request is no call of a model API.
var ErrNoTokens = errors.New("tokens are counted only on routes with `api`")

// Each of these is followed by a name in tokenFields.
const (
	varRequestTokens  = "request.tokens."
	varResponseTokens = "response.tokens."
)

var tokenFields = map[string]func(Tokens) int64{
	"input":  func(t Tokens) int64 { return t.Input },
	"output": func(t Tokens) int64 { return t.Output },
	"cached": func(t Tokens) int64 { return t.Cached },
	"total":  Tokens.Total,
}

const (
	tokensHint      = "request.tokens and response.tokens have the fields input, output, cached and total: use one, such as request.tokens.total"
	tokensElsewhere = "column 1: request.tokens is available only in a policy's `cost` and `settle`"
)

// tokenOptions declares the variables that begin with prefix.
func tokenOptions(prefix string) (opts []cel.EnvOption) {
	for name := range tokenFields {
		opts = append(opts, cel.Variable(prefix+name, cel.IntType))
	}
	return opts
}

// refersTo reports whether an expression uses a variable that begins with prefix.
func refersTo(checked *cel.Ast, prefix string) bool {
	for _, ref := range checked.NativeRep().ReferenceMap() {
		if strings.HasPrefix(strings.TrimPrefix(ref.Name, "."), prefix) {
			return true
		}
	}
	return false
}

// tokenValue returns a field of the tokens of a request or a response.
func tokenValue(of any, field string) ref.Val {
	counter, ok := of.(TokenCounter)
	if !ok {
		return types.WrapErr(ErrNoTokens)
	}
	t, err := counter.Tokens()
	if err != nil {
		return types.WrapErr(err)
	}
	return types.Int(tokenFields[field](t))
}

// ReadsTokens reports whether the expression, which may be nil, uses request.tokens or request.price.
func (p *Program) ReadsTokens() bool { return p != nil && p.tokens }

// ReadsTokens reports whether the expression, which may be nil, uses the tokens or the price of a request or a response.
func (s *Settle) ReadsTokens() bool { return s != nil && (s.tokens || s.needs.Tokens) }

// misspellsTokens reports whether CEL's complaint is probably about a field of the tokens.
func (e *Env) misspellsTokens(src, complaint string) bool {
	isAbout := func(root string) bool {
		return strings.HasPrefix(complaint, "undeclared reference to '"+root) && strings.Contains(src, root+".tokens")
	}
	hasResponse := e.settle == nil
	return isAbout("request") || isAbout("response") && hasResponse
}
