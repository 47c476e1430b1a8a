package config

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"weir/internal/config/faulttext"
	"weir/internal/match/caseless"
	"weir/internal/match/expr"
	"weir/internal/match/route"
)

// BuiltinDimensions are always available. Only key, which holds the key of an API check, may be redefined.
var BuiltinDimensions = []string{"ip", "host", "path", "method", "route", KeyDimension}

// KeyDimension is the built-in dimension that holds the key of an API check.
const KeyDimension = "key"

// templateNames are what a template may name besides dimensions.
var templateNames = []string{"uri", "query"}

var dimensionForm = regexp.MustCompile(`^[a-z_][a-z0-9_]{0,63}$`)

// checkWhen checks a condition.
func (k *checker) checkWhen(path, src string) {
	if src == "" {
		return
	}
	k.report(path, k.known.exprs.compile(src, expr.Bool))
}

// maxDimensions is how many dimensions a request can remember, besides the built-in ones.
const maxDimensions = 58

// checkDimensions checks names and sources, and makes the names known.
func (k *checker) checkDimensions() {
	for _, name := range slices.Concat(BuiltinDimensions, k.c.CallerDimensions()) {
		k.known.dimensions.add(name)
	}
	first, own := map[string]int{}, 0
	ofCaller := k.c.CallerDimensions()
	for i := range k.c.Dimensions {
		d := &k.c.Dimensions[i]
		path := fmt.Sprintf("dimensions[%d]", i)
		if d.Name != KeyDimension {
			own++
		}
		if most := maxDimensions - len(ofCaller); own == most+1 && d.Name != KeyDimension && len(ofCaller) > 0 {
			k.fault(path, "at most %d dimensions are allowed in addition to %s, which are defined automatically by `auth`, `plans` and `customers`"+
				": remove unused dimensions", most, strings.Join(ofCaller, ", "))
		} else if own == most+1 && d.Name != KeyDimension {
			k.fault(path, "at most %d dimensions are allowed: remove unused dimensions", maxDimensions)
		}
		k.checkDimensionName(path+".name", d.Name, first, i)
		if sources := d.Sources(); len(sources) == 1 {
			k.checkFrom(path+".from", d)
		} else {
			for j, source := range sources {
				at := fmt.Sprintf("%s.from[%d]", path, j)
				if problem := listProblem(sources[:j], source); problem != "" {
					k.fault(at, "%s", problem)
				} else {
					k.checkFrom(at, &Dimension{From: source})
				}
			}
		}
		read := *d
		read.Normalize = d.Normalize || (IgnoresSpelling(k.c.RoutesWithParam(d)) && !slices.Contains(CallerDimensions, d.Name))
		if key, problem := read.normalizeProblem(); problem != "" {
			k.fault(path+key, "%s", problem)
		}
		k.checkText(path+".default", d.Default)
		k.checkValues(path+".values", d)
		if d.Public && (d.Secret || slices.Contains(k.c.Usage.Hash, d.Name)) {
			k.fault(path+".public", "a `public` dimension cannot also be `secret` or listed in usage.hash: remove one of the settings")
		}
		if d.Trusted && len(k.c.TrustedProxies) == 0 && !k.faults.paths["trusted_proxies"] {
			k.fault(path+".trusted", "no trusted proxies are configured; add `trusted_proxies: [the CIDR of your proxy]`")
		}
		if _, twice := first[d.Name]; !twice && dimensionForm.MatchString(d.Name) {
			if !k.known.dimensions.has(d.Name) {
				k.known.dimensions.add(d.Name)
			}
			first[d.Name] = i
		}
	}
	k.known.exprs = expressions{env: newEnv(k.known.dimensions.list)}
	k.checkParamsInMatches()
}

// newEnv returns an environment of the dimensions that it takes: a name that it refuses has a fault already.
func newEnv(dimensions []string) *expr.Env {
	env, err := expr.NewEnv(dimensions)
	if err == nil {
		return env
	}
	var good []string
	for _, d := range dimensions {
		if _, err := expr.NewEnv([]string{d}); err == nil {
			good = append(good, d)
		}
	}
	env, _ = expr.NewEnv(good) // nil skips the expressions
	return env
}

