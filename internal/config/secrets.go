package config

import (
	"slices"
	"strings"
	"sync"

	"weir/internal/base/credential"
)

// Secrets is the one rule for what is secret in a configuration and in its requests. Every output asks it.
//
// A dimension is secret if it is marked so, is listed in usage.hash, is named like a credential, or is read from one. A header
// or query parameter is secret if it is named like a credential, or a secret dimension reads it. `public: true` overrules the
// looks. In the configuration itself, a secret is what stands for such a value, a [Secret], and a variable in a request's data.
//
// It is safe for concurrent use.
type Secrets struct {
	dimensions []string
	fields     []string // headers and query parameters in lower case, beside those that are named like a credential
	public     []string // those that are named so, and are none
	source     *document
	conditions sync.Map // results of Expression
}

// Secrets returns the rule for c.
func (c *Config) Secrets() *Secrets {
	s := &Secrets{source: c.source, dimensions: slices.Clone(c.Usage.Hash)}
	if c.JWT.Header != "" {
		s.fields = []string{strings.ToLower(c.JWT.Header)}
	}
	for i := range c.Routes {
		if a := c.Routes[i].Auth; a != nil {
			s.addFields(a.Key.Header, a.Key.Query)
		}
	}
	for _, d := range c.Dimensions {
		if kind, _, _ := strings.Cut(d.From, ":"); d.Public && kind != "expr" {
			s.public = append(s.public, d.fields()...)
		}
	}
	s.addDescriptor(c)
	for grown := true; grown; { // one dimension can make another secret
		grown = false
		for _, d := range c.Dimensions {
			if !s.Dimension(d.Name) && s.holdsCredential(&d) {
				s.dimensions = append(s.dimensions, d.Name)
				grown = true
			}
			for _, name := range d.fields() {
				if s.Dimension(d.Name) && !slices.Contains(s.fields, name) {
					s.fields = append(s.fields, name)
					grown = true
				}
			}
		}
	}
	return s
}

// addDescriptor makes the dimension descriptor secret if a rule counts by an entry that is.
func (s *Secrets) addDescriptor(c *Config) {
	declared := func(name string) (d Dimension) {
		if i := slices.IndexFunc(c.Dimensions, func(d Dimension) bool { return d.Name == name }); i >= 0 {
			d = c.Dimensions[i]
		}
		return d
	}
	isSecret := func(e RLSEntry) bool {
		d := declared(RLSDimension(e.Key))
		isConstant := e.Shared || e.Key == "generic_key" // Envoy's name for a value of its own configuration
		return !isConstant && !d.Public && (d.Secret || credential.Named(e.Key) || s.Dimension(RLSDimension(e.Key)))
	}
	for i := range c.RLS {
		hasSecret := slices.ContainsFunc(c.RLS[i].Rules, func(r RLSRule) bool { return slices.ContainsFunc(r.Match, isSecret) })
		if hasSecret && !declared(DescriptorDimension).Public {
			s.dimensions = append(s.dimensions, DescriptorDimension)
			return
		}
	}
}

// addFields marks headers or query parameters as secret. It skips empty names.
func (s *Secrets) addFields(names ...string) {
	for _, name := range names {
		if name = strings.ToLower(name); name != "" && !slices.Contains(s.fields, name) {
			s.fields = append(s.fields, name)
		}
	}
}

// fields returns the headers and query parameters that d reads, in lower case. A form field can be a query parameter too.
func (d *Dimension) fields() (names []string) {
	for _, source := range d.Sources() {
		switch kind, arg, _ := strings.Cut(source, ":"); kind {
		case "header", "query", "form":
			names = append(names, strings.ToLower(strings.TrimSpace(arg)))
		case "expr":
			names = append(names, fieldsIn(arg)...)
		}
	}
	return names
}

func (s *Secrets) holdsCredential(d *Dimension) bool {
	kind, arg, _ := strings.Cut(d.From, ":")
	switch {
	case d.Secret || d.Public:
		return d.Secret
	case credential.Named(d.Name) || slices.ContainsFunc(d.Sources(), isCredentialSource):
		return true
	case kind == "expr":
		return s.readIn(arg) && !yieldsLiterals(arg)
	}
	return slices.ContainsFunc(d.fields(), s.Field)
}

// isCredentialSource reports whether a source is a cookie, or a JSON field that is named like a credential.
func isCredentialSource(source string) bool {
	kind, arg, _ := strings.Cut(source, ":")
	if kind == "path" {
		return credential.Named(strings.TrimSpace(arg))
	}
	return kind == "cookie" || kind == "json" && credential.Named(strings.TrimSpace(arg[strings.LastIndexByte(arg, '.')+1:]))
}

// Dimension reports whether a dimension's values are secret. Outputs show their hashes.
func (s *Secrets) Dimension(name string) bool { return slices.Contains(s.dimensions, name) }

// Field reports whether the values of a header or query parameter are secret.
func (s *Secrets) Field(name string) bool {
	name = strings.ToLower(name)
	return slices.Contains(s.fields, name) || credential.Named(name) && !slices.Contains(s.public, name)
}

// Fields returns the exceptions to what a header's or parameter's name suggests, in lower case.
func (s *Secrets) Fields() (secret, public []string) {
	return slices.Clone(s.fields), slices.Clone(s.public)
}

// NamesKey returns the key of the hashes that stand for secret values. All gateways of a cluster have the same. own is the
// secret of a gateway that is alone.
func (c *Config) NamesKey(own string) string {
	switch {
	case c.Usage.HashKey != "":
		return string(c.Usage.HashKey)
	case !c.Cluster.Enabled:
		return own
	}
	key := c.Cluster.Key
	if len(c.Cluster.Keys) > 0 {
		key = c.Cluster.Keys[0]
	}
	return "weir names\x00" + c.Cluster.Name + "\x00" + string(key)
}
