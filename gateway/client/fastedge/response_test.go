package fastedge

import (
	"bufio"
	"bytes"
	"io"
	"net/http"
	"slices"
	"testing"

	"github.com/valyala/fasthttp"

	"weir/internal/net/http1"
)

func encode(fields ...string) ([]byte, bool) {
	var head http1.Head
	head.BeginResponse(http.StatusOK, "Fine")
	for pair := range slices.Chunk(fields, 2) {
		head.Add(pair[0], pair[1])
	}
	return (&connection{response: new(fasthttp.Response)}).appendResponse(nil, &head, []byte("ok"), false)
}

func TestResponseKeepsItsMeaning(t *testing.T) {
	var text []byte
	for ok, tries := false, 0; !ok && tries < 3; tries++ { // the clock of fasthttp may tick in between
		_, date, _ := bytes.Cut(new(fasthttp.ResponseHeader).Header(), []byte("Date: "))
		text, ok = encode("Date", string(date[:len(http.TimeFormat)]), "x-a", "1", "x-a", "2", "Set-Cookie", "a=1", "Set-Cookie", "a=2")
	}
	resp, err := http.ReadResponse(bufio.NewReader(bytes.NewReader(text)), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	body, _ := io.ReadAll(resp.Body)
	same := slices.Equal(resp.Header["X-A"], []string{"1", "2"}) && slices.Equal(resp.Header["Set-Cookie"], []string{"a=1", "a=2"})
	if resp.Status != "200 Fine" || !same || !resp.Close || string(body) != "ok" || resp.Header["Content-Type"] != nil {
		t.Errorf("%q", text)
	}
}

func TestResponsesThatFastHTTPWouldChange(t *testing.T) {
	for _, fields := range [][]string{
		{"Date", "Mon, 01 Jan 2024 00:00:00 GMT"},
		{"Server", "a", "server", "b"},
		{"Content-Type", ""},
		{"Trailer", "x-sum"},
	} {
		if text, ok := encode(fields...); ok || len(text) > 0 {
			t.Errorf("%q: %q", fields, text)
		}
	}
}
