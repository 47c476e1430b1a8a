package translate

import (
	"cmp"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"k8s.io/utils/ptr"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"weir/controller/internal/weirconf"
	weirroute "weir/internal/match/route"
)

// match is one of a rule's matches, without hosts and listeners.
type match struct {
	weirconf.Match
	rank  rank
	start pathStart
	err   error // If it is set, no request can match.
}

// rank holds what decides between two matches, in order. The higher value wins.
type rank struct {
	pathKind, pathLength, method, headers, query int
}

// These are the values of rank.pathKind. The Gateway API leaves the place of regular expressions open, and they would be
// useless below the prefix /.
const (
	prefixPath = iota
	regexPath
	exactPath
)

func (a rank) compare(b rank) int {
	return cmp.Or(a.pathKind-b.pathKind, a.pathLength-b.pathLength, a.method-b.method, a.headers-b.headers, a.query-b.query)
}

func httpMatches(specs []gatewayv1.HTTPRouteMatch) []match {
	if len(specs) == 0 {
		specs = []gatewayv1.HTTPRouteMatch{{}}
	}
	matches := make([]match, len(specs))
	for i, spec := range specs {
		m := &matches[i]
		m.readPath(ptr.Deref(spec.Path, gatewayv1.HTTPPathMatch{}))
		if spec.Method != nil {
			m.Methods = []string{string(*spec.Method)}
			m.rank.method = 1
			if *spec.Method == http.MethodGet {
				m.When = "request.method != 'HEAD'" // In weir, GET includes HEAD.
			}
		}
		for _, h := range spec.Headers {
			m.addHeader(string(h.Name), string(ptr.Deref(h.Type, matchExact)), h.Value)
		}
		for _, q := range spec.QueryParams {
			m.Query = append(m.Query, m.field(string(q.Name), string(ptr.Deref(q.Type, matchExact)), q.Value))
			m.rank.query++
		}
	}
	return matches
}

// Headers, query parameters and gRPC methods have the same types of match.
const (
	matchExact = "Exact"
	matchRegex = "RegularExpression"
)

func (m *match) readPath(spec gatewayv1.HTTPPathMatch) {
	value := ptr.Deref(spec.Value, "/")
	switch kind := ptr.Deref(spec.Type, gatewayv1.PathMatchPathPrefix); kind {
	case gatewayv1.PathMatchExact:
		m.Path = m.literalPath(value)
		m.rank.pathKind = exactPath
	case gatewayv1.PathMatchPathPrefix:
		value = strings.TrimSuffix(value, "/")
		m.Path = m.literalPath(value) + "/*"
		m.start = startOfPrefix(m.literalPath(value))
	case gatewayv1.PathMatchRegularExpression:
		m.Path = "~" + m.anchored(value)
		m.start = startOfRegex(value)
		m.rank.pathKind = regexPath
	default:
		m.err = fmt.Errorf("the path type %s is not supported", kind)
	}
	m.rank.pathLength = len(value)
}

// patternSyntax escapes what would be a wildcard or a parameter in a path pattern. weir matches the escapes with both spellings.
var patternSyntax = strings.NewReplacer("*", "%2A", "/:", "/%3A")

// literalPath returns the pattern that matches only this path.
func (m *match) literalPath(path string) string {
	if path == "" {
		return ""
	}
	normal, err := weirroute.Normalize(nil, []byte(path))
	if err != nil {
		m.err = fmt.Errorf("the path %q can never match, because requests for it are rejected: %w", path, err)
	}
	return patternSyntax.Replace(string(normal))
}

// anchored returns the expression that matches whole values only. It checks the expression alone, because one such as a)|(b
// would escape from the group.
func (m *match) anchored(expression string) string {
	if _, err := regexp.Compile(expression); err != nil {
		m.err = fmt.Errorf("%q is not a valid regular expression (RE2): %w", expression, err)
	}
	return "^(?:" + expression + ")$"
}

// addHeader adds a condition on a header, unless the header has one already.
func (m *match) addHeader(name, kind, value string) {
	if !slices.ContainsFunc(m.Headers, func(h weirconf.FieldMatch) bool { return strings.EqualFold(h.Name, name) }) {
		m.Headers = append(m.Headers, m.field(name, kind, value))
		m.rank.headers++
	}
}

func (m *match) field(name, kind, value string) weirconf.FieldMatch {
	switch kind {
	case matchExact:
		return weirconf.FieldMatch{Name: name, Value: value}
	case matchRegex:
		return weirconf.FieldMatch{Name: name, Regex: m.anchored(value)}
	}
	m.err = fmt.Errorf("the match type %s is not supported", kind)
	return weirconf.FieldMatch{}
}

func grpcMatches(specs []gatewayv1.GRPCRouteMatch) []match {
	if len(specs) == 0 {
		specs = []gatewayv1.GRPCRouteMatch{{}}
	}
	matches := make([]match, len(specs))
	for i, spec := range specs {
		m := &matches[i]
		m.readMethod(ptr.Deref(spec.Method, gatewayv1.GRPCMethodMatch{}))
		for _, h := range spec.Headers {
			m.addHeader(string(h.Name), string(ptr.Deref(h.Type, matchExact)), h.Value)
		}
		// This leaves other requests to the HTTPRoutes of the same host.
		m.Headers = append(m.Headers, weirconf.FieldMatch{Name: "content-type", Regex: "^application/grpc"})
		m.rank.headers++
	}
	return matches
}

func (m *match) readMethod(spec gatewayv1.GRPCMethodMatch) {
	const anySegment = "[^/]+"
	service, method := ptr.Deref(spec.Service, ""), ptr.Deref(spec.Method, "")
	m.rank.pathLength = len(service)
	m.rank.method = len(method)
	switch kind := ptr.Deref(spec.Type, matchExact); {
	case kind == matchRegex:
		unanchored := func(expression string) string {
			expression = strings.TrimSuffix(strings.TrimPrefix(expression, "^"), "$")
			return strings.Trim(m.anchored(cmp.Or(expression, anySegment)), "^$")
		}
		m.Path = "~^/" + unanchored(service) + "/" + unanchored(method) + "$"
		m.rank.pathKind = regexPath
	case kind != matchExact:
		m.err = fmt.Errorf("the match type %s is not supported", kind)
	case service != "" && method != "":
		m.Path = m.literalPath("/" + service + "/" + method)
		m.rank.pathKind = exactPath
	case service != "":
		m.Path = m.literalPath("/"+service) + "/*"
		m.start = startOfPrefix(m.literalPath("/" + service))
	case method != "":
		m.Path = "/:service" + m.literalPath("/"+method)
	}
}
