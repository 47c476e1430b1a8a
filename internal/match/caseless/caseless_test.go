package caseless

import (
	"testing"
	"unicode"
)

func TestNormalize(t *testing.T) {
	for name, want := range map[string]string{
		"":                          "",
		"  Ann@Example.ORG ":        "ann@example.org",
		"\t\x1cann\u00a0\u3000\r\n": "ann",
		"\ufeffa\u200bn\u00adn\x00": "ann",
		"ＡＮＮ＠example.org":           "ann@example.org",
		"𝐀𝐧𝐧":                       "ann",
		"STRAẞE":                    "strasse",
		"\u212aim ſmith":            "kim smith",
		"ﬁona":                      "fiona",
		"mıke MİKE":                 "mike mike",
		"ΟΔΟΣ οδος":                 "οδοσ οδοσ",
		"JOSE\u0301":                "josé",
		"a.b+c@example.org":         "a.b+c@example.org",
		"\u200b ":                   "",
	} {
		if got := Normalize(name); got != want {
			t.Errorf("%+q became %+q, want %+q", name, got, want)
		}
	}
}

func TestEveryCharacter(t *testing.T) {
	for c := range rune(0x20000) {
		if !unicode.IsGraphic(c) || unicode.Is(unicode.Han, c) {
			continue
		}
		normal := Normalize("a" + string(c) + "b")
		if again := Normalize(normal); again != normal {
			t.Errorf("%U became %+q, and then %+q", c, normal, again)
		}
		for _, other := range []rune{unicode.ToUpper(c), unicode.ToLower(c), unicode.SimpleFold(c)} {
			if other != c && Normalize("a"+string(other)+"b") != normal {
				t.Errorf("%U differs from %U", c, other)
			}
		}
	}
}
