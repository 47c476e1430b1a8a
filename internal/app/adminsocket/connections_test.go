package adminsocket

import (
	"bufio"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
)

// pipes is a listener in memory.
type pipes struct {
	net.Listener
	next chan net.Conn // nil stands for a process that has no file left
}

func (p pipes) Accept() (net.Conn, error) {
	c, open := <-p.next
	switch {
	case !open:
		return nil, net.ErrClosed
	case c == nil:
		return nil, syscall.EMFILE
	}
	return c, nil
}

func (p pipes) Close() error {
	close(p.next)
	return nil
}

// get sends a request over a new connection, and lets the server deal with it.
func (p pipes) get(path string) net.Conn {
	client, server := net.Pipe()
	p.next <- server
	if path != "" {
		_, _ = io.WriteString(client, "GET "+path+" HTTP/1.1\r\nHost: a\r\n\r\n")
	}
	synctest.Wait()
	return client
}

func wantStatus(t *testing.T, c net.Conn, want int) {
	t.Helper()
	resp, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }()
	if resp.StatusCode != want {
		t.Errorf("status %d, want %d", resp.StatusCode, want)
	}
}

// serveLimited serves 16 connections and 2 calls. Requests with a query wait until release is closed.
func serveLimited(t *testing.T) (p pipes, all *connections, release chan struct{}) {
	p = pipes{next: make(chan net.Conn)}
	all = &connections{log: slog.New(slog.DiscardHandler)}
	all.setLimit(16)
	release = make(chan struct{})
	server := &http.Server{Handler: http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.URL.RawQuery != "" {
			<-release
		}
	})}
	admit(server, make(turns, 2))
	go func() { _ = server.Serve(all.watch(p)) }()
	t.Cleanup(func() { _ = server.Close() })
	return p, all, release
}

func TestProbesPassIdleAndBusyConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, all, release := serveLimited(t)
		oldest := p.get("/api/v1/check")
		wantStatus(t, oldest, http.StatusOK)
		var busy []net.Conn
		for range 14 {
			busy = append(busy, p.get("/api/v1/check?slow"))
		}
		wantStatus(t, p.get("/api/v1/check"), http.StatusServiceUnavailable)
		for _, path := range []string{"/livez", "/readyz", "/metrics"} {
			for range 20 {
				p.get("")
			}
			wantStatus(t, p.get(path), http.StatusOK)
		}
		if _, err := oldest.Read(make([]byte, 1)); err == nil {
			t.Error("the longest idle connection is still open")
		}
		synctest.Wait()
		if open := all.busy + all.idle.Len(); open != 16 {
			t.Errorf("%d connections are open", open)
		}
		close(release)
		for _, c := range busy {
			wantStatus(t, c, http.StatusOK)
		}
	})
}

func TestSlowCallsHoldUpNoCheck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, _, release := serveLimited(t)
		p.get("/api/v1/usage?slow")
		p.get("/api/v1/usage?slow")
		wantStatus(t, p.get("/api/v1/check"), http.StatusOK)
		wantStatus(t, p.get("/api/v1/usage"), http.StatusServiceUnavailable)
		waiting := p.get("/api/v1/usage")
		close(release)
		wantStatus(t, waiting, http.StatusOK)
	})
}

func TestAcceptFreesAFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, all, _ := serveLimited(t)
		idle := p.get("")
		for range spareFiles {
			p.next <- nil
		}
		synctest.Wait()
		if len(all.spares) != 0 || all.idle.Len() != 1 {
			t.Errorf("%d spare files and %d connections are left", len(all.spares), all.idle.Len())
		}
		p.next <- nil
		if _, err := idle.Read(make([]byte, 1)); err == nil {
			t.Error("the idle connection is still open")
		}
		wantStatus(t, p.get("/livez"), http.StatusOK)
	})
}

// stalledReader takes no body until its channel is closed.
type stalledReader struct {
	http.ResponseWriter
	until chan struct{}
}

func (s stalledReader) Write(p []byte) (int, error) {
	<-s.until
	return len(p), nil
}

func TestSlowScrapesHoldUpNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := queueScrapes(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "up 1") }))
		r, until := httptest.NewRequest("GET", "/metrics", nil), make(chan struct{})
		var slow sync.WaitGroup
		for range 2 * maxGathering {
			slow.Go(func() { h.ServeHTTP(stalledReader{httptest.NewRecorder(), until}, r) })
		}
		synctest.Wait()
		w := httptest.NewRecorder()
		if h.ServeHTTP(w, r); !strings.Contains(w.Body.String(), "up 1") {
			t.Error(w.Code, w.Body)
		}
		close(until)
		slow.Wait()
	})
}
