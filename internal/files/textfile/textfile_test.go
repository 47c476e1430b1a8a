package textfile

import (
	"encoding/binary"
	"errors"
	"strings"
	"testing"
	"unicode/utf16"

	"pgregory.net/rapid"
)

func TestDecodeReadsEveryEncoding(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		want := "a:" + strings.NewReplacer("\x00", "", "\ufffd", "").Replace(rapid.String().Draw(t, "text"))
		marked := "\ufeff" + want
		order := rapid.SampledFrom([]binary.ByteOrder{binary.LittleEndian, binary.BigEndian}).Draw(t, "order")
		for _, units := range []any{[]byte(want), []byte(marked), utf16.Encode([]rune(marked))} {
			data, _ := binary.Append(nil, order, units)
			if got, err := Decode(data); err != nil || string(got) != want {
				t.Fatalf("Decode(%q) = %q, %v; want %q", data, got, err, want)
			}
		}
	})
}

func TestDecodeKeepsShortTextAndReplacementCharacters(t *testing.T) {
	for saved, want := range map[string]string{"": "", "a": "a", "\ufeff": "", "\xff\xfe": "", "a\ufffd": "a\ufffd", "\ufeffa\ufffd": "a\ufffd"} {
		if got, err := Decode([]byte(saved)); err != nil || string(got) != want {
			t.Errorf("Decode(%q) = %q, %v; want %q", saved, got, err, want)
		}
	}
}

func TestDecodeNamesWhatIsNotText(t *testing.T) {
	for saved, want := range map[string]string{
		"a\né: M\xfcller":               "line 2, column 5: the byte 0xfc is not UTF-8",
		"\ufeffab\xc3":                  "line 1, column 3: the byte 0xc3 is not UTF-8",
		"a\x00b\x00":                    "line 1, column 2: the text contains a NUL", // UTF-16 without a mark
		"\xff\xfe\x00\x00a\x00\x00\x00": "line 1, column 1: the text contains a NUL", // UTF-32
		"\x00\x00\xfe\xff\x00\x00\x00a": "line 1, column 1: the text contains a NUL",
		"\xff\xfea\x00b":                "line 1, column 2: the UTF-16 text is corrupt",
		"\xff\xfe\x3d\xd8a\x00":         "line 1, column 1: the UTF-16 text is corrupt",
		"\xfe\xff\xde\x00":              "line 1, column 1: the UTF-16 text is corrupt",
	} {
		got, err := Decode([]byte(saved))
		if _, ok := errors.AsType[*Error](err); !ok || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("Decode(%q) = %q, %v; want the error %q", saved, got, err, want)
		}
	}
}

func TestSecret(t *testing.T) {
	for saved, want := range map[string]string{
		"\ufeffa b \t\r\n\n":       "a b",
		" ab\u00a0\u200b":          "ab",
		"\xff\xfea\x00b\x00\n\x00": "ab",
		"\xfe\xff\x00a\x00b":       "ab",
		" \x80binary \n":           " \x80binary ",
		"a\x00b\x00\x80\x00":       "a\x00b\x00\x80\x00", // binary data that starts like UTF-16
		"":                         "",
	} {
		if got, err := Secret(saved); got != want || err != nil {
			t.Errorf("Secret(%q) = %q, %v; want %q", saved, got, err, want)
		}
	}
	// The first has half a newline, and the second has passed through $(cat file).
	for _, damaged := range []string{"\xff\xfea\x00b\x00\n", "\xff\xfeab"} {
		if got, err := Secret(damaged); err == nil {
			t.Errorf("Secret(%q) = %q, want an error", damaged, got)
		}
	}
}
