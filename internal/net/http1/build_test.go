package http1

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

func TestAddSomeEqualsAddingEachField(t *testing.T) {
	lines := []string{"A: 1\r\n", "Bb:2\r\n", "Ccc: 3 \r\n", "D: \r\n", "E:\r\n", "Keep-Alive: 5\r\n", "x_y: 6\r\n"}
	rapid.Check(t, func(rt *rapid.T) {
		sent := rapid.SliceOfN(rapid.SampledFrom(lines), 0, 12).Draw(rt, "lines")
		kept := rapid.SliceOfN(rapid.Bool(), len(sent), len(sent)).Draw(rt, "kept")
		src, _, _ := parseRequest("GET / HTTP/1.0\r\n" + strings.Join(sent, "") + "\r\n")

		var got, want Head
		got.BeginResponse(200, "OK")
		got.AddSome(src, func(i int) bool { return kept[i] })
		want.BeginResponse(200, "OK")
		for i := range sent {
			if kept[i] {
				want.AddFrom(src, i)
			}
		}
		if !bytes.Equal(got.Buf, want.Buf) || !slices.Equal(got.Fields, want.Fields) {
			rt.Fatalf("got %q with %+v, want %q with %+v", got.Buf, got.Fields, want.Buf, want.Fields)
		}
		checkNext(rt, &got)
	})
}

// checkNext fails unless Next finds each of h's fields.
func checkNext(t rapid.TB, h *Head) {
	t.Helper()
	for i := range h.Fields {
		name := strings.ToLower(string(h.Name(i)))
		if got := h.Next(name, i); got != i {
			t.Errorf("Next(%q, %d) = %d in %q", name, i, got, h.Buf)
		}
	}
}

func TestNextFindsAFieldHoweverItWasAdded(t *testing.T) {
	parsed, _, _ := parseRequest("GET / HTTP/1.0\r\nParsed: 1\r\n" + strings.Repeat("n", 70) + ": 2\r\n\r\n")
	checkNext(t, parsed)

	var h Head
	h.BeginResponse(200, "OK")
	h.Add("Added", "1")
	checkNext(t, &h)
	h.AddFrom(parsed, 0)
	checkNext(t, &h)
	h.EndLines(append(h.Buf, "From-A-Line: 3\r\n"...))
	checkNext(t, &h)
	if got := h.Next("other", 0); got != -1 {
		t.Errorf("Next found a missing name at %d", got)
	}
}

func TestRewindRemovesOnlyLaterFields(t *testing.T) {
	var h Head
	h.BeginResponse(429, "No")
	h.Add("Common", "1")
	mark := h.Mark()
	h.Add("Retry-After", "2")
	h.Rewind(mark)
	h.Add("Own", "3")
	if want := "HTTP/1.1 429 No\r\nCommon: 1\r\nOwn: 3\r\n"; string(h.Buf) != want || len(h.Fields) != 2 {
		t.Errorf("got %q with %d fields, want %q", h.Buf, len(h.Fields), want)
	}
	checkNext(t, &h)
}
