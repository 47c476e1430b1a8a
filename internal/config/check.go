package config

import (
	"fmt"
	"regexp"
	"strings"

	"go.yaml.in/yaml/v4"
	"golang.org/x/net/http/httpguts"

	"weir/internal/config/addrlist"
	"weir/internal/config/yamltree"
)

// checker looks at a decoded Config for what needs more than one value to see.
type checker struct {
	c      *Config
	root   *yaml.Node
	faults *faultList
	over   bool // root is a section that is laid over one that is right: what it does not give need not be checked

	auto map[string]bool // paths of the keys that are written as auto

	hints     hints
	pools     nameSet
	routePath string // This is the pattern of the route that is being checked.
	known     *known // filled by checkDimensions and before; nil: the names are not known

	addressFiles addrlist.Files
}

// fault records a fault of the value at path, or of its nearest ancestor in the file.
func (k *checker) fault(path, format string, args ...any) {
	if k.faults.paths[path] {
		return
	}
	n, _ := yamltree.Locate(k.root, path)
	k.faults.add(yamltree.PlaceOf(n), path, format, args...)
}

// report records problem, unless it is empty.
func (k *checker) report(path, problem string) {
	if problem != "" {
		k.fault(path, "%s", problem)
	}
}

// given says whether the file gives a value for path, right or wrong. The word auto is not a value.
func (k *checker) given(path string) bool {
	_, given := yamltree.Locate(k.root, path)
	return (given && !k.auto[path]) || k.faults.paths[path]
}

// faultyBelow says whether a value inside the one at path has a fault.
func (k *checker) faultyBelow(path string) bool {
	if k.faults.full() {
		return true // nothing more is recorded, and the scan would be long
	}
	for p := range k.faults.paths {
		if strings.HasPrefix(p, path) {
			return true
		}
	}
	return false
}

// line returns the line on which the value at path stands, for a message.
func (k *checker) line(path string) string {
	n, _ := yamltree.Locate(k.root, path)
	return k.faults.line(yamltree.PlaceOf(n).Line)
}

var nameForm = regexp.MustCompile(`^([A-Za-z0-9_.-]{3,128}|[A-Za-z0-9_-][A-Za-z0-9_.-]?|\.[A-Za-z0-9_-])$`) // but not . and .., which URLs swallow

// checkNames checks the names of a list: their form, and that no two are the same.
func (k *checker) checkNames(list string, n int, name func(int) string) {
	first := make(map[string]int, n)
	for i := range n {
		path, s := fmt.Sprintf("%s[%d].name", list, i), name(i)
		if s == "" {
			continue // recorded as missing
		}
		if !nameForm.MatchString(s) {
			k.fault(path, "%s is not a valid name: use up to 128 letters, digits, underscores, dots or hyphens", quote(s))
		}
		if j, twice := first[s]; twice {
			k.fault(path, "the name %s is already used by %s[%d] on line %s: choose another name", quote(s), list, j, k.line(fmt.Sprintf("%s[%d].name", list, j)))
			continue
		}
		first[s] = i
	}
}

// checkReference checks that something defines a name. what is pool, route, or dimension.
func (k *checker) checkReference(path, what, name string, known *nameSet) {
	if !known.has(name) {
		k.fault(path, "%s", k.hints.undefined(what, name, known.list))
	}
}

