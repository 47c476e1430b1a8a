package config

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

const hostCertificates = "certificates: [{cert: testdata/pki/a.pem, key: testdata/pki/a.key}]"

func TestVirtualHostsReadASharedFileOnce(t *testing.T) {
	text := "listeners:\n- name: web\n  address: ':8443'\n  tls: true\n  virtual_hosts:\n"
	for i := range 300 {
		text += fmt.Sprintf("  - {host: h%d.test, %s}\n", i, hostCertificates)
	}
	c, err := Parse("gw.yaml", []byte(text), noEnv)
	if err != nil {
		t.Fatal(err)
	}
	expired := strings.Count(c.Warnings(time.Now().AddDate(200, 0, 0)).Error(), "expired on")
	if files := len(c.TLSFiles()); files != 1 || expired != 1 {
		t.Errorf("there are %d files and %d warnings of expiry, want one of each", files, expired)
	}
}

func TestChecksUseTheListenersClientAuth(t *testing.T) {
	const (
		require    = "{mode: require, ca: testdata/pki/a.pem}"
		none       = "{mode: none}"
		unguarded  = "any client that can connect"
		noIdentity = "set `client_auth: {mode: request, ca: …}` on a listener"
	)
	const rls = `decide: rls}]
policies: [{name: p, limit: 1}]
rls: [{domain: d, rules: [{match: [a], policy: p}]}]`
	const limit = `}]
dimensions: [{name: cn, from: "cert:cn"}]
routes: [{name: all, respond: {body: ok}}]
policies: [{name: p, limit: 1, dimensions: [cn]}]`
	f := func(topLevel, own, rest, warning string, want bool) {
		t.Helper()
		text := "tls: {" + hostCertificates + ", client_auth: " + topLevel + "}\n" +
			"listeners: [{name: web, address: ':8443', tls: true, client_auth: " + own + ", " + rest
		got := faultsIn(text).Error()
		if got == "" {
			got = warned(t, text, time.Now())
		}
		if strings.Contains(got, warning) != want {
			t.Errorf("%s\nhas the messages %s", text, got)
		}
	}
	f(none, require, rls, unguarded, false)
	f(require, none, rls, unguarded, true)
	f(none, require, limit, noIdentity, false)
	f(require, "{mode: unverified}", limit, noIdentity, true)
}

func TestTLSListsHaveSizeLimits(t *testing.T) {
	const (
		listener = "listeners: [{name: web, address: ':8443', tls: true, virtual_hosts: [ITEMS]}]"
		pool     = "pools: [{name: p, endpoints: [{address: 'a.test:443'}], tls: {enabled: true, subject_alt_names: [ITEMS]}}]"
	)
	f := func(text, item string, limit int) {
		t.Helper()
		for _, n := range []int{limit, limit + 1} {
			items := make([]string, n)
			for i := range items {
				items[i] = strings.ReplaceAll(item, "#", fmt.Sprint(i))
			}
			_, err := Parse("gw.yaml", []byte(strings.Replace(text, "ITEMS", strings.Join(items, ",\n "), 1)), noEnv)
			if isRefused := strings.Contains(fmt.Sprint(err), fmt.Sprint("at most ", limit)); isRefused != (n > limit) {
				t.Errorf("%d times %s: got %.300v", n, item, err)
			}
		}
	}
	f(listener, "{host: h#.test, "+hostCertificates+"}", maxVirtualHosts)
	f(strings.Replace(listener, "ITEMS", "{host: a.test, certificates: [ITEMS]}", 1),
		"{cert: testdata/pki/a.pem, key: testdata/pki/a.key}", maxHostCertificates)
	f(pool, "h#.test", maxSubjectAltNames)
}