func (k *checker) checkDimensionName(path, name string, first map[string]int, index int) {
	if name == "" {
		return // recorded as missing
	}
	j, twice := first[name]
	switch {
	case slices.Contains(BuiltinDimensions, name) && name != KeyDimension:
		k.fault(path, "the dimension %s is built in: use it without defining it, or choose another name", quote(name))
	case slices.Contains(templateNames, name):
		k.fault(path, "the name %s is reserved for the template variable ${%s}: choose another name", quote(name), name)
	case twice:
		k.fault(path, "the name %s is already used by dimensions[%d] on line %s: choose another name", quote(name), j, k.line(fmt.Sprintf("dimensions[%d].name", j)))
	case !dimensionForm.MatchString(name):
		advice := "use up to 64 lowercase letters, digits and underscores, and don't start with a digit"
		if low := strings.ReplaceAll(strings.ToLower(name), "-", "_"); dimensionForm.MatchString(low) {
			advice = "only lowercase letters, digits and underscores are allowed: use " + low
		}
		k.fault(path, "%s is not a valid dimension name: %s", quote(name), advice)
	default:
		if _, err := expr.NewEnv([]string{name}); err != nil {
			k.fault(path, "%v", err)
		}
	}
}

// sourcesAlone and sourcesOf are what a dimension may be taken from: by itself, or with a name after a colon.
var (
	sourcesAlone = []string{"client_ip", "host", "path", "method", "route"}
	sourcesOf    = []string{"header", "cookie", "query", "cert", "expr", "jwt", "json", "form"}

	// listableSources are the places where a client can send a value.
	listableSources = []string{"header", "cookie", "query", "form", "json"}
)

// listProblem says why a source can't follow the earlier ones in a list, or returns "".
func listProblem(earlier []string, source string) string {
	kind, _, _ := strings.Cut(source, ":")
	switch {
	case slices.Contains(earlier, source):
		return quote(source) + " is listed twice: remove one"
	case !slices.Contains(listableSources, kind):
		return quote(source) + " cannot be in a list of sources: use header:NAME, cookie:NAME, query:NAME, form:NAME or json:PATH"
	}
	return ""
}

// normalizeProblem says which key conflicts with normalize and why, or returns "".
func (d *Dimension) normalizeProblem() (key, problem string) {
	kind, _, _ := strings.Cut(d.Sources()[0], ":")
	switch {
	case !d.Normalize:
		return "", ""
	case slices.Contains(sourcesAlone, kind) && d.PathParam() == "":
		return ".normalize", "a value from " + kind + " cannot be normalized: remove normalize"
	case slices.Contains(CallerDimensions, d.Name):
		return ".normalize", "the dimension " + d.Name + " is compared with names in their exact spelling: remove normalize"
	}
	advice := func(value string) string {
		return fmt.Sprintf("%s is not in normalized form: use %s", quote(value), quote(caseless.Normalize(value)))
	}
	if d.Default != caseless.Normalize(d.Default) {
		return ".default", advice(d.Default)
	}
	if d.Values != nil {
		for i, value := range *d.Values {
			if value != caseless.Normalize(value) {
				return fmt.Sprintf(".values[%d]", i), advice(value)
			}
		}
	}
	return "", ""
}

const fromForms = "client_ip, header:NAME, cookie:NAME, query:NAME, form:NAME, json:PATH, jwt:CLAIM, cert:cn, host, path, path:PARAMETER, method, route or \"expr: CEL\""

