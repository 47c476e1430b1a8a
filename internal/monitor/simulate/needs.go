package simulate

import (
	"regexp"
	"slices"
	"strings"

	"weir/gateway/policy"
	"weir/gateway/request"
	"weir/internal/config"
	"weir/internal/match/expr"
	"weir/internal/monitor/simulate/accesslog"
)

type field = accesslog.Field

// userHeader stands for the user name that web servers log.
const userHeader = "remote-user"

// needs works out which fields of a log the policies depend on. Each method returns the fields that are missing. If has always
// says no, it is asked about every field that could be of use.
type needs struct {
	conf    *config.Config
	rules   *request.Rules
	has     func(field) bool
	headers map[field]string // collects the name under which policies read each header
	routing bool             // a route's condition is being examined
}

// oneOf returns the first field, unless the log has any of them.
func (n needs) oneOf(fields ...field) []field {
	if slices.ContainsFunc(fields, n.has) {
		return nil
	}
	return fields[:1]
}

// part is a part of a policy that the log can't serve.
type part struct {
	name    string
	missing []field
}

func (n needs) policy(p *config.Policy) (parts []part) {
	add := func(name string, missing []field) {
		if len(missing) > 0 {
			parts = append(parts, part{name, missing})
		}
	}
	if p.Mode != "off" || slices.ContainsFunc(n.conf.Policies, func(c config.Policy) bool { return c.Parent == p.Name && c.Mode != "off" }) {
		for _, o := range p.Overrides {
			add("an override", n.program(o.When, expr.Bool))
		}
	}
	if p.Mode == "off" {
		return parts
	}
	for _, d := range p.Dimensions {
		add("the dimension "+d, n.dimension(d))
	}
	if p.Distinct != "" {
		add("the dimension "+p.Distinct, n.dimension(p.Distinct))
	}
	if p.ResetWhen != "" && !policy.ReadsContent(p.ResetWhen) {
		s, _ := n.rules.Env.CompileResponseCondition(p.ResetWhen) // validated
		add("reset_when", n.expression(p.ResetWhen, s.Reads(), s.Uses()))
	}
	add("when", n.program(p.When, expr.Bool))
	add("cost", n.program(p.Cost, expr.Int))
	if policy.ReadsContent(p.Cost) {
		add("cost", n.oneOf(accesslog.Cost))
	}
	if len(p.Routes) > 0 {
		add("route matching", n.source("route"))
	}
	if p.Algorithm == "concurrency" {
		add("concurrency", n.oneOf(accesslog.Duration))
	}
	if policy.ReadsContent(p.Settle) {
		add("settle", n.oneOf(accesslog.Cost))
	} else if p.Settle != "" {
		s, _ := n.rules.Env.CompileSettle(p.Settle) // validated
		add("settle", n.expression(p.Settle, s.Reads(), s.Uses()))
	}
	return parts
}

func (n needs) dimension(name string) []field {
	logged := accesslog.Dimension(name)
	sources := []string{name}
	if i := slices.IndexFunc(n.conf.Dimensions, func(d config.Dimension) bool { return d.Name == name }); i >= 0 {
		if sources = n.conf.Dimensions[i].Sources(); n.has(logged) {
			return nil
		}
	}
	if slices.ContainsFunc(sources, isNeverLogged) || slices.Contains(n.conf.CallerDimensions(), name) {
		return n.oneOf(logged)
	}
	var missing []field
	for _, from := range sources {
		missing = append(missing, n.source(from)...)
	}
	return missing
}

// isNeverLogged reports whether a log can have a source only as the value of its dimension.
func isNeverLogged(from string) bool {
	kind, _, _ := strings.Cut(from, ":")
	return slices.Contains([]string{"json", "form", "key", "jwt", "cert"}, kind) || strings.Contains(from, "request.json")
}

func (n needs) source(from string) []field {
	kind, arg, _ := strings.Cut(from, ":")
	switch arg = strings.TrimSpace(arg); kind {
	case "client_ip":
		return n.oneOf(accesslog.IP)
	case "header":
		f := accesslog.Header(arg)
		if arg == userHeader {
			f = accesslog.User
		}
		n.headers[f] = arg
		return n.oneOf(f)
	case "cookie":
		n.headers[accesslog.Header("cookie")] = "cookie"
		return n.oneOf(accesslog.Cookie(arg), accesslog.Header("cookie"))
	case "query":
		return n.oneOf(accesslog.Param(arg), accesslog.Query)
	case "expr":
		return n.program(arg, expr.String)
	case "route":
		if n.routing || n.has(accesslog.Route) {
			return nil
		}
		return n.routes()
	case "path":
		if arg != "" { // The route's pattern finds the parameter.
			return append(n.oneOf(accesslog.Path), n.source("route")...)
		}
	case "bytes":
		return n.oneOf(accesslog.BytesOut)
	}
	return n.oneOf(field(kind))
}

// routes returns what is missing to match requests against the configured routes.
func (n needs) routes() (missing []field) {
	if n.routing = true; len(n.conf.Routes) == 0 {
		return []field{accesslog.Route}
	}
	for i := range n.conf.Routes {
		m := &n.conf.Routes[i].Match
		add := func(used bool, from string) {
			if used {
				missing = append(missing, n.source(from)...)
			}
		}
		add(len(m.Hosts) > 0, "host")
		add(m.Path != "", "path")
		add(len(m.Methods) > 0, "method")
		for _, f := range m.Headers {
			add(true, "header:"+f.Name)
		}
		for _, f := range m.Query {
			add(true, "query:"+f.Name)
		}
		missing = append(missing, n.program(m.When, expr.Bool)...)
	}
	return missing
}

func (n needs) program(src string, kind expr.Kind) []field {
	if strings.Trim(src, "+0123456789") == "" {
		return nil
	}
	p, _ := n.rules.Env.Compile(src, kind) // validated
	return n.expression(src, p.Reads(), p.Uses())
}

var variable = regexp.MustCompile(`\b(?:request|response)\s*\.\s*(method|host|path|status|bytes)\b`)

func (n needs) expression(src string, reads expr.Reads, dims []int) (missing []field) {
	for _, m := range variable.FindAllStringSubmatch(src, -1) {
		missing = append(missing, n.source(m[1])...)
	}
	if reads.Body {
		missing = append(missing, "request.json") // no log has it
	}
	for _, name := range reads.Headers {
		missing = append(missing, n.source("header:"+name)...)
	}
	for _, name := range reads.Query {
		missing = append(missing, n.source("query:"+name)...)
	}
	for _, d := range dims {
		missing = append(missing, n.dimension(n.rules.Dimensions[d].Name)...)
	}
	return missing
}
