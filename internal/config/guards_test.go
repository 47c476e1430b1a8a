package config

import (
	"strings"
	"testing"
)

func TestEmptyGuards(t *testing.T) {
	const (
		refused = "refused"
		warned  = "warned"
		fine    = "fine"
	)
	// f puts a null, an empty variable and a written empty value at the @. An empty list or mapping has no variable.
	f := func(text, written, ifMissing, ifWritten string) {
		t.Helper()
		want := map[string]string{"null": ifMissing, written: ifWritten}
		if written == `""` {
			want[`"${EMPTY}"`] = ifMissing
			want[`"${UNSET:-}"`] = ifWritten
		}
		for empty, want := range want {
			file := strings.Replace(text, "@", empty, 1)
			got := fine
			if c, err := Parse("gw", []byte(oneListener+file), corpusEnv); err != nil && strings.Contains(err.Error(), "empty") {
				got = refused
			} else if err != nil {
				got = err.Error()
			} else if strings.Contains(c.AccessWarnings().Error(), "is empty, so") {
				got = warned
			}
			if got != want {
				t.Errorf("%s: got %s, want %s", file, got, want)
			}
		}
	}
	const (
		route  = "routes: [{name: a, respond: {}, "
		tokens = "jwt: {jwks_url: 'https://a.test', audience: api}\n" + route
	)
	f(route+"auth: @}]", "{require: []}", refused, refused)
	f(route+"allow: @}]", "[]", refused, refused)
	f(route+"deny: @}]", "[]", warned, warned)
	f(route+"auth: {require: [key], scopes: @}}]", "[]", refused, warned)
	f(tokens+"auth: {require: [jwt], jwt: {claims: @}}}]", "[]", refused, refused)
	f(tokens+"auth: {require: [jwt], jwt: {issuers: @}}}]", "[]", refused, refused)
	f(tokens+"auth: {require: [jwt], jwt: {claims: [{name: role, values: @}]}}}]", "[]", refused, refused)
	f(route+"match: {headers: [{name: x-secret, value: @}]}}]", `""`, refused, warned)
	f("plans: [{name: free, routes: @}]", "[]", refused, warned)
	f("admin: {tokens: @}", "[]", refused, warned)
	f("admin: {tokens: [{name: a, token: @}]}", `""`, refused, refused)
	const secret = "secret: 0123456789abcdef0123456789abcdef"
	f("jwt: {"+secret+", audience: @}", `""`, refused, warned)
	f("auth: {issuers: [{name: a, issuer: 'https://a.test', "+secret+", audience: @}]}", `""`, refused, warned)
	f("routes: [&a {name: a, respond: {}, allow: [10.0.0.0/8]}, {<<: *a, name: b, allow: @}]", "[]", refused, refused)
	f(route+"match: {hosts: @}}, {name: b, respond: {status: 403}}]", "[]", warned, warned)

	// These guard nothing.
	f(route+"match: {hosts: @}}]", "[]", warned, fine)
	f("jwt: {audience: @}", `""`, fine, fine)
	f("jwt: {jwks_url: 'https://a.test', any_audience: true, audience: @}", `""`, fine, fine)
	f(route+"auth: {require: [key], jwt: {claims: @}}}]", "[]", fine, fine)
	f(route+"auth: {require: [key], default_plan: @}}]", `""`, fine, fine)
	f("tls: {client_auth: @}", "{}", fine, fine)
	f("trusted_proxies: @", "[]", fine, fine)
	f("routes: @", "[]", fine, fine)
	f("policies: [{name: a, limit: 1, routes: @}]", "[]", fine, fine)
}

func TestGuardTags(t *testing.T) {
	for _, p := range schemaPaths() {
		f := p.field
		if f.empty != "" && (f.opens == "" || f.empty != warnAlways && f.empty != warnIfWritten) {
			t.Errorf("%s has the tags opens:%q empty:%q", p, f.opens, f.empty)
		}
	}
}

func TestEmptyVariableInsideACondition(t *testing.T) {
	f := func(route, wantError, wantWarning string) {
		t.Helper()
		file := oneListener + "routes: [{name: a, " + route + "}, {name: b, respond: {}, auth: {require: [key]}}]"
		c, err := Parse("gw", []byte(file), corpusEnv)
		if err != nil {
			if wantError == "" || !strings.Contains(err.Error(), wantError) {
				t.Errorf("%s: got the error %v, want %q", route, err, wantError)
			}
			return
		}
		got := c.AccessWarnings()
		if wantError != "" || (len(got) == 0) != (wantWarning == "") || !strings.Contains(got.Error(), wantWarning) {
			t.Errorf("%s: got the warnings %q, want the error %q or the warning %q", route, got, wantError, wantWarning)
		}
		if advised := strings.ReplaceAll(file, "${EMPTY}", "${EMPTY:-}"); len(mustParse(t, strings.TrimPrefix(advised, oneListener)).AccessWarnings()) > 0 {
			t.Errorf("%s: the advice does not end the warning", route)
		}
	}
	const (
		empty = ": the variable EMPTY is empty"
		open  = "respond: {}, match: "
	)
	f(open+`{when: 'request.headers["x-s"] == "${EMPTY}"'}`, "", "match.when"+empty)
	f(open+`{path: "/hook/${EMPTY}"}`, "", "match.path"+empty)
	f(open+`{path: "~^/${UNSET:-a}/${EMPTY}"}`, "", "match.path"+empty)
	f(open+`{headers: [{name: x-s, regex: "^${EMPTY}"}]}`, "regex"+empty, "")
	f(open+`{query: [{name: s, value: "key-${EMPTY}"}]}`, "value"+empty, "")
	f(`respond: {status: 403}, match: {when: 'request.headers[?"x-s"].orValue("") != "${EMPTY}"'}`, "", "match.when"+empty)

	f(open+`{headers: [{name: x-s, regex: "^${EMPTY:-}"}]}`, "", "")
	f(open+`{headers: [{name: x-s, value: "$${EMPTY}"}]}`, "", "")
	f(`respond: {body: "a${EMPTY}"}, match: {path: /a}`, "", "")
}
