package credential

import "testing"

func TestNamed(t *testing.T) {
	for want, names := range map[bool][]string{
		true: {"Authorization", "x-api-key", "apikey", "JSESSIONID", "access_token", "X-Amz-Signature", "passwd", "ACME_KEY",
			"proxy-authorisation", "author_token", "Cookie", "sig"},
		false: {"", "tenant", "x-max-tokens", "author", "authors", "author_id", "keywords", "passenger", "user_id", "code", "otp"},
	} {
		for _, name := range names {
			if Named(name) != want {
				t.Errorf("%q: want %t", name, want)
			}
		}
	}
}

func TestShorten(t *testing.T) {
	for key, want := range map[string]string{
		"#0123456789abcdef01234567":      "#0123456789ab",
		"acme:#0123456789abcdef01234567": "acme:#0123456789ab",
		"#0123456789ab:x":                "#0123456789ab:x",
		"#0123456789abxdef01234567":      "#0123456789abxdef01234567",
		"#general":                       "#general",
	} {
		if got := Shorten(key); got != want {
			t.Errorf("%s: %s", key, got)
		}
	}
}
