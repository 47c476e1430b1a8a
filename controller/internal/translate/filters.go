package translate

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"k8s.io/utils/ptr"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"weir/controller/internal/weirconf"
)

// readFilter reads any filter but a mirror.
func (r *rule) readFilter(filter gatewayv1.HTTPRouteFilter, matches []gatewayv1.HTTPRouteMatch) error {
	switch {
	case readHeaderFilter(&r.settings.Headers, filter):
		return nil
	case filter.CORS != nil:
		r.settings.CORS = r.readCORS(filter.CORS)
		return nil
	case filter.URLRewrite != nil:
		change, err := readPathChange(filter.URLRewrite.Path, matches)
		r.settings.Rewrite = change.rewrite()
		return err
	case filter.RequestRedirect != nil:
		change, err := readPathChange(filter.RequestRedirect.Path, matches)
		r.redirect = &redirect{HTTPRequestRedirectFilter: filter.RequestRedirect, change: change}
		return err
	}
	return fmt.Errorf("the filter %s is not supported", filter.Type)
}

// pathChange is what a rewrite or a redirect does to the path. The zero value does nothing.
type pathChange struct {
	whole       string // It replaces the whole path.
	strip, with string // Neither of these prefixes ends in a slash.
}

func readPathChange(spec *gatewayv1.HTTPPathModifier, matches []gatewayv1.HTTPRouteMatch) (pathChange, error) {
	switch {
	case spec == nil:
		return pathChange{}, nil
	case spec.ReplaceFullPath != nil:
		return pathChange{whole: "/" + strings.TrimPrefix(*spec.ReplaceFullPath, "/")}, nil
	case spec.ReplacePrefixMatch != nil:
		change := pathChange{with: strings.TrimSuffix(*spec.ReplacePrefixMatch, "/")}
		// The CRD permits only one match here, and it must be a prefix.
		if len(matches) > 0 && matches[0].Path != nil {
			change.strip = strings.TrimSuffix(ptr.Deref(matches[0].Path.Value, "/"), "/")
		}
		return change, nil
	}
	return pathChange{}, fmt.Errorf("the path modifier %s is not supported", spec.Type)
}

func (c pathChange) rewrite() weirconf.Rewrite {
	replace := func(regex, path string) weirconf.Rewrite {
		return weirconf.Rewrite{Regex: regex, To: strings.ReplaceAll(path, "$", "$$")}
	}
	if c.whole != "" {
		return replace("^.*$", c.whole)
	}
	// weir's own prefixes would turn /old into /new/. Counting segments also replaces other spellings of the prefix, such as /%6Fld.
	if c.strip != "" && c.with != "" {
		return replace(fmt.Sprintf("^(?:/+[^/]+){%d}", strings.Count(c.strip, "/")), c.with)
	}
	return weirconf.Rewrite{StripPrefix: c.strip, Prefix: c.with}
}

// redirect is a RequestRedirect filter. Its target depends on the listener.
type redirect struct {
	*gatewayv1.HTTPRequestRedirectFilter
	change pathChange
}

var usualPorts = map[string]int32{"http": 80, "https": 443}

func (r *redirect) on(l *listener) *weirconf.Redirect {
	scheme, port := strings.ToLower(string(l.Protocol)), l.Port
	if r.Scheme != nil {
		scheme = *r.Scheme
		port = usualPorts[scheme]
	}
	port = ptr.Deref(r.Port, port)

	// The CRD permits no dollar sign in the scheme or the host name.
	to := scheme + "://" + string(ptr.Deref(r.Hostname, "${host}"))
	if port != usualPorts[scheme] {
		to += fmt.Sprintf(":%d", port)
	}
	return &weirconf.Redirect{
		Status:      ptr.Deref(r.StatusCode, http.StatusFound),
		To:          weirconf.Template(to + "${uri}"),
		Path:        r.change.whole,
		StripPrefix: r.change.strip,
		Prefix:      r.change.with,
	}
}

func (r *rule) addMirror(to *pool, spec *gatewayv1.HTTPRequestMirrorFilter) {
	percent := float64(ptr.Deref(spec.Percent, 100))
	if f := spec.Fraction; f != nil {
		percent = 100 * float64(f.Numerator) / float64(ptr.Deref(f.Denominator, 100))
	}
	if percent > 0 {
		r.mirrors = append(r.mirrors, mirror{pool: to, percent: strconv.FormatFloat(percent, 'f', -1, 64) + "%"})
	}
}

// maxCORSAge is the most that weir permits. No browser keeps a preflight response for longer.
const maxCORSAge = 24 * 60 * 60

func (r *rule) readCORS(spec *gatewayv1.HTTPCORSFilter) *weirconf.CORS {
	if len(spec.AllowOrigins) == 0 {
		return nil
	}
	cors := &weirconf.CORS{
		Methods:       asStrings(spec.AllowMethods),
		Headers:       asStrings(spec.AllowHeaders),
		ExposeHeaders: asStrings(spec.ExposeHeaders),
		Credentials:   ptr.Deref(spec.AllowCredentials, false),
		MaxAge:        fmt.Sprintf("%ds", min(cmp.Or(spec.MaxAge, 5), maxCORSAge)),
	}
	for _, origin := range asStrings(spec.AllowOrigins) {
		scheme, _, _ := strings.Cut(origin, ":")
		cors.Origins = append(cors.Origins, strings.TrimSuffix(origin, fmt.Sprintf(":%d", usualPorts[scheme])))
	}
	// Echoing the origin instead would let every site act as the user.
	if cors.Credentials && slices.Contains(cors.Origins, "*") {
		cors.Credentials = false
		r.warn("requests with credentials won't work in browsers, because allowOrigins has *: list the origins, or remove allowCredentials")
	}
	// An empty list allows only what browsers always allow. In weir, it would allow much more.
	if cors.Methods == nil {
		cors.Methods = []string{http.MethodGet, http.MethodHead, http.MethodPost}
	}
	if cors.Headers == nil {
		cors.Headers = []string{"Accept"}
	}
	return cors
}

// maxAttempts is the most that weir permits. The Gateway API's number is only a maximum, so a larger one is no error.
const maxAttempts = 10

func (r *rule) readTimeouts(spec gatewayv1.HTTPRouteRule) {
	timeouts := ptr.Deref(spec.Timeouts, gatewayv1.HTTPRouteTimeouts{})
	// A rule with one timeout gets no other, because weir's default would cut a longer one short.
	if timeouts.Request != nil || timeouts.BackendRequest != nil {
		r.wait = string(*cmp.Or(timeouts.Request, timeouts.BackendRequest))
		r.settings.Timeout = string(ptr.Deref(timeouts.Request, noTimeout))
		r.settings.AttemptTimeout = string(ptr.Deref(timeouts.BackendRequest, noTimeout))
	}
	if spec.Retry == nil {
		return
	}
	retry := &weirconf.Retry{On: []string{"connect", "reset"}, Backoff: string(ptr.Deref(spec.Retry.Backoff, ""))}
	if timeouts.BackendRequest != nil {
		retry.On = append(retry.On, "timeout")
	}
	for _, code := range slices.Compact(slices.Sorted(slices.Values(spec.Retry.Codes))) {
		retry.On = append(retry.On, strconv.Itoa(int(code)))
	}
	// The Gateway API counts retries, and weir counts attempts.
	if retries := spec.Retry.Attempts; retries != nil {
		retry.Attempts = min(max(*retries, 0), maxAttempts-1) + 1
	}
	r.settings.Retry = retry
}
