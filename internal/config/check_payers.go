package config

import (
	"fmt"
	"slices"
	"strings"
)

// This file refuses settings that would show one payer's usage or credential to others.

func (k *checker) checkPayerPrivacy() {
	c := k.c
	if !c.Usage.Enabled {
		return
	}
	for i, name := range c.Usage.By {
		if !c.Secrets().Dimension(name) || slices.Contains(c.HashedPayers(), name) || k.declares(name, "secret") {
			continue
		}
		k.fault(fmt.Sprintf("usage.by[%d]", i), "%s looks like a credential, but would appear in plaintext in reports, invoices and "+
			"usage events; add `hash: [%[1]s]` to the usage section, or set `secret: false` on the dimension if that is intended", name)
	}
	for i := range c.Routes {
		if r := &c.Routes[i]; r.Usage {
			k.checkUsageRoute(r, fmt.Sprintf("routes[%d].usage", i))
		}
	}
}

// declares reports whether the file writes a key of the dimension with a name.
func (k *checker) declares(name, key string) bool {
	i := slices.IndexFunc(k.c.Dimensions, func(d Dimension) bool { return d.Name == name })
	return i >= 0 && k.given(fmt.Sprintf("dimensions[%d].%s", i, key))
}

// checkUsageRoute refuses a usage route on which a client can name another payer. One dimension that the client must prove
// is enough to keep payers apart.
func (k *checker) checkUsageRoute(r *Route, path string) {
	chosen := k.c.ChosenDimensions()
	var named, declaration string
	for _, name := range k.c.Usage.By {
		switch {
		case k.c.dimensionSource(name) == "host":
			if r.Allow == nil {
				named = name
				declaration = "`allow: [0.0.0.0/0, \"::/0\"]` on the route"
			}
		case slices.Contains(chosen, name) && !r.Auth.settles(name):
			if !k.declares(name, "trusted") {
				named = name
				declaration = "`trusted: false` on the dimension; if a proxy in trusted_proxies sets the value, set `trusted: true`"
			}
		case !k.c.isSharedByPayers(name):
			return
		}
	}
	if named != "" {
		k.fault(path, "a client can choose its own %s, and so read another payer's usage on the route %s: bill by the built-in "+
			"dimension customer, and give the route `auth`. If every client may read all usage, set %s", named, r.Name, declaration)
	}
}

// dimensionSource returns the from setting of a dimension, or the name of a built-in one.
func (c *Config) dimensionSource(name string) string {
	if i := slices.IndexFunc(c.Dimensions, func(d Dimension) bool { return d.Name == name }); i >= 0 {
		return c.Dimensions[i].From
	}
	return name
}

// isSharedByPayers reports whether a dimension only itemizes usage, and says nothing about who is calling.
func (c *Config) isSharedByPayers(name string) bool {
	kind, _, _ := strings.Cut(c.dimensionSource(name), ":")
	if kind == "expr" {
		return !c.Secrets().Dimension(name) && !slices.Contains(c.dimensionsOfCaller(), name)
	}
	listsValues := slices.ContainsFunc(c.Dimensions, func(d Dimension) bool { return d.Name == name && d.Values != nil })
	return listsValues || slices.Contains([]string{"route", "path", "method", "plan", "json", "form"}, kind)
}
