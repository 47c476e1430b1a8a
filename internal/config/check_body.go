package config

import (
	"fmt"
	"slices"
	"strings"

	"weir/internal/match/expr"
	"weir/internal/match/jsondoc"
)

// MaxJSON is the highest value of a route's request.json.max.
const MaxJSON = 16 << 20

// maxListedValues is how many values a dimension, or an entry of a split, may list.
const maxListedValues = 10_000

// checkJSONPath checks the path of a json: source.
func (k *checker) checkJSONPath(path, text string) {
	steps, err := jsondoc.ParsePath(text)
	switch {
	case err != nil:
		k.fault(path, "%s is not a valid path: %v: use a value such as json:params.name", quote(text), err)
	case steps[0].Element:
		k.fault(path, "each call in a JSON batch is read separately, so the path cannot start with an index: start the path with a name, such as json:method")
	case slices.ContainsFunc(steps, func(s jsondoc.Step) bool { return s.Index == jsondoc.All }):
		k.fault(path, "[] selects multiple values, but a dimension can have only one: use an index such as [0]")
	}
}

// checkValues checks the values that a dimension lists.
func (k *checker) checkValues(path string, d *Dimension) {
	if d.Values == nil {
		return
	}
	k.checkValueList(path, *d.Values)
	if d.Default == "" && !d.IsOmittable() { // Policies count the unlisted values of those by address.
		k.fault(path, "requests with any other value would bypass the dimension's limits; add `default: other`")
	}
}

func (k *checker) checkValueList(path string, values []string) {
	if len(values) == 0 || len(values) > maxListedValues {
		k.fault(path, "has %d values: list 1 to %d, or remove the key", len(values), maxListedValues)
	}
	seen := map[string]bool{"": true}
	for i, value := range values {
		if seen[value] {
			k.fault(fmt.Sprintf("%s[%d]", path, i), "%s is empty or a duplicate: remove it", quote(value))
		}
		seen[value] = true
	}
}

// bodyUse tells what depends on the request's body.
type bodyUse struct {
	c          *Config
	dimensions []string
}

func (c *Config) bodyUse() bodyUse {
	b := bodyUse{c: c}
	for _, d := range c.Dimensions {
		if slices.ContainsFunc(d.Sources(), b.inSource) {
			b.dimensions = append(b.dimensions, d.Name)
		}
	}
	return b
}

func (b bodyUse) inSource(from string) bool {
	kind, arg, _ := strings.Cut(from, ":")
	return kind == "json" || kind == "form" || kind == "expr" && b.inExpression(strings.TrimSpace(arg), expr.String)
}

func (b bodyUse) inDimensions(names ...string) bool {
	return slices.ContainsFunc(names, func(name string) bool { return slices.Contains(b.dimensions, name) })
}

func (b bodyUse) inExpression(source string, kind expr.Kind) bool {
	if env := b.c.known.exprs.env; env != nil && strings.Contains(source, "json") {
		if program, err := env.Compile(source, kind); err == nil && program.Reads().Body {
			return true
		}
	}
	return b.c.FirstRead(source, kind, b.dimensions) != ""
}

func (b bodyUse) inPolicy(p *Policy) bool {
	inOverride := slices.ContainsFunc(p.Overrides, func(o Override) bool { return b.inExpression(o.When, expr.Bool) })
	return inOverride || b.inDimensions(p.Needs()...) || b.inExpression(p.When, expr.Bool) || b.inExpression(p.Cost, expr.Int)
}

// checkBodyUse finds what needs a body where none is read.
func (k *checker) checkBodyUse() {
	body := k.c.bodyUse()
	for i := range k.c.Routes {
		r := &k.c.Routes[i]
		if body.inExpression(r.Match.When, expr.Bool) {
			k.fault(fmt.Sprintf("routes[%d].match.when", i), "the body is not read until the route is matched: use pool_by, or move the condition to a policy")
		}
		if r.IgnoreBody && (body.inDimensions(r.PoolBy, r.Sticky) || body.inSource(r.Priority.From)) {
			k.fault(fmt.Sprintf("routes[%d].ignore_body", i), "the route needs the request body to choose a pool or priority: remove ignore_body")
		}
	}
}

// BodyReaders reports for each route whether its limits, usage or routing depend on the request's body.
// named has the routes that such a policy lists.
func (c *Config) BodyReaders() (readers []bool, named map[string]bool) {
	body := c.bodyUse()
	everywhere := c.Usage.Enabled && body.inDimensions(c.Usage.By...)
	named = map[string]bool{}
	for i := range c.Policies {
		if p := &c.Policies[i]; p.MayEnforce() && !p.byDescriptor && body.inPolicy(p) {
			everywhere = everywhere || len(p.Routes) == 0
			for _, route := range p.Routes {
				named[route] = true
			}
		}
	}
	for i := range c.Routes {
		r := &c.Routes[i]
		reads := everywhere || named[r.Name] || body.inDimensions(r.PoolBy, r.Sticky) || body.inSource(r.Priority.From)
		readers = append(readers, reads)
	}
	return readers, named
}
