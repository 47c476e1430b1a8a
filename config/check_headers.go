package config

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
)

func (k *checker) checkTransform(t *Transform, path string) {
	for i, h := range t.Set {
		k.checkHeader(h, fmt.Sprintf("%s.set[%d]", path, i))
	}
	for i, h := range t.Add {
		k.checkHeader(h, fmt.Sprintf("%s.add[%d]", path, i))
	}
	for i, name := range t.Remove {
		at := fmt.Sprintf("%s.remove[%d]", path, i)
		if name == "" {
			k.fault(at, "is empty: use a header name")
		}
		k.checkHeaderName(at, name, "")
	}
}

func (k *checker) checkHeader(h HeaderValue, path string) {
	k.checkHeaderName(path+".name", h.Name, h.Value)
	k.checkText(path+".value", h.Value)
	k.checkTemplate(path+".value", h.Value)
}

// wireHeaders belong to one connection or frame the message: they are the gateway's own.
var wireHeaders = []string{"connection", "keep-alive", "proxy-connection", "te", "trailer", "transfer-encoding", "upgrade", "content-length", "expect"}

// checkHeaderName checks the name of a field that a file wants to write or remove.
func (k *checker) checkHeaderName(path, name, value string) {
	switch low := strings.ToLower(name); {
	case name == "": // recorded as missing
	case !isToken(name):
		k.fault(path, "%s is not a valid header name: use letters, digits and !#$%%&'*+-.^_`|~", quote(name))
	case low == "host":
		if value == "" {
			value = "api.internal"
		}
		k.fault(path, "the Host header cannot be changed here; use `rewrite: {host: %s}`", pastable(value))
	case slices.Contains(wireHeaders, low):
		k.fault(path, "%s is a framing or hop-by-hop header that the gateway manages: remove it", quote(name))
	}
}

func (k *checker) checkCORS(r *Route, path string) {
	c := r.CORS
	if c == nil {
		return
	}
	if len(c.Origins) == 0 && !k.faultyBelow(path) {
		k.fault(path+".origins", `is empty: use a value such as [https://app.example.com], or ["*"] for every origin`)
	}
	for i, origin := range c.Origins {
		at := fmt.Sprintf("%s.origins[%d]", path, i)
		if origin == "*" || origin == "null" {
			if c.Credentials {
				k.fault(at, "%s with credentials would let every site act as your users: list the origins, or remove `credentials`", quote(origin))
			}
			continue
		}
		u, err := url.Parse(origin)
		if err != nil || u.Scheme == "" || u.Hostname() == "" ||
			strings.ContainsFunc(strings.TrimPrefix(u.Host, "*."), func(c rune) bool { return c == '*' || c > '~' }) {
			k.fault(at, "%s is not a valid origin: use scheme and host in ASCII, for example https://app.example.com or https://*.example.com", quote(origin))
			continue
		}
		usualPort := map[string]string{"http": ":80", "https": ":443"}[u.Scheme]
		if sent := u.Scheme + "://" + strings.TrimSuffix(u.Host, usualPort); !strings.EqualFold(sent, origin) {
			k.fault(at, "browsers send the origin without a path or default port: use %s", sent)
		}
	}
	for key, names := range map[string][]string{"methods": c.Methods, "headers": c.Headers, "expose_headers": c.ExposeHeaders} {
		for i, name := range names {
			if !isToken(name) {
				k.fault(fmt.Sprintf("%s.%s[%d]", path, key, i), "%s is not a valid name: list one name per item", quote(name))
			}
		}
	}
	own := slices.Concat(r.Response.Set, r.Response.Add)
	for _, fixed := range []*Respond{r.Respond, r.Fallback.Respond} {
		if fixed != nil {
			own = append(own, fixed.Headers...)
		}
	}
	for _, refusal := range r.Refusals {
		own = append(own, refusal.Headers...)
	}
	for _, h := range own {
		if name := strings.ToLower(h.Name); name == "access-control-allow-origin" || name == "access-control-allow-credentials" {
			k.fault(path, "the route also sets %s, and browsers refuse a response that has this header twice: remove the route's copy", h.Name)
		}
	}
}

const maxLogFields = 32

// check checks the fields that the operator adds to the access log.
func (l *AccessLog) check(k *checker) {
	if l.Fields == nil {
		return
	}
	const list = "telemetry.access_log.fields"
	fields := *l.Fields
	if len(fields) > maxLogFields {
		k.fault(list, "has %d fields, but the limit is %d: remove some", len(fields), maxLogFields)
	}
	k.checkNames(list, len(fields), func(i int) string { return fields[i].Name })
	for i := range fields {
		path := fmt.Sprintf("%s[%d].from", list, i)
		switch kind, name := fields[i].Source(); {
		case kind == "dimension":
			k.checkReference(path, "dimension", name, &k.known.dimensions)
		case kind != "header" && kind != "response_header":
			k.fault(path, "%s is not a source for the log: use header:NAME or response_header:NAME, or define a dimension and use dimension:NAME", quote(fields[i].From))
		case !isToken(name):
			k.fault(path, "%s is not a valid header name: use letters, digits and -", quote(name))
		}
	}
}
