package lint

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"weir/internal/config"
	"weir/internal/match/expr"
)

// This file finds literals that can never match, because they are spelled as in a route, an address list or another proxy.

func (c linter) warnOfLiterals(warn warnFunc) {
	for path, e := range c.conditions() {
		if text := c.neverMatches(e); text != "" {
			warn(path, "%s", text)
		}
	}
	for i := range c.Routes {
		warnOfPatternsInNames(&c.Routes[i], func(key, format string, args ...any) { warn(fmt.Sprintf("routes[%d].%s", i, key), format, args...) })
	}
}

// conditions yields the file's expressions that can test a request, by their paths.
func (c linter) conditions() iter.Seq2[string, string] {
	all := map[string]string{}
	add := func(source string, path string, args ...any) {
		if source != "" {
			all[fmt.Sprintf(path, args...)] = source
		}
	}
	addSource := func(from string, path string, args ...any) {
		if source, isExpr := strings.CutPrefix(from, "expr:"); isExpr {
			add(source, path, args...)
		}
	}
	for i := range c.Routes {
		add(c.Routes[i].Match.When, "routes[%d].match.when", i)
		addSource(c.Routes[i].Priority.From, "routes[%d].priority.from", i)
	}
	for i := range c.Shaping {
		for j, o := range c.Shaping[i].Overrides {
			add(o.When, "shaping[%d].overrides[%d].when", i, j)
		}
	}
	for i := range c.Prices {
		add(c.Prices[i].When, "prices[%d].when", i)
	}
	for i, d := range c.Dimensions {
		addSource(d.From, "dimensions[%d].from", i)
	}
	for i := range c.Policies {
		if p := &c.Policies[i]; !p.FromAPI() {
			for key, e := range p.Expressions() {
				all[fmt.Sprintf("policies[%d].%s", i, key)] = e
			}
		}
	}
	return maps.All(all)
}

// warningsOfLiterals returns what neverMatches says about a policy's expressions.
func (c linter) warningsOfLiterals(p *config.Policy) (all config.Faults) {
	for _, source := range p.Expressions() {
		if text := c.neverMatches(source); text != "" {
			all = append(all, config.Fault{File: "policy " + p.Name, Message: text})
		}
	}
	return all
}

// neverMatches describes an expression's first literal that no request can match, or returns "".
func (c linter) neverMatches(source string) string {
	if c.ExprEnv() == nil || !strings.ContainsAny(source, `"'`) {
		return ""
	}
	for _, l := range expr.Literals(c.ExprEnv(), source) {
		var advice string
		switch kind, arg, _ := strings.Cut(c.sourceOf(l), ":"); kind {
		case "ip":
			advice = adviseOnAddress(l, "32,64", true)
		case "client_ip":
			advice = adviseOnAddress(l, cmp.Or(arg, "32,128"), arg == "" || arg == "32,128")
		case "path":
			if arg == "" {
				advice = adviseOnPath(l)
			} else {
				advice = c.adviseOnPathParam(l)
			}
		case "host":
			advice = adviseOnHost(l)
		case "method":
			if upper := strings.ToUpper(l.Text); upper != l.Text {
				advice = fmt.Sprintf("methods are in upper case, so write %q", upper)
			}
		}
		if advice != "" {
			return fmt.Sprintf("%s never matches %q: %s", l.Subject, l.Text, advice)
		}
	}
	return ""
}

// sourceOf returns where the value that a literal is tested against comes from, as in a dimension's from.
// It returns "" if the literal may match for another reason.
func (c linter) sourceOf(l expr.Literal) string {
	if i := slices.IndexFunc(c.Dimensions, func(d config.Dimension) bool { return d.Name == l.Subject }); i >= 0 {
		if d := &c.Dimensions[i]; !d.Normalize && d.Default != l.Text {
			return d.From
		}
		return ""
	}
	if l.Subject == "ip" {
		return "ip"
	}
	return strings.TrimPrefix(l.Subject, "request.")
}

// adviseOnPathParam checks a literal for a dimension that comes from a route's path parameter.
func (c linter) adviseOnPathParam(l expr.Literal) string {
	i := slices.IndexFunc(c.Dimensions, func(d config.Dimension) bool { return d.Name == l.Subject })
	if lower := strings.ToLower(l.Text); i >= 0 && lower != l.Text && config.IgnoresSpelling(c.RoutesWithParam(&c.Dimensions[i])) {
		return fmt.Sprintf("the parameter is read in lower case, so write %q", lower)
	}
	return ""
}

