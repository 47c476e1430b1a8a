package pool

import (
	"context"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"strconv"
	"sync"
	"time"

	"weir/internal/config"
)

const (
	demoGrace = 5 * time.Second // for the responses under way when a demo closes
	maxEcho   = 4 << 10         // bytes of a body that a demo shows
)

// demo is an endpoint inside this process. It listens on a loopback port, so that its requests take the same way as any others.
type demo struct {
	address string
	server  http.Server
	running sync.WaitGroup
}

// startDemo starts a demo that sends c, or an echo if c is empty.
func startDemo(c *config.Respond) (*demo, error) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	handler := http.HandlerFunc(echo)
	if c.Status != http.StatusOK || c.Body != "" || len(c.Headers) > 0 {
		handler = func(w http.ResponseWriter, _ *http.Request) {
			for _, h := range c.Headers {
				w.Header().Add(h.Name, h.Value)
			}
			if c.File != "" && w.Header().Get("Content-Type") == "" {
				w.Header().Set("Content-Type", c.ContentType())
			}
			w.WriteHeader(c.Status)
			io.WriteString(w, c.Body) //nolint:errcheck // the client is gone then
		}
	}
	d := &demo{address: ln.Addr().String(), server: http.Server{Handler: handler, ReadHeaderTimeout: 5 * time.Second, Protocols: new(http.Protocols)}}
	d.server.Protocols.SetHTTP1(true)
	d.server.Protocols.SetUnencryptedHTTP2(true)
	d.running.Go(func() { d.server.Serve(ln) }) //nolint:errcheck // it ends with close
	return d, nil
}

func (d *demo) close() {
	ctx, cancel := context.WithTimeout(context.Background(), demoGrace)
	defer cancel()
	if d.server.Shutdown(ctx) != nil {
		d.server.Close() //nolint:errcheck // nothing to be done about it
	}
	d.running.Wait()
}

// echo describes the request in JSON. The query can ask for a status or a delay.
func echo(w http.ResponseWriter, r *http.Request) {
	if s, err := strconv.Atoi(r.URL.Query().Get("status")); err == nil && s >= 200 && s <= 599 {
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(s)
		return
	}
	if d, err := time.ParseDuration(r.URL.Query().Get("delay")); err == nil && d > 0 && d <= time.Minute {
		select {
		case <-time.After(d):
		case <-r.Context().Done():
			return
		}
	}
	body, err := io.ReadAll(io.LimitReader(r.Body, maxEcho))
	if err != nil {
		return
	}
	rest, err := io.Copy(io.Discard, r.Body)
	if err != nil {
		return
	}
	w.Header().Set("Content-Type", "application/json")
	out := json.NewEncoder(w)
	out.SetIndent("", "  ")
	out.Encode(map[string]any{ //nolint:errcheck // the client is gone then
		"method": r.Method, "path": r.URL.Path, "query": r.URL.RawQuery, "host": r.Host,
		"headers": r.Header, "body": string(body), "body_bytes": int64(len(body)) + rest, "answered_by": "weir demo upstream",
	})
}
