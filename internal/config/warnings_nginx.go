package config

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"weir/internal/config/faulttext"
	"weir/internal/config/sample"
	"weir/internal/match/route"
)

// This file finds settings that mean something else in nginx.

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

var nginxVariable = regexp.MustCompile(`\$([1-9]|[a-z_]+)`)

func (c *Config) warnOfNginxHabits(warn warnFunc) {
	for i := range c.Listeners {
		warnOfDenyingAll(c.Listeners[i].Allow, c.Listeners[i].Deny, fmt.Sprintf("listeners[%d].deny", i), warn)
	}
	for i := range c.Routes {
		r := &c.Routes[i]
		warnAt := func(key, format string, args ...any) { warn(fmt.Sprintf("routes[%d].%s", i, key), format, args...) }
		r.warnOfUnmatchablePatterns(warnAt)
		r.warnOfQueryInPath(warnAt)
		warnOfDenyingAll(r.Allow, r.Deny, "deny", warnAt)
		if slices.Contains(r.Match.Hosts, "_") {
			warnAt("match.hosts", "_ is not a catch-all: remove `hosts` to match every host")
		}
		r.warnOfVariablesInFixedTexts(warnAt)
		for key, text := range r.templates() {
			for _, name := range nginxVariable.FindAllString(text, -1) {
				if advice := r.adviceForVariable(name, key == "redirect.to"); advice != "" {
					warnAt(key, "%s is sent literally: %s", name, advice)
				}
			}
			if strings.Contains(key, "request.") && strings.Contains(strings.ReplaceAll(text, "$${", ""), "${ip}") {
				warnAt(key, "${ip} is only the /64 network of an IPv6 client: write ${client_ip} for the whole address, "+
					"or define a dimension with `from: \"client_ip:32,64\"` if you want the network")
			}
		}
	}
}

// adviceForVariable returns "" if a name such as $x is probably plain text. Outside URLs, $1 counts only beside a group.
func (r *Route) adviceForVariable(name string, isURL bool) string {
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

func warnOfDenyingAll(allow, deny *[]string, path string, warn warnFunc) {
	if allow != nil && deny != nil && slices.Contains(*deny, "0.0.0.0/0") {
		warn(path, "`deny` takes precedence, so it also rejects the allowed addresses: remove it, because `allow` rejects all others")
	}
}

// templates returns the route's values that can have ${names}, by their keys.
func (r *Route) templates() map[string]string {
	all := map[string]string{}
	addHeaders := func(key string, set, add []HeaderValue) {
		for i, h := range set {
			all[fmt.Sprintf("%s.set[%d].value", key, i)] = h.Value
		}
		for i, h := range add {
			all[fmt.Sprintf("%s.add[%d].value", key, i)] = h.Value
		}
	}
	addHeaders("request", r.Request.Set, r.Request.Add)
	addHeaders("response", r.Response.Set, r.Response.Add)
	for i, entry := range r.Split {
		for side, changes := range map[string]*HeaderChanges{"request": entry.Request, "response": entry.Response} {
			if changes != nil {
				addHeaders(fmt.Sprintf("split[%d].%s", i, side), changes.Set, changes.Add)
			}
		}
	}
	for i, p := range r.Rewrite.Query.Set {
		all[fmt.Sprintf("rewrite.query.set[%d].value", i)] = p.Value
	}
	for i, p := range r.Rewrite.Query.Add {
		all[fmt.Sprintf("rewrite.query.add[%d].value", i)] = p.Value
	}
	if r.Redirect != nil {
		all["redirect.to"] = r.Redirect.To
	}
	return all
}

// warnOfVariablesInFixedTexts covers the values that are no templates.
func (r *Route) warnOfVariablesInFixedTexts(warn warnFunc) {
	check := func(key, text string, isURL bool, advice string) {
		for _, name := range nginxVariable.FindAllString(text, -1) {
			if r.adviceForVariable(name, isURL) != "" {
				warn(key, "%s is sent literally: %s", name, advice)
			}
		}
	}
	check("rewrite.prefix", r.Rewrite.Prefix, true, `a prefix has no variables; to rearrange a path, use a regex, as in rewrite: {regex: "^/old/(.*)", to: "/new/$1"}`)
	if r.Redirect != nil {
		check("redirect", r.Redirect.Prefix+r.Redirect.Path, true, "write the whole target, as in `to: \"https://${host}/new${uri}\"`")
	}
	if r.Respond == nil {
		return
	}
	const useHeader = "a fixed response has no variables, so use `redirect`, or a header in the route's `response` section"
	for i, h := range r.Respond.Headers {
		check(fmt.Sprintf("respond.headers[%d].value", i), h.Value, false, useHeader)
	}
	isKnown := func(name string) bool { return nginxVariables[name] != "" }
	if r.Respond.File == "" && slices.ContainsFunc(nginxVariable.FindAllString(r.Respond.Body, -1), isKnown) {
		check("respond.body", r.Respond.Body, false, useHeader)
	}
}

func (r *Route) warnOfQueryInPath(warn warnFunc) {
	for key, text := range map[string]string{"rewrite.to": r.Rewrite.To, "rewrite.prefix": r.Rewrite.Prefix} {
		if strings.Contains(text, "?") {
			warn(key, "the ? is sent as a part of the path; move the parameters to `query: {set: [{name: id, value: …}]}`, "+
				"or write %%3F if that is intended")
		}
	}
}

func (r *Route) warnOfUnmatchablePatterns(warn warnFunc) {
	const rule = "a path starts with a slash, has no query, and has spaces and non-ASCII characters percent-encoded"
	if w := &r.Rewrite; w.Regex != "" && w.StripPrefix == "" && !sample.MatchesSomePath(w.Regex) {
		warn("rewrite.regex", "no path can match this pattern: %s", rule)
	}
	expression, isRegex := strings.CutPrefix(r.Match.Path, "~")
	isReported := r.IsGuarded() && foreignPath.MatchString(r.Match.Path)
	if !isRegex || isReported || sample.MatchesSomePath(expression) {
		return
	}
	advice := rule
	if trimmed := strings.TrimSpace(expression); trimmed != "" && sample.MatchesSomePath(trimmed) {
		advice = "remove the space, as in `path: " + faulttext.Pastable("~"+trimmed) + "`"
	}
	warn("match.path", "no path can match this pattern: %s", advice)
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
