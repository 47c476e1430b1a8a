package jsondoc

import (
	"bytes"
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
					got, inGo := skipPlain(text[:length], start), skipPlainWords(text[:length], start)
					if got != want || inGo != want {
						t.Fatalf("%q from %d: got %d, and %d in Go, want %d", text[:length], start, got, inGo, want)
					}
				}
			}
			text[at] = was
		}
	}
}
