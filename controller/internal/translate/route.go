//lint:file-ignore SA1019 Gateway API 1.7 deprecates sessionPersistence on rules, but routes still use it.

package translate

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"weir/controller/internal/names"
	"weir/controller/internal/weirconf"
)

// Route is an HTTPRoute or a GRPCRoute.
type Route struct {
	client.Object
	unknown []string // It has the paths of the fields that this version of the Gateway API lacks.
}

// DecodeRoute reads a route, and notes the fields that a newer CRD has added. Dropping one silently could drop a guard.
func DecodeRoute(u *unstructured.Unstructured) (Route, error) {
	r := Route{Object: &gatewayv1.HTTPRoute{}}
	if u.GetKind() == kindGRPCRoute {
		r.Object = &gatewayv1.GRPCRoute{}
	}
	u = u.DeepCopy() // The original belongs to the cache.
	renameSessionFields(u)
	err := runtime.DefaultUnstructuredConverter.FromUnstructuredWithValidation(u.Object, r.Object, true)
	strict, hasUnknown := runtime.AsStrictDecodingError(err)
	if !hasUnknown {
		return r, err
	}
	for _, err := range strict.Errors() {
		if _, quoted, isInSpec := strings.Cut(err.Error(), `"spec.`); isInSpec {
			r.unknown = append(r.unknown, "spec."+strings.TrimSuffix(quoted, `"`))
		}
	}
	return r, nil
}

// route is a Route in weir's terms.
type route struct {
	Route
	kind       string
	parentRefs []gatewayv1.ParentReference
	hostnames  []string

	rules      []*rule
	unresolved *problem // It names the first broken backend.
	parents    []parent
}

// rule is a rule of a route.
type rule struct {
	name  string // It is the name of the rule's first route in weir.
	label string // Messages call the rule this.

	matches  []match
	settings weirconf.Route // It has the filters, timeouts and retries.
	wait     string         // timeout that the rule sets, or ""
	session  values         // affinity cookie that it asks for, or nil
	redirect *redirect
	backends []backend
	mirrors  []mirror
	policies []*policy // Those that its filters name come first, and those of its route last.

	err      error    // It says what weir can't do.
	missing  *problem // It names a Policy that a filter requires, and that doesn't exist.
	warnings []string // places where weir does something else than the author expects
}

// backend is a backendRef with a weight above zero.
type backend struct {
	pool    *pool // It is nil if the reference is broken.
	weight  int32
	headers weirconf.Headers
	host    string // Host header that its filter sets, or ""
}

type mirror struct {
	pool    *pool
	percent string
}

func newRoute(source Route) *route {
	r := &route{Route: source}
	switch object := source.Object.(type) {
	case *gatewayv1.HTTPRoute:
		r.kind = kindHTTPRoute
		r.parentRefs = object.Spec.ParentRefs
		r.hostnames = asStrings(object.Spec.Hostnames)
	case *gatewayv1.GRPCRoute:
		r.kind = kindGRPCRoute
		r.parentRefs = object.Spec.ParentRefs
		r.hostnames = asStrings(object.Spec.Hostnames)
	}
	return r
}

func (t *translation) readRules(r *route) {
	switch object := r.Object.(type) {
	case *gatewayv1.HTTPRoute:
		for _, spec := range object.Spec.Rules {
			t.readRule(r, spec, httpMatches(spec.Matches))
		}
	case *gatewayv1.GRPCRoute:
		for _, spec := range object.Spec.Rules {
			t.readRule(r, asHTTPRule(spec), grpcMatches(spec.Matches))
		}
	}
	for _, path := range r.unknown {
		inRule := rulePath.FindStringSubmatch(path)
		for i, rule := range r.rules {
			if inRule == nil || inRule[1] == strconv.Itoa(i) {
				rule.fail(fmt.Errorf("the field %s is not supported", path))
			}
		}
	}
}

var rulePath = regexp.MustCompile(`^spec\.rules\[(\d+)\]`)

func (r *rule) fail(err error) { r.err = cmp.Or(r.err, err) }

func (r *rule) warn(message string) { r.warnings = append(r.warnings, message) }

