package translate

import (
	"regexp"
	"strings"
)

// weir's errors are written for its configuration file. These functions keep a status from advising a key that its object lacks.

// advice matches the end of a message, from the clause that advises a key or a section of the file.
var advice = regexp.MustCompile("(, or|;|:| Otherwise,) (add|define|remove|set|use|list|move|lower|increase) [^:;]*(`|section).*$")

func withoutAdvice(message string) string { return advice.ReplaceAllString(message, "") }

// ruleFields has the field of a rule that each key of a route comes from.
var ruleFields = map[string]string{
	"match":           "hostnames or matches",
	"split":           "backendRefs",
	"request":         "RequestHeaderModifier",
	"response":        "ResponseHeaderModifier",
	"rewrite":         "URLRewrite or Host header",
	"redirect":        "RequestRedirect",
	"mirrors":         "RequestMirror",
	"cors":            "CORS",
	"timeout":         "timeouts.request",
	"attempt_timeout": "timeouts.backendRequest",
	"retry":           "retry",
}

var leadingPath = regexp.MustCompile(`^(\w+)[\w.\[\]]*`)

// forRoute words an error for an HTTPRoute or a GRPCRoute.
func forRoute(message string) string {
	if found := leadingPath.FindStringSubmatch(message); found != nil && ruleFields[found[1]] != "" {
		message = ruleFields[found[1]] + strings.TrimPrefix(message, found[0])
	}
	return withoutAdvice(message)
}

// ownersKey matches a key or a section that only the Gateway's parameters can have.
var ownersKey = regexp.MustCompile("`(auth|api|cluster|redis|jwt|tls|billing|usage|backpressure|aging|routes)\\b| section|configuration file")

// forPolicy words an error in a Policy's own keys.
func forPolicy(message string) string {
	fault := withoutAdvice(message)
	switch {
	case !ownersKey.MatchString(advice.FindString(message)):
		return message
	case strings.HasSuffix(fault, "?"): // It suggests the name that was probably meant.
		return fault
	case strings.Contains(message, "unknown dimension"):
		return fault + ": use ip, host, path, method or route, or ask the Gateway's owner to define it"
	}
	return fault + ": change the Policy, or ask the Gateway's owner to change its parameters"
}

var lineNumber = regexp.MustCompile(` on line \d+`)

// forSettings words an error in the route_settings that a Policy uses.
func forSettings(message string) string {
	message = lineNumber.ReplaceAllString(message, "")
	message = withoutAdvice(message)
	message, _, _ = strings.Cut(message, ": remove one")
	return message + ": the setting comes from route_settings in the Gateway's parameters"
}
