package config

import (
	"fmt"
	"slices"
	"strings"

	"weir/internal/base/printable"
	"weir/internal/config/faultkind"
	"weir/internal/config/routeset"
	"weir/internal/match/expr"
)

// nameSet is names that may be referred to, in the order of the file.
type nameSet struct {
	list []string
	set  map[string]bool
}

func (s *nameSet) add(name string) {
	if s.set == nil {
		s.set = map[string]bool{}
	}
	s.list = append(s.list, name)
	s.set[name] = true
}

func (s *nameSet) has(name string) bool { return s.set[name] }

// known is what policies may refer to.
type known struct {
	modelRoutes map[string]bool // those with api; nil if that is not known

	prices *tokenPrices // nil if they are not known

	dimensions      nameSet // with those built in
	routes          nameSet
	exprs           expressions
	clustered       bool // there is a cluster
	sharesByDefault bool // default_scope is cluster
	stored          bool // there is a store of strict policies
	descriptor      bool // the dimension descriptor is that of rls
}

// namesOf returns the names of a list that are not empty.
func namesOf[T any](list []T, name func(*T) string) (all nameSet) {
	for i := range list {
		if s := name(&list[i]); s != "" {
			all.add(s)
		}
	}
	return all
}

// maxCompared bounds the names that one check compares with misspelled ones. Further faults get no suggestion.
const maxCompared = 200_000

// hints suggests names for those that nothing defines.
type hints struct{ compared int }

// undefined says that nothing defines a name. what is pool, route, dimension or policy.
func (h *hints) undefined(what, name string, known []string) phrase {
	if what == "dimension" && slices.Contains(CallerDimensions, name) {
		return phrase{
			always:   fmt.Sprintf("the dimension %s comes from authentication, but no route has `auth`", quote(name)),
			fileOnly: "; add `auth: {require: [key]}` to a route, or define the dimension in the dimensions section",
			kind:     faultkind.NeedsSection,
		}
	}
	var suggestion string
	if h.compared < maxCompared {
		h.compared += len(known)
		suggestion = didYouMean(name, known)
	}
	p := phrase{always: fmt.Sprintf("unknown %s %s%s", what, quote(name), suggestion), kind: faultkind.NeedsSection}
	list := printable.Plural(what)
	switch {
	case what == "dimension" && suggestion != "":
		p.fileOnly = " Otherwise, " + defineDimension(name)
		p.kind = faultkind.Misspelled
	case what == "dimension":
		p.fileOnly = ": " + defineDimension(name)
		p.kind = faultkind.UnknownDimension
		if 0 < len(known) && len(known) <= maxKnownListed {
			p.fileOnly += ", or use one of " + strings.Join(known, ", ")
		}
	case suggestion != "":
		p.kind = faultkind.Misspelled
	case len(known) == 0:
		p.fileOnly = fmt.Sprintf(": define it in the %s section", list)
	case len(known) <= maxKnownListed:
		p.always += ": use one of " + strings.Join(known, ", ")
		p.kind = ""
	default:
		p.fileOnly = fmt.Sprintf(": define it in the %s section, or use an existing one", list)
	}
	if what == "route" {
		p.kind = faultkind.UnknownRoute
	}
	return p
}

// maxKnownListed is how many known names an error lists.
const maxKnownListed = 8

// defineDimension shows how to define a dimension.
func defineDimension(name string) string {
	if !nameForm.MatchString(name) {
		name = "tenant"
	}
	header := "x-" + strings.ToLower(strings.ReplaceAll(name, "_", "-"))
	return fmt.Sprintf("define it in the configuration file, as in `dimensions: [{name: %s, from: \"header:%s\"}]`", name, header)
}

// expressions compiles CEL against the dimensions of a file.
type expressions struct{ env *expr.Env }

// compile returns what is wrong with src, or "".
func (e *expressions) compile(src string, kind expr.Kind) string {
	if e.env == nil {
		return ""
	}
	if _, err := e.env.Compile(src, kind); err != nil {
		return fmt.Sprintf("%s%s: %v", brokenExpression, quote(src), err)
	}
	return ""
}

// compileOnResponse returns what is wrong with an expression on a response, or "".
func (e *expressions) compileOnResponse(src string, compile func(*expr.Env, string) (*expr.Settle, error)) string {
	if e.env == nil {
		return ""
	}
	if _, err := compile(e.env, src); err != nil {
		return fmt.Sprintf("%s%s: %v", brokenExpression, quote(src), err)
	}
	return ""
}