// findFiles applies findFile to every key that names an input file. Outputs (data_dir, the access log) are not searched for:
// they need not exist yet, so their absence says nothing.
func (k *checker) findFiles() {
	c := k.c
	var find fileFinder = func(file *string, key string, args ...any) {
		var problem string
		if *file, problem = c.source.findFile(*file); problem != "" {
			k.fault(fmt.Sprintf(key, args...), "%s", problem)
		}
	}
	find(&c.Admin.Cert, "admin.cert")
	find(&c.Admin.Key, "admin.key")
	find(&c.TLS.ACME.CAFile, "tls.acme.ca_file")
	find(&c.TLS.ClientAuth.CA, "tls.client_auth.ca")
	find(&c.Telemetry.Tracing.CA, "telemetry.tracing.ca")
	find(&c.Telemetry.Tracing.Cert, "telemetry.tracing.cert")
	find(&c.Telemetry.Tracing.Key, "telemetry.tracing.key")
	find(&c.JWT.JWKSFile, "jwt.jwks_file")
	find(&c.JWT.TokenFile, "jwt.token_file")
	find.tlsFiles("telemetry.influx.", &c.Telemetry.Influx.CA, &c.Telemetry.Influx.Cert, &c.Telemetry.Influx.Key)
	find(&c.Control.CA, "control.ca")
	find(&c.Control.Cert, "control.cert")
	find(&c.Control.Key, "control.key")
	find(&c.Redis.CA, "redis.ca")
	find(&c.Redis.Cert, "redis.cert")
	find(&c.Redis.Key, "redis.key")
	find(&c.JWT.CA, "jwt.ca")
	find(&c.JWT.Cert, "jwt.cert")
	find(&c.JWT.Key, "jwt.key")
	find(&c.TLS.ACME.CA, "tls.acme.ca")
	find(&c.TLS.ACME.Cert, "tls.acme.cert")
	find(&c.TLS.ACME.Key, "tls.acme.key")
	for i := range c.TLS.Certificates {
		find(&c.TLS.Certificates[i].Cert, "tls.certificates[%d].cert", i)
		find(&c.TLS.Certificates[i].Key, "tls.certificates[%d].key", i)
	}
	for i := range c.Listeners {
		c.Listeners[i].findFiles(find, i)
	}
	c.Events.findFiles(find)
	c.findAuthFiles(find)
	for i := range c.Alerts.Receivers {
		r := &c.Alerts.Receivers[i]
		find.tlsFiles(fmt.Sprintf("alerts.receivers[%d].", i), &r.CA, &r.Cert, &r.Key)
	}
	for i := range c.Pools {
		find(&c.Pools[i].TLS.CA, "pools[%d].tls.ca", i)
		find(&c.Pools[i].TLS.Cert, "pools[%d].tls.cert", i)
		find(&c.Pools[i].TLS.Key, "pools[%d].tls.key", i)
		if demo := c.Pools[i].Demo; demo != nil {
			find(&demo.File, "pools[%d].demo.file", i)
		}
	}
	for i := range c.ErrorPages {
		find(&c.ErrorPages[i].File, "error_pages[%d].file", i)
	}
	for i := range c.Routes {
		r := &c.Routes[i]
		for j := range r.ErrorPages {
			find(&r.ErrorPages[j].File, "routes[%d].error_pages[%d].file", i, j)
		}
		if r.Respond != nil {
			find(&r.Respond.File, "routes[%d].respond.file", i)
		}
		for j, entry := range r.Split {
			if entry.Respond != nil {
				find(&entry.Respond.File, "routes[%d].split[%d].respond.file", i, j)
			}
		}
		for j := range r.Refusals {
			find(&r.Refusals[j].File, "routes[%d].refusals[%d].file", i, j)
		}
		if r.Fallback.Respond != nil {
			find(&r.Fallback.Respond.File, "routes[%d].fallback.respond.file", i)
		}
	}
}

// checkText checks a value that goes into a header field.
func (k *checker) checkText(path, text string) {
	for i := range len(text) {
		if c := text[i]; (c < ' ' && c != '\t') || c == 0x7f {
			k.fault(path, "%s contains the control character 0x%02x: a header value must be a single line of plain text", quote(text), c)
			return
		}
	}
}

// isToken reports whether a string is a token of RFC 9110, as header names and methods are.
var isToken = httpguts.ValidHeaderFieldName

// checkURLPath checks a path that goes into a request line.
func (k *checker) checkURLPath(path, text string) {
	if text[0] != '/' {
		k.fault(path, "%s is not a valid path: use %s", quote(text), quote("/"+text))
		return
	}
	for i := range len(text) {
		if text[i] <= ' ' || text[i] >= 0x7f || text[i] == '#' {
			k.fault(path, "%s contains a character that is not allowed in a path: percent-encode it, as in %%20", quote(text))
			return
		}
	}
}
