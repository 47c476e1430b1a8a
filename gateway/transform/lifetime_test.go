package transform

import (
	"testing"
	"time"
)

func TestErrorsGetShortLifetimes(t *testing.T) {
	for sent, want := range map[string]string{
		"public, max-age=31536000, immutable":           "public, max-age=10",
		"Immutable,S-MaxAge=600, private":               "S-MaxAge=10, private",
		"max-age=5, stale-if-error=86400":               "max-age=5, stale-if-error=10",
		`no-cache="Set-Cookie, X-A", max-age="60"`:      `no-cache="Set-Cookie, X-A", max-age=10`,
		"max-age=99999999999999999999, must-revalidate": "max-age=10, must-revalidate",
		"no-store":  "no-store",
		"immutable": "",
	} {
		if got := capDirectives(sent); got != want {
			t.Errorf("%s becomes %q, want %q", sent, got, want)
		}
	}
	now := time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)
	for sent, want := range map[string]string{"Thu, 31 Dec 2037 23:55:55 GMT": "Fri, 01 Jan 2027 00:00:10 GMT", "0": "0"} {
		if got := capExpires(sent, now); got != want {
			t.Errorf("Expires: %s becomes %s, want %s", sent, got, want)
		}
	}
}
