package config

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"weir/internal/config/yamltree"
)

// This file finds empty guards. A guard is a key with the tag opens: its default lets in more than its values do. A template or a
// variable that has no value must not choose that default, so only leaving the key out does.

// The values of the tag empty. They are for keys whose empty value has a plain meaning in working files.
const (
	warnAlways    = "warn"
	warnIfWritten = "warn if written"
)

// emptyGuard is a guard that the file has without a value, or with an empty variable as a part of its value.
type emptyGuard struct {
	*field
	owner   any // a pointer to the struct that has the field
	path    string
	written bool // the file spells the value out, as "", [], {} or ${NAME:-}; otherwise it is null or an empty variable

	variable string // the name of the empty variable, if the rest of the value is not empty
}

func (g emptyGuard) message() string {
	if g.variable != "" {
		return fmt.Sprintf("the variable %[1]s is empty, so the route may match the wrong requests: give %[1]s a "+
			"value, or use ${%[1]s:-} if that is intended", g.variable)
	}
	return "is empty, so " + g.opens + ": set a value, or remove the key if that is intended"
}

// checkGuards refuses the empty guards, or notes them for [Config.Notes].
func (k *checker) checkGuards() {
	lastGuarded := -1
	for i := range k.c.Routes {
		if k.c.Routes[i].IsGuarded() {
			lastGuarded = i
		}
	}
	k.findEmptyGuards(func(g emptyGuard) {
		switch {
		case !k.c.isOpenedBy(g, lastGuarded) || k.faultyBelow(g.path):
		case g.empty == warnAlways || g.empty == warnIfWritten && g.written:
			k.c.source.emptyGuards[g.path] = g.message()
		default:
			k.fault(g.path, "%s", g.message())
		}
	})
}

// findEmptyGuards visits the empty guards of the file.
func (k *checker) findEmptyGuards(visit func(emptyGuard)) {
	walkMappings(k.root, reflect.ValueOf(k.c).Elem(), "", func(n *yaml.Node, v reflect.Value, path string) {
		fields := layoutOf(v.Type()).fields
		for i := range fields {
			f := &fields[i]
			if f.opens == "" {
				continue
			}
			switch value := yamltree.Follow(yamltree.Lookup(n, f.key)); {
			case value == nil || len(value.Content) > 0:
			case isEmpty(value, v.Field(f.index)):
				written := !yamltree.IsNull(value) && (value.Value == "" || strings.HasSuffix(value.Value, ":-}"))
				visit(emptyGuard{field: f, owner: v.Addr().Interface(), path: under(path, f.key), written: written})
			default:
				if name := emptyVariable(value.Value, k.c.source.env); name != "" {
					visit(emptyGuard{field: f, owner: v.Addr().Interface(), path: under(path, f.key), variable: name})
				}
			}
		}
	})
}

// isEmpty reports whether a node without children, which was decoded into v, has no value.
func isEmpty(n *yaml.Node, v reflect.Value) bool {
	return n.Kind != yaml.ScalarNode || yamltree.IsNull(n) || v.Kind() == reflect.String && v.Len() == 0
}

// emptyVariable returns the name of the first variable in text that is empty and has no default, or "".
func emptyVariable(text string, env func(string) (string, bool)) string {
	var last string
	_, problem := expand(text, func(name string) (string, bool) {
		last = name
		value, _ := env(name)
		return value, strings.Trim(value, "\ufeff\r") != "" // expand stops at a variable that is not set
	}, "text")
	if problem == "" {
		return ""
	}
	return last
}

// isOpenedBy reports whether a value in the place of an empty guard could keep a request out. Some keys guard only beside others.
// lastGuarded is the index of the last guarded route.
func (c *Config) isOpenedBy(g emptyGuard, lastGuarded int) bool {
	var index int
	var route *Route
	if _, err := fmt.Sscanf(g.path, "routes[%d]", &index); err == nil {
		route = &c.Routes[index]
	}
	if g.variable != "" { // other guards keep their meaning with a part of their value
		_, isMatch := g.owner.(*Match)
		_, isField := g.owner.(*FieldMatch)
		return isMatch || isField && !route.OnlyRefuses()
	}
	// An empty condition that is spelled out means "any". That matters if the route then takes requests from a guarded one.
	widens := route != nil && !route.OnlyRefuses() && (!g.written || index < lastGuarded)
	decides := c.HasForwardAuth() || c.Decides(DecideCheck) && !g.written

	switch owner := g.owner.(type) {
	case *Config:
		return (g.key != "customers" || c.AdmitsUnknownCustomers()) && (g.key != "trusted_proxies" || c.hasRanges())
	case *Listener:
		enforcesTLS := g.key == "tls" || g.key == "redirect_https"
		return !enforcesTLS || !owner.TLS && c.hasClientAuth(ClientAuth.requires)
	case *TLS, *ClientAuth:
		return slices.ContainsFunc(c.Listeners, func(l Listener) bool { return l.TLS })
	case *Issuer:
		if g.key == "audience" {
			return !owner.AnyAudience
		}
		return g.key != "secret" || owner.JWKSURL+owner.JWKSFile == ""
	case *JWT:
		return owner.HasKeys() && (g.key != "audience" || !owner.AnyAudience)
	case *Route:
		return (g.key != "match" || widens) && (g.key != "respond" || decides && owner.Pool == "")
	case *Match:
		return widens || g.key == "listeners"
	case *FieldMatch:
		return owner.Value == "" && owner.Regex == "" && !route.OnlyRefuses()
	case *Respond:
		return route != nil && owner == route.Respond && decides
	case *RouteAuth:
		return c.isAuthOpenedBy(owner, g.key)
	case *TokenAuth:
		return route.Auth.Accepts("jwt")
	case *CertAuth:
		return route.Auth.Accepts("mtls")
	case *ForwardAuth:
		return g.key == "customer" || !g.written
	case *RouteCache:
		return owner.Enabled && !g.written
	case *Customer:
		return g.key != "plan" || len(c.Plans) > 0
	}
	return true
}

func (c *Config) isAuthOpenedBy(a *RouteAuth, key string) bool {
	switch key {
	case "jwt", "mtls":
		return a.Accepts(key)
	case "scopes":
		return a.Accepts("key") || a.Accepts("jwt")
	case "anonymous_plan":
		return len(c.Plans) > 0 && a.admitsAnonymous()
	case "default_plan":
		return len(c.Plans) > 0
	}
	return true
}

// hasRanges reports whether some listener or route has allow or deny.
func (c *Config) hasRanges() bool {
	return slices.ContainsFunc(c.Listeners, func(l Listener) bool { return l.Allow != nil || l.Deny != nil }) ||
		slices.ContainsFunc(c.Routes, func(r Route) bool { return r.Allow != nil || r.Deny != nil })
}

// OnlyRefuses reports whether the route answers every request with an error.
func (r *Route) OnlyRefuses() bool { return r.Respond != nil && r.Respond.Status >= 400 }

// IsGuarded reports whether the route has an access control, or rejects all requests.
func (r *Route) IsGuarded() bool {
	return r.Auth != nil || r.Allow != nil || r.Deny != nil || r.OnlyRefuses()
}
