package config

import (
	"slices"
	"strings"

	"weir/internal/base/credential"
	"weir/internal/match/expr"
)

// This file finds the dimensions whose value a client can choose.

// ChosenDimensions returns the file's dimensions to which a client can give another client's value, on some route.
func (c *Config) ChosenDimensions() (chosen []string) {
	for i := range c.Dimensions {
		if d := &c.Dimensions[i]; c.isChosenByClient(d, chosen) && len(c.RoutesThatBelieve(d.Name)) > 0 {
			chosen = append(chosen, d.Name)
		}
	}
	return chosen
}

// RoutesThatBelieve names the routes on which no API key overrules the file's own dimension.
func (c *Config) RoutesThatBelieve(dimension string) (names []string) {
	for i := range c.Routes {
		if r := &c.Routes[i]; !r.Auth.settles(dimension) {
			names = append(names, r.Name)
		}
	}
	return names
}

// settles reports whether each request that passes has an API key that overrules the file's own dimension. a may be nil.
func (a *RouteAuth) settles(dimension string) bool {
	return dimension == "customer" && a.acceptsOnlyKeys()
}

// isChosenByClient reports whether a client can give a dimension another client's value. It can't with a credential, which it
// would have to know. chosen names the earlier dimensions for which that is true.
func (c *Config) isChosenByClient(d *Dimension, chosen []string) bool {
	if sources := d.Sources(); len(sources) > 1 {
		return slices.ContainsFunc(sources, func(source string) bool {
			single := *d
			single.From = source
			return c.isChosenByClient(&single, chosen)
		})
	}
	kind, arg, _ := strings.Cut(d.From, ":")
	arg = strings.TrimSpace(arg)
	isGuessable := func(name string) bool {
		return slices.Contains(CallerDimensions, d.Name) || !credential.Named(name) && !credential.Named(d.Name) || d.Public
	}
	switch {
	case d.Trusted:
	case kind == "header" || kind == "query" || kind == "cookie" || d.PathParam() != "":
		return isGuessable(arg)
	case kind == "json" || kind == "form": // beside the customer, it only itemizes usage
		return slices.Contains(CallerDimensions, d.Name) || len(c.Usage.By) == 1
	case kind == "expr":
		return slices.ContainsFunc(fieldsIn(arg), isGuessable) || c.FirstRead(arg, expr.String, chosen) != ""
	}
	return false
}
