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
	return b.c.firstRead(source, kind, b.dimensions) != ""
}

func (b bodyUse) inPolicy(p *Policy) bool {
	inOverride := slices.ContainsFunc(p.Overrides, func(o Override) bool { return b.inExpression(o.When, expr.Bool) })
	return inOverride || b.inDimensions(p.needs()...) || b.inExpression(p.When, expr.Bool) || b.inExpression(p.Cost, expr.Int)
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

// warnOfBodies finds routes that can't read the bodies that they are meant to.
func (c *Config) warnOfBodies(warn warnFunc) {
	body := c.bodyUse()
	everywhere := c.Usage.Enabled && body.inDimensions(c.Usage.By...)
	named := map[string]bool{}
	for i := range c.Policies {
		if p := &c.Policies[i]; p.Mode == "enforce" && !p.byDescriptor && body.inPolicy(p) {
			everywhere = everywhere || len(p.Routes) == 0
			for _, route := range p.Routes {
				named[route] = true
			}
		}
	}
	for i := range c.Routes {
		r, path := &c.Routes[i], fmt.Sprintf("routes[%d]", i)
		reads := everywhere || named[r.Name] || body.inDimensions(r.PoolBy, r.Sticky) || body.inSource(r.Priority.From)
		if reads || !r.Request.JSON.Empty() {
			c.warnOfJSONLimit(r, path+".request.json.max", warn)
		}
		switch {
		case r.IgnoreBody && named[r.Name]:
			warn(path+".ignore_body", "a policy on this route reads the body and will see an empty body: remove ignore_body")
		case r.IgnoreBody || !reads:
		case r.OnlyDecides() && c.hasForwardAuth():
			warn(path, "the route's limits or usage depend on the body, which forward auth does not send, so those requests get 500; set `ignore_body: true`, or proxy the route")
		}
	}
}

// warnOfJSONLimit finds a lower limit that makes a route's request.json.max ineffective.
func (c *Config) warnOfJSONLimit(r *Route, path string, warn warnFunc) {
	const copies = 6 // of a body that is read, changed and sent, with the buffers that it has outgrown
	limit := r.Request.JSON.Max
	if _, given := c.source.locate(path); !given {
		return
	}
	if copies*limit > c.Node.JSONMemory {
		warn(path, "a %v body may not fit in node.json_memory: increase node.json_memory to %v", limit, copies*limit)
	}
	if r.Body != nil {
		if *r.Body != 0 && *r.Body < limit {
			warn(path, "the route's body limit of %v is lower and applies first; set `body: %v`", *r.Body, limit)
		}
		return
	}
	for i := range c.Listeners {
		if l := &c.Listeners[i]; l.Decide == "" && l.Limits.Body != 0 && l.Limits.Body < limit {
			warn(path, "the listener %s rejects bodies over %v before this limit applies; set `body: %v` on the route", l.Name, l.Limits.Body, limit)
			return
		}
	}
}
