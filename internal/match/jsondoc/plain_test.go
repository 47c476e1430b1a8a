package jsondoc

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"
)

// TestSkipPlain tries each byte at each place, for lengths and starts on both sides of a block's end.
func TestSkipPlain(t *testing.T) {
	text := bytes.Repeat([]byte("é!#] "), 20)
	for length := range 70 {
		for at := range length + 2 { // The last two places are outside of the slice.
			was := text[at]
			for c := range 256 {
				text[at] = byte(c)
				isSpecial := c == '"' || c == '\\' || c < ' '
				for _, start := range []int{0, length / 3, length} {
					want := length
					if isSpecial && at >= start {
						want = min(at, length)
					}
					got, inGo := SkipPlain(text[:length], start), skipPlainWords(text[:length], start)
					if got != want || inGo != want {
						t.Fatalf("%q from %d: got %d, and %d in Go, want %d", text[:length], start, got, inGo, want)
					}
				}
			}
			text[at] = was
		}
	}
}

// TestEscapesAcrossBlocks tries each pair of escapes and faults, at each distance and each place in a block.
func TestEscapesAcrossBlocks(t *testing.T) {
	parts := []string{`\"`, `\\`, `\\\"`, `\n`, `\u005c`, `\u00"0`, `\x`, `\`, `"`, "\t"}
	for _, first := range parts {
		for _, second := range parts {
			for before := range 35 {
				for between := range 35 {
					text := `"` + strings.Repeat("a", before) + first + strings.Repeat("g", between) + second + `z"`
					end, err := SkipString([]byte(text+strings.Repeat(" ", 40)), 0)
					if got, want := err == nil && end == len(text), json.Valid([]byte(text)); got != want {
						t.Fatalf("%s: ends at %d with %v, but encoding/json says valid=%v", text, end, err, want)
					}
				}
			}
		}
	}
}
