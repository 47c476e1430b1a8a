package translate

import (
	"cmp"
	"strings"

	"weir/internal/config"
	"weir/internal/config/faultkind"
)

// weir's errors are written for its configuration file. These functions keep a status from advising a key that its object lacks.

// keyOfItem returns an error's path without its place in the generated file, as in match.path for routes[2].match.path.
func keyOfItem(fault config.Fault) string {
	return strings.TrimPrefix(strings.TrimPrefix(fault.Path, itemPath.FindString(fault.Path)), ".")
}

func withKey(key, text string) string {
	if key == "" {
		return text
	}
	return key + ": " + text
}

// textOf returns an error's message without its path.
func textOf(fault config.Fault) string { return strings.TrimPrefix(fault.Message, fault.Path+": ") }

// problemOf is textOf without line numbers and advice about the file.
func problemOf(fault config.Fault) string { return cmp.Or(fault.Problem, textOf(fault)) }

// withoutItem returns an error's message without its place in the generated file.
func withoutItem(fault config.Fault) string { return withKey(keyOfItem(fault), textOf(fault)) }

// withoutAdvice words an error for a reader who can change none of weir's keys.
func withoutAdvice(fault config.Fault) string { return withKey(keyOfItem(fault), problemOf(fault)) }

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

// forRoute words an error for an HTTPRoute or a GRPCRoute.
func forRoute(fault config.Fault) string {
	key := keyOfItem(fault)
	top, _, _ := strings.Cut(topKey(key), "[")
	return withKey(cmp.Or(ruleFields[top], key), problemOf(fault))
}

// forPolicy words an error in a Policy's own keys.
func forPolicy(fault config.Fault) string {
	switch fault.Kind {
	case "", faultkind.Misspelled:
		return withoutAdvice(fault)
	case faultkind.UnknownDimension:
		return withoutAdvice(fault) + ": use ip, host, path, method or route, or ask the Gateway's owner to define it"
	}
	return withoutAdvice(fault) + ": change the Policy, or ask the Gateway's owner to change its parameters"
}

// forSettings words an error in the route_settings that a Policy uses.
func forSettings(fault config.Fault, culprits []*policy) string {
	if fault.Kind == faultkind.Conflict {
		return withoutAdvice(fault) + ": use only one of " + strings.Join(culprits[0].Spec.Use, ", ")
	}
	return withoutAdvice(fault) + ": the setting comes from route_settings in the Gateway's parameters"
}
