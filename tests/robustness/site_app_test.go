package robustness

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

const (
	appWorkers    = 16
	workerTimeout = 20 * time.Second // after which the application gives up on a request that hangs
)

// workTime is how long a page keeps a worker busy. Other paths are not found.
var workTime = map[string]time.Duration{
	"/static/site.css": time.Millisecond,
	"/static/app.js":   time.Millisecond,
	"/account":         20 * time.Millisecond,
	"/search":          400 * time.Millisecond,
	"/checkout":        50 * time.Millisecond,
	"/login":           10 * time.Millisecond,
	"/events":          time.Millisecond,
	"/files/list":      30 * time.Millisecond,
	"/files/upload":    50 * time.Millisecond,
}

// appServer is one server of the rehearsal's application. Like most, it doesn't notice that a client has left.
type appServer struct {
	addr    string
	workers chan struct{}
	hangsAt atomic.Pointer[string] // prefix of the paths that hang, or nil
	server  *http.Server
}

func startAppServer(t *testing.T) *appServer {
	a := &appServer{addr: freeAddr(t), workers: make(chan struct{}, appWorkers)}
	a.start(t)
	t.Cleanup(func() { a.server.Close() })
	return a
}

func (a *appServer) start(t *testing.T) {
	listener, err := net.Listen("tcp", a.addr)
	must(t, err)
	a.server = &http.Server{Handler: a, IdleTimeout: 5 * time.Second}
	go a.server.Serve(listener)
}

// work occupies a worker, and returns the status.
func (a *appServer) work(r *http.Request) int {
	a.workers <- struct{}{}
	defer func() { <-a.workers }()
	io.Copy(io.Discard, r.Body)
	for began := time.Now(); a.hangs(r.URL.Path); time.Sleep(100 * time.Millisecond) {
		if time.Since(began) > workerTimeout {
			return http.StatusInternalServerError
		}
	}
	d, exists := workTime[r.URL.Path]
	if !exists {
		return http.StatusNotFound
	}
	time.Sleep(d)
	return http.StatusOK
}

func (a *appServer) hangs(path string) bool {
	prefix := a.hangsAt.Load()
	return prefix != nil && strings.HasPrefix(path, *prefix)
}

// ServeHTTP puts the path into every body, and the client's session into every response but the stylesheet.
func (a *appServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if status := a.work(r); status != http.StatusOK {
		w.WriteHeader(status)
		return
	}
	session, header := r.Header.Get("Cookie"), w.Header()
	switch r.URL.Path {
	case "/static/site.css":
		header.Set("Cache-Control", "public, max-age=5")
		io.WriteString(w, r.URL.Path+strings.Repeat(" p {}", 2000))
	case "/static/app.js": // A session middleware renews the cookie, also on files.
		header.Set("Cache-Control", "public, max-age=5")
		header.Set("Set-Cookie", session)
		io.WriteString(w, r.URL.Path+strings.Repeat(" f();", 2000))
	case "/events":
		header.Set("Content-Type", "text/event-stream")
		header.Set("X-Accel-Buffering", "no")
		for range 3 {
			fmt.Fprintf(w, "data: %s %s\n\n", r.URL.Path, session)
			http.NewResponseController(w).Flush()
			time.Sleep(time.Second)
		}
	default:
		header.Set("Set-Cookie", session)
		fmt.Fprintln(w, r.URL.Path, session)
	}
}
