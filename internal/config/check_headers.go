package config

import (
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"weir/internal/config/faulttext"
	"weir/internal/config/routekeys"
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

// checkHeaderChanges checks the changes of a split entry, and does nothing if c is nil. managed returns the setting of the route that controls
// a header, or "". It gets the name in lower case.
func (k *checker) checkHeaderChanges(c *HeaderChanges, path string, managed func(name string) string) {
	if c == nil {
		return
	}
	k.checkTransform(&Transform{Set: c.Set, Add: c.Add, Remove: c.Remove}, path)
	refuseManaged := func(at, name string) {
		if setting := managed(strings.ToLower(name)); setting != "" {
			k.fault(at, "the gateway manages %s because of the route's `%s`: remove this header", name, setting)
		}
	}
	for i, h := range c.Set {
		refuseManaged(fmt.Sprintf("%s.set[%d].name", path, i), h.Name)
	}
	for i, h := range c.Add {
		refuseManaged(fmt.Sprintf("%s.add[%d].name", path, i), h.Name)
	}
	for i, name := range c.Remove {
		refuseManaged(fmt.Sprintf("%s.remove[%d]", path, i), name)
	}
}

func (r *Route) managedRequestHeader(name string) (setting string) {
	switch {
	case r.Rewrite.ForwardPrefix && name == "x-forwarded-prefix":
		return "rewrite.forward_prefix"
	case !r.Response.JSON.Empty() && slices.Contains(partialContentHeaders, name):
		return "response.json"
	}
	return ""
}

func (r *Route) managedResponseHeader(name string) (setting string) {
	switch {
	case r.CORS != nil && slices.Contains(corsGrants, name):
		return "cors"
	case r.Compress.Enabled && name == "content-encoding":
		return "compress"
	case !r.Response.JSON.Empty() && name == "content-encoding":
		return "response.json"
	}
	return ""
}

// partialContentHeaders ask for a response that is compressed or incomplete.
var partialContentHeaders = []string{"accept-encoding", "range", "if-range"}

// corsGrants are the CORS headers that a response must not have twice.
var corsGrants = []string{"access-control-allow-origin", "access-control-allow-credentials"}

func (k *checker) checkHeader(h HeaderValue, path string) {
	k.checkHeaderName(path+".name", h.Name, h.Value)
	k.checkText(path+".value", h.Value)
	k.checkTemplate(path+".value", headerOnlyNames.Replace(h.Value))
}

// headerOnlyNames replaces the names that only a header can use with one that is valid in every template.
var headerOnlyNames = strings.NewReplacer("${client_ip}", "${ip}", "${request_id}", "${ip}")

// clientsHost finds the variables for the request's host in weir, nginx and Caddy.
var clientsHost = regexp.MustCompile(`^(\$\{?|\{)(http_|http\.request\.)?host`)

// checkHeaderName checks the name of a field that a file wants to write or remove.
func (k *checker) checkHeaderName(path, name, value string) {
	switch low := strings.ToLower(name); {
	case name == "": // recorded as missing
	case !isToken(name):
		k.fault(path, "%s is not a valid header name: use letters, digits and !#$%%&'*+-.^_`|~", quote(name))
	case low == "host" && clientsHost.MatchString(value):
		k.fault(path, "endpoints already get the client's Host header: remove this header")
	case low == "host":
		if host, _, _ := strings.Cut(value, ":"); !isHost(host) {
			value = "api.internal"
		}
		k.fault(path, "the Host header cannot be changed here%s", inFile("; use `rewrite: {host: "+faulttext.Pastable(value)+"}`"))
	case routekeys.IsWireHeader(name):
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
				k.fault(at, "%s with credentials would let every site act as your users: list the origins%s", quote(origin), inFile(", or remove `credentials`"))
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
	for _, entry := range r.Split {
		if entry.Respond != nil {
			own = append(own, entry.Respond.Headers...)
		}
	}
	for _, refusal := range r.Refusals {
		own = append(own, refusal.Headers...)
	}
	for _, h := range own {
		if slices.Contains(corsGrants, strings.ToLower(h.Name)) {
			k.fault(path, "the route also sets %s, and browsers refuse a response that has this header twice: remove the route's copy", h.Name)
		}
	}
}

const maxLogFields = 32

// checkAccessLog checks the fields that the operator adds to the access log.
func (k *checker) checkAccessLog(l *AccessLog) {
	k.c.source.noteDirOf(l.Output)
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