// readsTokens reports whether a valid cost or settle expression uses the tokens of a model API.
func (e *expressions) readsTokens(src string) bool {
	if e.env == nil || !strings.Contains(src, "tokens") && !strings.Contains(src, "price") {
		return false
	}
	s, _ := e.env.CompileSettle(src) // Its faults are reported elsewhere.
	return s.ReadsTokens()
}

// whyNoTokens returns what is wrong with counting tokens on the given routes, or on all if there are none. It returns "" if nothing is.
func (k *known) whyNoTokens(routes []string) string {
	const advice = "tokens are counted only on routes with `api`: "
	if k.modelRoutes == nil {
		return ""
	}
	if len(k.modelRoutes) == 0 {
		return advice + "set `api: openai` on the route, or anthropic, gemini or ollama"
	}
	for _, name := range routes {
		if k.routes.has(name) && !k.modelRoutes[name] {
			return advice + "set `api` on the route " + name + ", or remove that route from this policy"
		}
	}
	return ""
}

// readsPrice reports whether a valid cost or settle expression uses the price of a model API's call.
func (e *expressions) readsPrice(src string) bool {
	if e.env == nil || !strings.Contains(src, "price") {
		return false
	}
	s, _ := e.env.CompileSettle(src) // Its faults are reported elsewhere.
	return s.ReadsPrice()
}

// countsMessages reports whether a valid settle expression uses the messages of a stream.
func (e *expressions) countsMessages(src string) bool {
	if e.env == nil || !strings.Contains(src, "messages") {
		return false
	}
	s, err := e.env.CompileSettle(src) // Its faults are reported elsewhere.
	return err == nil && s.Needs().Messages
}

// chargesMoney reports whether a policy's units come from prices.
func (e *expressions) chargesMoney(p *Policy) bool {
	return e.readsPrice(p.Cost) || e.readsPrice(p.Settle)
}

// tokenPrices is the prices that request.price and response.price come from.
type tokenPrices struct {
	isRecorded bool // Usage is enabled.
	all        []tokenPrice
}

type tokenPrice struct {
	Price
	limits map[string]PlanLimit // These are its plan's, if it has one.
}

// whyUnfit returns why a policy can't charge these prices, or "". t may be nil.
func (t *tokenPrices) whyUnfit(p *Policy) string {
	switch {
	case t == nil:
		return ""
	case !t.isRecorded:
		return "prices depend on the dimensions that usage records: set `usage.enabled: true`"
	case len(t.all) == 0:
		return "tokens have no price: add prices with `measure: input_tokens` and `measure: output_tokens`"
	case p.When != "": // Only a request shows which prices it meets.
		return ""
	}
	const leaveOut = "or exempt that price's customers with the policy's `when`, or with `unlimited` in their plan"
	var first *tokenPrice
	for i := range t.all {
		price := &t.all[i]
		onOtherRoutes := len(p.Routes) > 0 && len(price.Routes) > 0 && !routeset.Intersect(p.Routes, price.Routes)
		if onOtherRoutes || price.limits[p.Name].Limit == Unlimited {
			continue
		}
		if !price.isFlat() {
			return fmt.Sprintf("the price %s has `tiers` or `included`, so a single call has no fixed price: use a flat price, %s",
				quote(price.Name), leaveOut)
		}
		if first == nil {
			first = price
		}
		if price.Currency != first.Currency {
			return fmt.Sprintf("a limit counts one currency, but the price %s is in %s and %s is in %s: use one currency, %s",
				quote(first.Name), first.Currency, quote(price.Name), price.Currency, leaveOut)
		}
	}
	return ""
}

// setRoutes notes the routes of a configuration.
func (k *known) setRoutes(routes []Route) {
	k.routes = namesOf(routes, func(r *Route) string { return r.Name })
	k.modelRoutes = map[string]bool{}
	for i := range routes {
		if routes[i].API != "" {
			k.modelRoutes[routes[i].Name] = true
		}
	}
}

// brokenExpression begins the message about an expression that does not compile.
const brokenExpression = "the expression "

// UndefinedAmong returns a function that says that a name is not one of the known ones, and suggests a similar one.
// what is pool, route, dimension or policy.
func UndefinedAmong(what string, known []string) func(name string) string {
	var h hints
	return func(name string) string { return h.undefined(what, name, known).String() }
}

// ExprEnv returns the environment in which the file's expressions compile. It may be nil.
func (c *Config) ExprEnv() *expr.Env { return c.known.exprs.env }
