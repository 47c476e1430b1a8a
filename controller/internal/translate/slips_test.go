package translate

import (
	"strings"
	"testing"
)

func TestWarningsForHabitsFromNginx(t *testing.T) {
	const redirect = "HTTPRoute: filters: [{type: RequestRedirect, requestRedirect: {path: {replaceFullPath: /new/$1}}}]"
	serve(t, redirect).says(kindHTTPRoute, "$1 is sent literally")
	serve(t, "HTTPRoute: "+setHeader("X-Real-IP", "$remote_addr")).says(kindHTTPRoute, "$remote_addr is sent literally")
	serve(t, "HTTPRoute: "+setHeader("X-Price", "$1")).says(kindHTTPRoute, "")
	serve(t, "HTTPRoute:", "Service: hash_on: ip").says("p0", "hash_on has no effect")
	serve(t, "HTTPRoute:", "Service: hash_on: ip, balance: maglev").says("p0", "")

	const twoPorts = "HTTPRoute: " + toApp + "}, {backendRefs: [{name: app, port: 81}]"
	serve(t, twoPorts, "Service: affinity_cookie: {name: s}").says(kindHTTPRoute, "sessions won't stick")
	serve(t, twoPorts, "Service: affinity_cookie: {}").says(kindHTTPRoute, "")
}

func TestWarningForTwoPasswordFiles(t *testing.T) {
	gateway := strings.Replace(sharedGateway, "slow: {",
		"a: {auth: {require: [basic], basic: {file: /a}}}, b: {auth: {require: [basic], basic: {file: /b}}}, slow: {", 1)
	for second, want := range map[string]bool{"use: [a]": false, "use: [b]": true} {
		view := newCluster(t, gateway, badRoute("app", ""), badPolicy("p", "HTTPRoute", "use: [a]"), badPolicy("q", "HTTPRoute", second)).viewOf("bad")
		if strings.Contains(view, "two Policies require a password") != want {
			t.Errorf("with %s:\n%s", second, view)
		}
	}
}