// adviseOnAddress checks a literal for a dimension with the given prefix lengths. With isPlain, its values have no length.
func adviseOnAddress(l expr.Literal, lengths string, isPlain bool) string {
	v4, v6, _ := config.ClientIPPrefix(lengths)
	network, err := netip.ParsePrefix(l.Text)
	if a, notAddress := netip.ParseAddr(l.Text); notAddress == nil {
		network, err = a.Unmap().Prefix(a.Unmap().BitLen())
	}
	if err != nil && strings.Contains(l.Text, "*") {
		return fmt.Sprintf(`a condition has no wildcards, so test a range with cidr(%s, "ADDRESS/BITS")`, l.Subject)
	}
	if err != nil || (l.Use != expr.Equal && l.Use != expr.Range) {
		return ""
	}
	bits := v4
	if network.Addr().Is6() {
		bits = v6
	}
	own, _ := network.Addr().Prefix(bits)
	value := own.String()
	if isPlain {
		value = own.Addr().String()
	}
	switch isInRange := network.Bits() <= bits || (isPlain && network.Contains(own.Addr())); {
	case l.Text == value || (l.Use == expr.Range && isInRange):
		return ""
	case network.Bits() > bits:
		return fmt.Sprintf("%s is only the client's /%d network, so test cidr(%[1]s, %[3]q), or define a dimension with `from: client_ip` "+
			"for the whole address", l.Subject, bits, own)
	case network.Bits() < bits || (isPlain && !own.IsSingleIP()):
		return fmt.Sprintf("test a range with cidr(%s, %q)", l.Subject, network.Masked())
	}
	return fmt.Sprintf("write %q", value)
}

var wildcard = regexp.MustCompile(`\*|\{\w*\}`)

// adviseOnWildcard suggests a test that matches no more than the pattern does.
func adviseOnWildcard(l expr.Literal) string {
	const noWildcards = "a condition has no wildcards, so "
	switch parts := wildcard.Split(l.Text, -1); {
	case len(parts) == 2 && parts[0] != "" && parts[1] == "":
		return fmt.Sprintf(noWildcards+"write %s.startsWith(%q)", l.Subject, parts[0])
	case len(parts) == 2 && parts[0] == "" && parts[1] != "":
		return fmt.Sprintf(noWildcards+"write %s.endsWith(%q)", l.Subject, parts[1])
	}
	return fmt.Sprintf(noWildcards+"use %s.matches() with a regular expression", l.Subject)
}

func adviseOnPath(l expr.Literal) string {
	isPartial := l.Use == expr.Suffix || l.Use == expr.Part
	switch before, _, hasQuery := strings.Cut(l.Text, "?"); {
	case l.Text == "" || l.Text == "*": // OPTIONS can have the path *.
	case wildcard.MatchString(l.Text) && l.Use != expr.Part: // A filter may look for the very characters.
		return adviseOnWildcard(l)
	case hasQuery:
		return fmt.Sprintf("a path has no query, so write %q and test request.query", before)
	case l.Text[0] != '/' && !isPartial:
		return fmt.Sprintf("write %q", "/"+l.Text)
	}
	return ""
}

func adviseOnHost(l expr.Literal) string {
	name := l.Text
	if _, rest, hasScheme := strings.Cut(name, "://"); hasScheme {
		name = strings.TrimSuffix(rest, "/")
	}
	if _, port, err := net.SplitHostPort(name); err == nil && port != "" && strings.Trim(port, "0123456789") == "" && l.Use != expr.Part {
		name = strings.TrimSuffix(name, ":"+port)
	}
	name = strings.ToLower(name)
	if strings.Contains(name, "*") {
		l.Text = name
		return adviseOnWildcard(l)
	}
	if name == "" && l.Text != "" {
		return "a host has no port: use a route's match.listeners"
	}
	if a, err := netip.ParseAddr(name); err == nil && a.Is6() && l.Use == expr.Equal {
		return fmt.Sprintf(`write "[%s]"`, name)
	}
	if name != l.Text {
		return fmt.Sprintf("a host is in lower case, and has no scheme or port, so write %q", name)
	}
	return ""
}

var backReference = regexp.MustCompile(`\\(\d)`)

// warnOfPatternsInNames finds wildcards and back references where weir takes the text as it is.
func warnOfPatternsInNames(r *config.Route, warn warnFunc) {
	removed := map[string][]string{
		"request.remove":       r.Request.Remove,
		"response.remove":      r.Response.Remove,
		"rewrite.query.remove": r.Rewrite.Query.Remove,
	}
	for i, entry := range r.Split {
		for side, changes := range map[string]*config.HeaderChanges{"request": entry.Request, "response": entry.Response} {
			if changes != nil {
				removed[fmt.Sprintf("split[%d].%s.remove", i, side)] = changes.Remove
			}
		}
	}
	for key, names := range removed {
		if i := slices.IndexFunc(names, func(name string) bool { return strings.Contains(name, "*") }); i >= 0 {
			warn(fmt.Sprintf("%s[%d]", key, i), "%s removes only that exact name, because * is not a wildcard here: list each name", names[i])
		}
	}
	if m := backReference.FindStringSubmatch(r.Rewrite.To); m != nil {
		warn("rewrite.to", "%s is sent literally: write ${%s} for a group of rewrite.regex", m[0], m[1])
	}
	if r.Redirect != nil {
		if m := backReference.FindStringSubmatch(r.Redirect.To); m != nil {
			warn("redirect.to", "%s is sent literally: write ${path.%s} for a group of match.path", m[0], m[1])
		}
	}
}
