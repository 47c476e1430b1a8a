package sse

import (
	"strings"
	"testing"
)

func TestLineLength(t *testing.T) {
	for length := range 2*window + 2 {
		for _, rest := range []string{"", "\n", "\r", "\r\n", "\n\r", "\rx\n", "\nx\r"} {
			if got := LineLength([]byte(strings.Repeat("x", length) + rest)); got != length {
				t.Fatalf("%d bytes and then %q: got a line of %d", length, rest, got)
			}
		}
	}
}