// asHTTPRule returns all of a gRPC rule but its matches.
func asHTTPRule(spec gatewayv1.GRPCRouteRule) gatewayv1.HTTPRouteRule {
	convert := func(filters []gatewayv1.GRPCRouteFilter) (converted []gatewayv1.HTTPRouteFilter) {
		for _, f := range filters {
			converted = append(converted, gatewayv1.HTTPRouteFilter{
				Type:                   gatewayv1.HTTPRouteFilterType(f.Type),
				RequestHeaderModifier:  f.RequestHeaderModifier,
				ResponseHeaderModifier: f.ResponseHeaderModifier,
				RequestMirror:          f.RequestMirror,
				ExtensionRef:           f.ExtensionRef,
			})
		}
		return converted
	}
	converted := gatewayv1.HTTPRouteRule{Name: spec.Name, Filters: convert(spec.Filters), SessionPersistence: spec.SessionPersistence}
	for _, ref := range spec.BackendRefs {
		converted.BackendRefs = append(converted.BackendRefs, gatewayv1.HTTPBackendRef{BackendRef: ref.BackendRef, Filters: convert(ref.Filters)})
	}
	return converted
}

// readRule adds a rule to r.
func (t *translation) readRule(r *route, spec gatewayv1.HTTPRouteRule, matches []match) {
	section := string(ptr.Deref(spec.Name, ""))
	next := r.addRule(section)
	next.matches = matches
	next.policies = t.policies.on(target{kind: r.kind, key: keyOf(r), section: section})
	next.readTimeouts(spec)
	for _, filter := range spec.Filters {
		switch {
		case filter.RequestMirror != nil:
			if pool := t.resolveBackend(r, filter.RequestMirror.BackendRef); pool != nil {
				next.addMirror(pool, filter.RequestMirror)
			}
		case filter.ExtensionRef != nil:
			t.requirePolicy(r, next, filter.ExtensionRef)
		default:
			next.fail(next.readFilter(filter, spec.Matches))
			next.warnOfVariables(filter)
		}
	}
	for _, ref := range spec.BackendRefs {
		b := backend{pool: t.resolveBackend(r, ref.BackendObjectReference), weight: ptr.Deref(ref.Weight, 1)}
		for _, filter := range ref.Filters {
			if !readHeaderFilter(&b.headers, filter) {
				next.fail(fmt.Errorf("the filter %s is not supported on a backendRef", filter.Type))
			}
			b.host = cmp.Or(hostOf(filter), b.host)
		}
		if b.weight > 0 {
			next.backends = append(next.backends, b)
		}
	}
	next.readHost(spec.Filters)
	if spec.SessionPersistence != nil {
		next.fail(next.readSession(spec.SessionPersistence))
	}
}

// requirePolicy attaches the Policy that a filter names. Unlike a Policy that names the rule, it can't get lost in a rename.
func (t *translation) requirePolicy(r *route, to *rule, ref *gatewayv1.LocalObjectReference) {
	if ref.Group != names.Group || ref.Kind != kindPolicy {
		to.fail(fmt.Errorf("the extensionRef has the group %q and the kind %q: use %s and Policy", ref.Group, ref.Kind, names.Group))
		return
	}
	key := referenced(r.GetNamespace(), nil, ref.Name)
	p := t.policies.byName[key]
	if p == nil {
		to.missing = problemf(gatewayv1.RouteReasonBackendNotFound, "the Policy %s does not exist", key)
		r.unresolved = cmp.Or(r.unresolved, to.missing)
		return
	}
	others := slices.DeleteFunc(to.policies, func(other *policy) bool { return other == p })
	to.policies = slices.Insert(others, 0, p)
}

// addRule adds an empty rule. Its name in weir survives reordering if the rule has a name of its own.
func (r *route) addRule(section string) *rule {
	parts := []string{r.GetNamespace(), r.GetName()}
	if r.kind == kindGRPCRoute {
		parts = append(parts, "GRPC")
	}
	next := &rule{name: names.InWeir(append(parts, section)...), label: "rule " + section}
	isTaken := false
	for _, earlier := range r.rules {
		isTaken = isTaken || earlier.name == next.name
	}
	// The standard CRDs before 1.7 don't require the names of rules to be unique.
	if section == "" || isTaken {
		next.name = names.InWeir(append(parts, fmt.Sprint("Rule", len(r.rules)))...)
		next.label = fmt.Sprintf("rules[%d]", len(r.rules))
	}
	r.rules = append(r.rules, next)
	return next
}

// resolveBackend returns the pool of a backendRef. If that is broken, it notes why and returns nil.
func (t *translation) resolveBackend(r *route, ref gatewayv1.BackendObjectReference) *pool {
	found, p := t.backends.resolve(referrer{r.kind, r.GetNamespace()}, ref)
	r.unresolved = cmp.Or(r.unresolved, p)
	return found
}
