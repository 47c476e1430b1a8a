package config

import (
	"strings"
	"testing"
	"time"
)

func TestWarningsOfACME(t *testing.T) {
	const base = `listeners: [{name: web, address: ':8443', tls: true}]
routes: [{name: all, respond: {body: ok}}]
tls: {acme: {enabled: true, domains: [a.example], directory: "https://127.0.0.1:1/dir"}}
`
	const etcd = "control: {etcd: ['http://127.0.0.1:1']"
	for text, want := range map[string]string{
		"":                         "",
		"cluster: {enabled: true}": "the cluster has no control store",
		etcd + "}":                 "set control.seal_keys",
		etcd + ", seal_keys: [MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY=]}": "",
	} {
		if got := warned(t, base+text, time.Now()); !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}

func TestEABKeyInEachEncoding(t *testing.T) {
	for text, want := range map[Secret]string{"-_8": "\xfb\xff", "-_8=": "\xfb\xff", "+/8=": "\xfb\xff", "not base64": ""} {
		if got := (&ACMEEAB{HMACKey: text}).Key(); string(got) != want {
			t.Errorf("%s is %q, want %q", string(text), got, want)
		}
	}
}