// checkFrom checks the source of a dimension. Expressions may name the dimensions above them.
func (k *checker) checkFrom(path string, d *Dimension) {
	isDescriptor := d.From == DescriptorDimension && d.Name == DescriptorDimension
	if d.From == "" || isDescriptor || slices.Contains(sourcesAlone, d.From) {
		return
	}
	kind, arg, hasArg := strings.Cut(d.From, ":")
	arg = strings.TrimSpace(arg)
	switch {
	case hasArg && kind == "client_ip":
		if _, _, ok := ClientIPPrefix(arg); !ok {
			k.fault(path, "%s is not a valid dimension source: use \"client_ip:24,56\", where the numbers are the prefix lengths for IPv4 (0 to 32) and IPv6 (0 to 128)", quote(d.From))
		}
	case hasArg && kind == "path":
		k.checkPathParam(path, d)
	case hasArg && slices.Contains(sourcesAlone, kind):
		k.fault(path, "%s does not accept a name: use %s", kind, kind)
	case !slices.Contains(sourcesOf, kind):
		advice := ": use " + fromForms
		if meant := nearest(kind, append(sourcesAlone, sourcesOf...)); meant != "" {
			switch {
			case meant == "cert":
				meant = "cert:cn"
			case slices.Contains(sourcesOf, meant) || meant == "client_ip" && arg != "":
				meant += ":" + cmp.Or(arg, "NAME")
			}
			advice = fmt.Sprintf(": did you mean %s?", faulttext.Pastable(meant))
		}
		k.fault(path, "%s is not a valid dimension source%s", quote(d.From), advice)
	case kind == "cert" && arg != "cn":
		k.fault(path, "%s is not a valid dimension source: the only certificate source is cert:cn", quote(d.From))
	case kind == "cert" && !k.c.hasClientAuth(ClientAuth.Verifies):
		k.fault(path, "client certificates are not enabled; add `tls: {client_auth: {mode: request, ca: …}}`")
	case kind == "json":
		k.checkJSONPath(path, arg)
	case kind == "expr":
		e := expressions{env: newEnv(k.known.dimensions.list)}
		k.report(path, e.compile(arg, expr.String))
	case arg == "" && kind == "jwt":
		k.fault(path, "%s needs a claim: use a value such as jwt:sub", quote(d.From))
	case arg == "":
		k.fault(path, "%s needs a name: use %s:NAME", quote(d.From), kind)
	case kind == "form" && strings.Contains(arg, "[]"):
		k.fault(path, "[] selects multiple values, but a dimension can have only one: use a field such as form:user[email]")
	case kind == "jwt" && !k.c.JWT.HasKeys() && len(k.c.AuthSettings().Issuers) == 0 && !k.faultyBelow("jwt"):
		k.fault(path, "no JWT verification keys are configured; add `jwt: {jwks_url: …, audience: …}` at the top level, or set jwt.jwks_file or jwt.secret")
	case (kind == "header" || kind == "cookie") && !isToken(arg):
		k.fault(path, "%s is not a valid %s name: use letters, digits and !#$%%&'*+-.^_`|~", quote(arg), kind)
	}
}

// checkTemplate checks the ${names} of a header value or redirect.
func (k *checker) checkTemplate(path, text string) {
	for {
		i := strings.Index(text, "${")
		if i < 0 {
			return
		}
		rest := text[i+2:]
		if i > 0 && text[i-1] == '$' {
			text = rest
			continue
		}
		name, after, closed := strings.Cut(rest, "}")
		if !closed {
			k.fault(path, "%s has no closing }: use ${dimension}, or $${ to escape it", quote(text[i:]))
			return
		}
		if param, ok := strings.CutPrefix(name, "path."); ok {
			switch {
			case route.Param(k.routePath, param) != nil:
			case strings.HasPrefix(k.routePath, "~") || isDigits(param):
				k.fault(path, "the route's path has no group %s: use a pattern such as ~^/old/(.*) for ${path.1}", quote(param))
			default:
				k.fault(path, "the route's path has no parameter %s: add a segment {%s} to match.path", quote(param), param)
			}
		} else if !k.known.dimensions.has(name) && !slices.Contains(templateNames, name) {
			advice := cmp.Or(didYouMean(name, slices.Concat(k.known.dimensions.list, templateNames)), ": define it in the dimensions section, or use $${ to escape it")
			if instead := (&Route{}).AdviceForVariable("$"+name, true); instead != "" {
				advice = ": " + instead
			}
			if name == "client_ip" {
				advice = ": it is built in only for headers, so add `{name: client_ip, from: client_ip}` to the dimensions section"
			}
			if route.Param(k.routePath, name) != nil {
				advice = ": use ${path." + name + "} for the path parameter"
			}
			k.fault(path, "${%s} is not a known dimension%s", name, advice)
			return
		}
		text = after
	}
}
