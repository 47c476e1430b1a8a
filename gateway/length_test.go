package gateway

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
)

func TestWhichBodiesGetALength(t *testing.T) {
	up := endpoint(t, "http1", func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		fmt.Fprintf(w, "length %d, read %d, trailer %q.", r.ContentLength, len(body), r.Trailer.Get("Sum"))
	})
	g := newGateway(t, poolYAML("", up)+`routes:
  - {name: changed, match: {path: /changed}, pool: api, request: {json: {remove: [a]}}}
  - {name: all, pool: api}
`)
	f := func(path, contentType, chunks, want string) {
		t.Helper()
		request := "POST " + path + " HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\nContent-Type: " + contentType + "\r\n\r\n"
		if got := string(dial(t, g).roundTrip([]byte(request+chunks), []byte(`".`))); !strings.HasSuffix(got, want) {
			t.Errorf("%s, %s, %.30q: got %q, want %s", path, contentType, chunks, got, want)
		}
	}
	const small = "4\r\n{\"a\"\r\n3\r\n:1}\r\n0\r\n"
	f("/", "text/plain", small+"\r\n", `length 7, read 7, trailer "".`)
	f("/", "text/plain", "0\r\n\r\n", `length 0, read 0, trailer "".`)
	f("/changed", "application/json", small+"\r\n", `length 2, read 2, trailer "".`)
	f("/", "text/plain", small+"Sum: 1\r\n\r\n", `length -1, read 7, trailer "1".`)
	f("/", "application/grpc-web", small+"\r\n", `length -1, read 7, trailer "".`)
	f("/", "text/plain", "20000\r\n"+strings.Repeat("x", 0x20000)+"\r\n0\r\n\r\n", `length -1, read 131072, trailer "".`)
}
