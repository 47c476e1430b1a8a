package textfile

import (
	"encoding/binary"
	"testing"
	"unicode/utf16"

	"pgregory.net/rapid"
)

func TestDecodeReadsEveryEncoding(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		want := "a:" + rapid.String().Draw(t, "text")
		saved := []rune(rapid.SampledFrom([]string{"", bom, bom + bom}).Draw(t, "mark") + want)
		order := rapid.SampledFrom([]binary.ByteOrder{binary.LittleEndian, binary.BigEndian}).Draw(t, "order")
		for _, units := range []any{[]byte(string(saved)), utf16.Encode(saved), saved} {
			data, _ := binary.Append(nil, order, units)
			if got, err := Decode(data); err != nil || string(got) != want {
				t.Fatalf("%q: %q, %v", data, got, err)
			}
		}
	})
}

func TestDecodeRefusesDamage(t *testing.T) {
	for _, data := range []string{"\xff\xfea\x00b", "\xff\xfe\x3d\xd8a\x00", "\xfe\xff\xde\x00", "\xff\xfe\x00\x00\xff\xff\xff\xff"} {
		if got, err := Decode([]byte(data)); err == nil {
			t.Errorf("%q was read as %q", data, got)
		}
	}
}

func TestSecret(t *testing.T) {
	for saved, want := range map[string]string{
		"\ufeffa b \t\r\n\n":     "a b",
		" ab\u00a0\u200b":        "ab",
		"\xff\xfea\x00b\x00\n":   "ab",
		"\xfe\xff\x00a\x00b\x00": "ab",
		"\xff\xfeab\r":           "ab",
		" \x80binary \n":         " \x80binary ",
		"":                       "",
	} {
		if got, err := Secret(saved); got != want || err != nil {
			t.Errorf("%q: %q, %v, want %q", saved, got, err, want)
		}
	}
}
