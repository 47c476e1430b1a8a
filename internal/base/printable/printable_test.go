package printable

import (
	"encoding/json"
	"strings"
	"testing"
)

func TestText(t *testing.T) {
	for text, want := range map[string]string{
		"acme GmbH ü 東京":     "acme GmbH ü 東京",
		"ac\u202eme":         `ac\u202eme`,
		"\x1b[2Jx\n":         `\u001b[2Jx\u000a`,
		"a\xffb":             `a\xffb`,
		"ac\u200dme\u200b":   `ac\u200dme\u200b`,
		"👩\u200d💻 می\u200cخ": "👩\u200d💻 می\u200cخ",
		"x\U000e0041":        `x\udb40\udc41`,
	} {
		if got := Text(text); got != want {
			t.Errorf("%q: %q", text, got)
		}
	}
	if got := Cut("ü\u202ebcd", 3); got != `ü\u202e…` {
		t.Errorf("cut: %q", got)
	}
}

func TestJSONMeansTheSame(t *testing.T) {
	const name = "a\u202e\u0085\x7f\U000e0041ü\\"
	text, err := json.MarshalIndent([]string{name}, "", "\t")
	if err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	if n, err := (JSONWriter{&out}).Write(text); n != len(text) || err != nil {
		t.Fatal(n, err)
	}
	var back []string
	if err := json.Unmarshal([]byte(out.String()), &back); err != nil || back[0] != name {
		t.Errorf("%q, %v", back, err)
	}
	if strings.ContainsAny(out.String(), "\u202e\u0085\x7f\U000e0041") {
		t.Errorf("%q", out.String())
	}
}

func TestJSONFindsAHiddenCharacterAtEveryOffset(t *testing.T) {
	for char, escape := range map[string]string{"\x7f": `\u007f`, "\u202e": `\u202e`} {
		for offset := range 20 {
			before := strings.Repeat("~", offset)
			const after = "and some more text"
			if got, want := string(JSON([]byte(before+char+after))), before+escape+after; got != want {
				t.Errorf("got %q, want %q", got, want)
			}
		}
	}
}
