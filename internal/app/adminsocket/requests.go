package adminsocket

import (
	"bytes"
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"time"

	"weir/internal/admin/api"
	"weir/internal/admin/server"
)

const (
	maxCalls     = 256              // in progress, except probes, scrapes and checks. Their bodies and answers can be large
	maxScrapes   = 64               // whose text is in memory
	maxGathering = 4                // scrapes that read the metrics, which is all that the metrics' handler takes
	turnTimeout  = 10 * time.Second // for a request to get its turn
)

// turns bounds the requests of one kind that are in progress.
type turns chan struct{}

// serve waits for a turn, and then calls next. It answers 503 if that takes too long.
func (t turns) serve(w http.ResponseWriter, r *http.Request, next http.Handler) {
	ctx, cancel := context.WithTimeout(r.Context(), turnTimeout)
	defer cancel()
	select {
	case t <- struct{}{}:
		defer func() { <-t }()
		next.ServeHTTP(w, r)
	case <-ctx.Done():
		refuseBusy(w, "Too many requests of this type are in progress.")
	}
}

func refuseBusy(w http.ResponseWriter, detail string) {
	w.Header().Set("Retry-After", "1")
	w.Header().Set("Connection", "close")
	api.SendProblem(w, &api.Problem{Status: http.StatusServiceUnavailable, Detail: detail})
}

type connKey struct{}

// admit makes server, whose listener is watched, hold its requests to the limits. Probes and scrapes are exempt from them.
func admit(srv *http.Server, calls turns) {
	withPeer := srv.ConnContext
	srv.ConnContext = func(ctx context.Context, nc net.Conn) context.Context {
		if withPeer != nil {
			ctx = withPeer(ctx, nc)
		}
		if secure, ok := nc.(*tls.Conn); ok {
			nc = secure.NetConn()
		}
		return context.WithValue(ctx, connKey{}, nc)
	}
	next := srv.Handler
	srv.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		c := r.Context().Value(connKey{}).(*conn)
		defer c.rest()
		switch path := r.URL.Path; {
		case server.IsProbe(path):
			if !c.begin() {
				c.rest()
			}
			next.ServeHTTP(w, r)
		case !c.begin():
			refuseBusy(w, "Too many requests are in progress; admin.connections sets the limit.")
		case path == "/api/v1/check":
			next.ServeHTTP(w, r)
		default:
			calls.serve(w, r, next)
		}
	})
}

// queueScrapes makes scrapes wait for each other instead of failing. One that is read slowly doesn't hold up the others.
func queueScrapes(metrics http.Handler) http.Handler {
	if metrics == nil {
		return nil
	}
	scrapes, gathering := make(turns, maxScrapes), make(turns, maxGathering)
	buffered := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		text := &bufferedBody{ResponseWriter: w}
		gathering.serve(text, r, metrics)
		_, _ = text.body.WriteTo(w) // the client sees a failure
	})
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { scrapes.serve(w, r, buffered) })
}

// bufferedBody keeps a response's body in memory.
type bufferedBody struct {
	http.ResponseWriter
	body bytes.Buffer
}

func (b *bufferedBody) Write(p []byte) (int, error) { return b.body.Write(p) }
