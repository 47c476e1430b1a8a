package caching

import (
	"strings"
	"testing"
)

func TestSpellingsOfAURL(t *testing.T) {
	for shown, want := range map[string]string{
		"http://shop.test/news/grün":        "http://shop.test/news/gr%C3%BCn",
		"https://bücher.test:8443/a b/../c": "https://xn--bcher-kva.test:8443/c",
		"http://[::1]:80/?q=ü":              "http://[::1]:80/?q=ü http://[::1]:80/?q=%C3%BC",
		"/news":                             "/news",
	} {
		if got := strings.Join(spellings(shown), " "); got != want {
			t.Errorf("%s is sent as %s, want %s", shown, got, want)
		}
	}
}
