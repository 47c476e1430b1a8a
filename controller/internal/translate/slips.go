package translate

import (
	"fmt"
	"regexp"
	"slices"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
)

// This file warns of valid objects that don't do what a user of ingress-nginx expects.

var (
	groupReference = regexp.MustCompile(`\$[1-9]`)
	nginxVariable  = regexp.MustCompile(`\$(host|scheme|uri|args|(remote|request|req|http|proxy|server|service)_\w+)\b`)
)

// warnOfVariables finds what nginx would have replaced in a filter.
func (r *rule) warnOfVariables(filter gatewayv1.HTTPRouteFilter) {
	var path *gatewayv1.HTTPPathModifier
	var texts []string
	switch {
	case filter.URLRewrite != nil:
		path = filter.URLRewrite.Path
	case filter.RequestRedirect != nil:
		path = filter.RequestRedirect.Path
	case filter.RequestHeaderModifier != nil && r.settings.Request != nil:
		for _, h := range slices.Concat(r.settings.Request.Set, r.settings.Request.Add) {
			texts = append(texts, h.Value)
		}
	}
	if path != nil && path.ReplaceFullPath != nil {
		texts = append(texts, *path.ReplaceFullPath)
		if group := groupReference.FindString(*path.ReplaceFullPath); group != "" {
			r.warn("replaceFullPath has no groups, so " + group + " is sent literally: use a PathPrefix match and replacePrefixMatch")
		}
	}
	for _, text := range texts {
		if variable := nginxVariable.FindString(text); variable != "" {
			r.warn("filters have no variables, so " + variable + " is sent literally")
		}
	}
}

// warnOfSharedCookies finds Services under one host name whose affinity cookies overwrite each other. In ingress-nginx, each has
// its own path.
func (d *draft) warnOfSharedCookies() {
	cookieNames := map[*pool]string{}
	for _, p := range d.pools {
		cookieNames[p.pool] = p.keys.text("affinity_cookie.name")
	}
	type cookie struct{ host, name string }
	owners := map[cookie]*pool{}
	for _, e := range d.entries {
		if e.rule == nil {
			continue
		}
		hosts := e.hosts
		if hosts == nil {
			hosts = []string{"*"}
		}
		for _, b := range e.rule.backends {
			for _, host := range hosts {
				switch c := (cookie{host, cookieNames[b.pool]}); {
				case c.name == "":
				case owners[c] == nil:
					owners[c] = b.pool
				case owners[c] != b.pool:
					d.warnings.add(e.binding, fmt.Sprintf("two backends use the cookie %q, so sessions won't stick: give each its own name", c.name))
				}
			}
		}
	}
}

// warnOfUnusedHash finds a hash_on that the pool's balancing ignores.
func (d *draft) warnOfUnusedHash(p writtenPool) {
	if balance := p.keys.text("balance"); balance == "ring_hash" || balance == "maglev" {
		return
	}
	for _, source := range p.sources {
		if source.poolKeys["hash_on"] != nil {
			d.warnings.add(source, "hash_on has no effect: add balance: ring_hash")
		}
	}
}

// warnOfTwoPasswords finds a rule whose targets have different password files. A request can carry only one password.
func (d *draft) warnOfTwoPasswords(e *entry) {
	var files []string
	for _, l := range e.layers {
		if auth := merged(l); auth.text("auth.require") == "[basic]" {
			files = append(files, auth.text("auth.basic.file"))
		}
	}
	if len(slices.Compact(files)) > 1 {
		d.warnings.add(e.binding, e.rule.label+": two Policies require a password, so a user must be in both files with the same one")
	}
}
