package lint

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"weir/internal/config"
	"weir/internal/config/faulttext"
	"weir/internal/config/sample"
)

// This file finds settings that mean something else in nginx.

var nginxVariable = regexp.MustCompile(`\$([1-9]|[a-z_]+)`)

func (c linter) warnOfNginxHabits(warn warnFunc) {
	for i := range c.Listeners {
		warnOfDenyingAll(c.Listeners[i].Allow, c.Listeners[i].Deny, fmt.Sprintf("listeners[%d].deny", i), warn)
	}
	for i := range c.Routes {
		r := &c.Routes[i]
		warnAt := func(key, format string, args ...any) { warn(fmt.Sprintf("routes[%d].%s", i, key), format, args...) }
		warnOfUnmatchablePatterns(r, warnAt)
		warnOfQueryInPath(r, warnAt)
		warnOfDenyingAll(r.Allow, r.Deny, "deny", warnAt)
		if slices.Contains(r.Match.Hosts, "_") {
			warnAt("match.hosts", "_ is not a catch-all: remove `hosts` to match every host")
		}
		warnOfVariablesInFixedTexts(r, warnAt)
		for key, text := range templates(r) {
			for _, name := range nginxVariable.FindAllString(text, -1) {
				if advice := r.AdviceForVariable(name, key == "redirect.to"); advice != "" {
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

func warnOfDenyingAll(allow, deny *[]string, path string, warn warnFunc) {
	if allow != nil && deny != nil && slices.Contains(*deny, "0.0.0.0/0") {
		warn(path, "`deny` takes precedence, so it also rejects the allowed addresses: remove it, because `allow` rejects all others")
	}
}

// templates returns the route's values that can have ${names}, by their keys.
func templates(r *config.Route) map[string]string {
	all := map[string]string{}
	addHeaders := func(key string, set, add []config.HeaderValue) {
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
		for side, changes := range map[string]*config.HeaderChanges{"request": entry.Request, "response": entry.Response} {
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
func warnOfVariablesInFixedTexts(r *config.Route, warn warnFunc) {
	check := func(key, text string, isURL bool, advice string) {
		for _, name := range nginxVariable.FindAllString(text, -1) {
			if r.AdviceForVariable(name, isURL) != "" {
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
	if r.Respond.File == "" && slices.ContainsFunc(nginxVariable.FindAllString(r.Respond.Body, -1), config.IsNginxVariable) {
		check("respond.body", r.Respond.Body, false, useHeader)
	}
}

func warnOfQueryInPath(r *config.Route, warn warnFunc) {
	for key, text := range map[string]string{"rewrite.to": r.Rewrite.To, "rewrite.prefix": r.Rewrite.Prefix} {
		if strings.Contains(text, "?") {
			warn(key, "the ? is sent as a part of the path; move the parameters to `query: {set: [{name: id, value: …}]}`, "+
				"or write %%3F if that is intended")
		}
	}
}

func warnOfUnmatchablePatterns(r *config.Route, warn warnFunc) {
	const rule = "a path starts with a slash, has no query, and has spaces and non-ASCII characters percent-encoded"
	if w := &r.Rewrite; w.Regex != "" && w.StripPrefix == "" && !sample.MatchesSomePath(w.Regex) {
		warn("rewrite.regex", "no path can match this pattern: %s", rule)
	}
	expression, isRegex := strings.CutPrefix(r.Match.Path, "~")
	isReported := r.IsGuarded() && config.ForeignPath.MatchString(r.Match.Path)
	if !isRegex || isReported || sample.MatchesSomePath(expression) {
		return
	}
	advice := rule
	if trimmed := strings.TrimSpace(expression); trimmed != "" && sample.MatchesSomePath(trimmed) {
		advice = "remove the space, as in `path: " + faulttext.Pastable("~"+trimmed) + "`"
	}
	warn("match.path", "no path can match this pattern: %s", advice)
}
