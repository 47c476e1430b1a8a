package config

import "testing"

func TestEABKeyInEachEncoding(t *testing.T) {
	for text, want := range map[Secret]string{"-_8": "\xfb\xff", "-_8=": "\xfb\xff", "+/8=": "\xfb\xff", "not base64": ""} {
		if got := (&ACMEEAB{HMACKey: text}).Key(); string(got) != want {
			t.Errorf("%s is %q, want %q", string(text), got, want)
		}
	}
}
