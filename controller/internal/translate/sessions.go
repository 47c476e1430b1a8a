package translate

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/utils/ptr"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
)

// maxCookieAge is the most that weir permits, and that browsers keep a cookie.
const maxCookieAge = "9600h"

// renameSessionFields moves a route's sessionName and cookieConfig, which CRDs before 1.7 have, into cookie.
func renameSessionFields(route *unstructured.Unstructured) {
	field, _, _ := unstructured.NestedFieldNoCopy(route.Object, "spec", "rules")
	rules, _ := field.([]any)
	for _, item := range rules {
		rule, _ := item.(map[string]any)
		session, _ := rule["sessionPersistence"].(map[string]any)
		cookie := map[string]any{}
		if config, ok := session["cookieConfig"].(map[string]any); ok {
			cookie = config
		}
		if name, ok := session["sessionName"]; ok {
			cookie["name"] = name
		}
		delete(session, "cookieConfig")
		delete(session, "sessionName")
		if len(cookie) > 0 {
			session["cookie"] = cookie
		}
	}
}

// readSession turns sessionPersistence into an affinity cookie.
func (r *rule) readSession(spec *gatewayv1.SessionPersistence) error {
	if ptr.Deref(spec.Type, gatewayv1.CookieBasedSessionPersistence) != gatewayv1.CookieBasedSessionPersistence {
		return errors.New("sessionPersistence supports only the type Cookie")
	}
	cookie := values{"affinity_cookie.same_site": "lax"}
	wanted := ptr.Deref(spec.Cookie, gatewayv1.CookieConfig{})
	switch name := string(ptr.Deref(wanted.Name, "")); {
	case len(r.backends) > 1:
		// Under one name, the Services would overwrite each other's cookie.
		r.warn("sessionPersistence keeps a client on one pod of each Service, but the weights still choose the Service for each request")
	case name == "":
	case (&http.Cookie{Name: name}).Valid() != nil:
		return fmt.Errorf("%q is not a valid cookie name: use letters, digits, _ and -", name)
	default:
		cookie["affinity_cookie.name"] = name
	}
	if ptr.Deref(wanted.Path, "/") != "/" {
		r.warn("sessionPersistence ignores cookie.path: the cookie's path is always /")
	}
	isPermanent := ptr.Deref(wanted.LifetimeType, "") == gatewayv1.PermanentCookieLifetimeType
	if isPermanent && spec.AbsoluteTimeout != nil {
		cookie["affinity_cookie.max_age"] = slices.MinFunc([]string{string(*spec.AbsoluteTimeout), maxCookieAge}, byDuration)
	}
	r.session = cookie
	return nil
}

// addSessions gives the Services of a route's valid rules their cookies, unless they have one. A cookie belongs to the pool, because
// a second pool for the same Service would double its permits.
func (d *draft) addSessions(route *binding) {
	for _, r := range route.rules {
		if r.session == nil || route.errorOf(r) != "" {
			continue
		}
		warn := func(message string) { d.warnings.add(route, r.label+": "+message) }
		for _, b := range r.backends {
			switch {
			case b.pool == nil:
			case b.pool.Discovery.Kubernetes.Namespace != route.GetNamespace():
				warn("sessionPersistence is ignored for a Service in another namespace: ask its team for a Policy with an affinity cookie")
			case d.sessions[b.pool] == nil:
				d.sessions[b.pool] = r.session
			case !maps.Equal(d.sessions[b.pool], r.session):
				warn("a Service has one cookie, so the sessionPersistence of an earlier rule applies")
			}
		}
	}
}
