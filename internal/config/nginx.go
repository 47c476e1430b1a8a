package config

import (
	"strings"

	"weir/internal/config/faulttext"
	"weir/internal/match/route"
)

// This file says what weir has in place of nginx's variables and locations.

// nginxVariables maps nginx's variables to what weir has in their place.
var nginxVariables = map[string]string{
	"$host":           "write ${host}",
	"$http_host":      "write ${host}",
	"$server_name":    "write ${host}",
	"$request_uri":    "write ${uri}",
	"$uri":            "write ${path}",
	"$args":           "write ${query}",
	"$query_string":   "write ${query}",
	"$is_args":        "write a plain ?",
	"$request_method": "write ${method}",
	"$remote_addr":    "write ${client_ip} in a header",
	"$scheme":         "write https or http; weir sends X-Forwarded-Proto by itself",
	"$server_port":    "write the port's number",
	"$request_id":     "write ${request_id} in a header",

	"$proxy_add_x_forwarded_for": "remove it, because weir sends X-Forwarded-For by itself",
}

// AdviceForVariable returns "" if a name such as $x is probably plain text. Outside URLs, $1 counts only beside a group.
func (r *Route) AdviceForVariable(name string, isURL bool) string {
	family, field, _ := strings.Cut(name, "_")
	switch isNumber := isDigits(name[1:]); {
	case isNumber && r.Rewrite.Regex != "":
		return "only rewrite.to has the groups of rewrite.regex, so put the group in match.path too, and write ${path.1}"
	case route.Param(r.Match.Path, name[1:]) != nil:
		return "write ${path." + name[1:] + "}"
	case isNumber && isURL:
		return "match a pattern such as ~^/old/(.*), and write ${path.1}"
	case nginxVariables[name] != "", field == "":
		return nginxVariables[name]
	case family == "$http":
		return "use a dimension with `from: \"header:" + strings.ReplaceAll(field, "_", "-") + "\"`"
	case family == "$arg":
		return "use a dimension with `from: \"query:" + field + "\"`"
	case family == "$cookie":
		return "use a dimension with `from: \"cookie:" + field + "\"`"
	case family == "$upstream", family == "$ssl":
		return "remove it, because weir has no such variable"
	}
	return ""
}

// locationForms gives weir's syntax for each modifier of an nginx location.
var locationForms = []struct{ modifier, prefix, suffix string }{
	{modifier: "~*", prefix: "~(?i)"},
	{modifier: "^~", suffix: "/*"},
	{modifier: "="},
	{modifier: "^", prefix: "~^"},
}

// adviceForLocation returns what to write for an invalid path in nginx's syntax, or "".
func adviceForLocation(path string) string {
	for _, form := range locationForms {
		rest, found := strings.CutPrefix(path, form.modifier)
		meant := strings.Replace(form.prefix+strings.TrimSpace(rest)+form.suffix, "//*", "/*", 1)
		if found && route.ParsePath(meant) == nil {
			return quote(path) + " is not a valid path: use " + faulttext.Pastable(meant)
		}
	}
	if strings.HasPrefix(path, "/") && strings.Contains(path, "?") {
		return quote(path) + " can never match, because a path has no query: move the parameters to match.query"
	}
	return ""
}

// IsNginxVariable reports whether a name such as $host is one of nginx's fixed variables.
func IsNginxVariable(name string) bool { return nginxVariables[name] != "" }
