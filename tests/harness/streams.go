package harness

import (
	"bufio"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"
)

// Endless is an endpoint that never ends a tunnel, a response or an upload. It closes uploading when the one upload begins.
func Endless(uploading chan struct{}) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost {
			close(uploading)
			_, _ = io.Copy(io.Discard, r.Body)
			return
		}
		if r.Header.Get("Upgrade") == "" {
			_ = http.NewResponseController(w).Flush()
			<-r.Context().Done()
			return
		}
		c, _, _ := http.NewResponseController(w).Hijack()
		defer c.Close()
		fmt.Fprintf(c, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: echo\r\nSeen: %q\r\n\r\n", r.Header)
		_, _ = io.Copy(c, c)
	}
}

// OpenStream is a response or a tunnel of the endpoint endless.
type OpenStream struct {
	Header http.Header
	ended  chan struct{}
}

// OpenStreams opens a response and a tunnel. Their requests have these fields.
func (w *Weir) OpenStreams(t *testing.T, fields ...string) (streams []OpenStream) {
	t.Helper()
	for _, upgrade := range []string{"", "Connection: Upgrade\r\nUpgrade: echo\r\n"} {
		c := Dial(t, w.Addr("web"))
		NoError(t, c.Send("GET / HTTP/1.1\r\nHost: a\r\n"+upgrade+strings.Join(fields, "\r\n")+"\r\n\r\n"))
		in := bufio.NewReader(c.C)
		resp, err := http.ReadResponse(in, nil) //nolint:bodyclose // dial closes the connection
		NoError(t, err)
		streams = append(streams, WatchStream(resp.Header, in))
	}
	return streams
}

func WatchStream(header http.Header, body io.Reader) OpenStream {
	s := OpenStream{Header: header, ended: make(chan struct{})}
	go func() {
		_, _ = io.Copy(io.Discard, body)
		close(s.ended)
	}()
	return s
}

// ExpectEnds waits for the end of some streams. The others must go on.
func ExpectEnds(t *testing.T, ending, staying []OpenStream) {
	t.Helper()
	for i, s := range ending {
		select {
		case <-s.ended:
		case <-time.After(Patience(10 * time.Second)):
			t.Fatalf("stream %d goes on", i)
		}
	}
	for i, s := range staying {
		select {
		case <-s.ended:
			t.Errorf("stream %d has ended, and should go on", i)
		default:
		}
	}
}
