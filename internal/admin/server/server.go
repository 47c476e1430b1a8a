// Package server serves routes of package api over HTTP, with the web console and the endpoints that describe the server.
// It does not listen or speak TLS, and it does not redact what a handler returns.
//
// Every request passes these checks in order:
//
//  1. Without tokens, the peer must be on loopback, and Host must be an IP address or localhost (403). This stops DNS rebinding.
//     A call through a proxy is refused too, unless it is a probe (403).
//  2. Cross-site browser requests are refused, by Sec-Fetch-Site or Origin (403). Only a link to the console is not.
//  3. With tokens, all but /livez, /readyz, /configz and the console's files need a bearer token (401). Hashes are compared in constant time.
//     Without tokens, the role depends on the local user who connected.
//  4. The path (404) and the method (405) must exist.
//  5. The role must suffice (403).
//  6. The body needs the right media type (415), size (413), syntax (400) and values (422).
//
// Changes, role refusals and panics are logged. A panic gives 500, and the gateway keeps running.
package server

import (
	"cmp"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"weir/internal/admin/api"
	"weir/internal/admin/server/peeruser"
	"weir/internal/config"
	"weir/internal/config/bundle"
)

// Options configure a Server. All fields may change while it serves.
type Options struct {
	Tokens  []config.Token // none: the local user decides the role
	Log     *slog.Logger   // nil: nothing is logged
	Metrics http.Handler   // answers /metrics; nil: 404
	Version string         // of this program
}

// Server answers the admin API. It is safe for concurrent use.
type Server struct {
	routes   []api.Route
	settings atomic.Pointer[settings]
	handler  http.Handler
	report   atomic.Pointer[func() bundle.Report] // See SetReport.
}

// settings are Options with hashed tokens.
type settings struct {
	tokens  []credential
	log     *slog.Logger
	metrics http.Handler
	version string
}

// New returns a server for routes. It panics if two of them have the same pattern.
func New(routes []api.Route, o Options) *Server {
	s := new(Server)
	s.routes = slices.Concat(s.ownRoutes(), routes)
	s.Reconfigure(o)
	s.handler = s.guard(s.mux(), (*settings).foreignOrForwarded)
	return s
}

// Reconfigure changes the options of requests that begin from now on.
func (s *Server) Reconfigure(o Options) {
	s.settings.Store(&settings{
		tokens:  credentials(o.Tokens),
		log:     cmp.Or(o.Log, slog.New(slog.DiscardHandler)),
		metrics: o.Metrics,
		version: o.Version,
	})
}

// Routes returns all routes, including the server's own.
func (s *Server) Routes() []api.Route { return s.routes }

// HTTPServer returns an http.Server with timeouts. The caller serves it and shuts it down.
// A caller that replaces its ConnContext must call the original.
func (s *Server) HTTPServer() *http.Server {
	peeruser.Prepare()
	return &http.Server{
		Handler:           s.handler,
		ConnContext:       withPeer,
		ReadHeaderTimeout: 5 * time.Second,
		ReadTimeout:       30 * time.Second,
		WriteTimeout:      60 * time.Second,
		IdleTimeout:       60 * time.Second,
		MaxHeaderBytes:    16 << 10,
		ErrorLog:          slog.NewLogLogger(s.settings.Load().log.Handler(), slog.LevelWarn),
	}
}

// ListenerHandler returns the handler for a listener with decide: check. It accepts calls through a proxy, because a
// listener has its own allow, deny and trusted proxies.
func (s *Server) ListenerHandler() http.Handler { return s.guard(s.mux(), (*settings).foreign) }

// mux returns the handler of all routes. Its ResponseWriter must be a *trackedWriter.
func (s *Server) mux() http.Handler {
	paths := map[string]map[string]api.Route{}
	for _, route := range s.routes {
		path := route.Path()
		if path == "/" {
			path = "/{$}" // "/" would match every path
		}
		if paths[path] == nil {
			paths[path] = map[string]api.Route{}
		}
		if _, taken := paths[path][route.Method()]; taken {
			panic("BUG: two routes for " + route.Pattern)
		}
		paths[path][route.Method()] = route
	}
	mux := http.NewServeMux()
	for path, methods := range paths {
		mux.Handle(path, s.byMethod(methods))
	}
	mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		if s.asksForReport(r) {
			s.serveReport(w)
			return
		}
		refuse(w, http.StatusNotFound, "Unknown path "+api.Quote(r.URL.Path)+"; GET / lists all paths.")
	})
	return mux
}

// byMethod picks among the routes of one path. GET answers HEAD too.
func (s *Server) byMethod(routes map[string]api.Route) http.HandlerFunc {
	if get, ok := routes[http.MethodGet]; ok {
		routes[http.MethodHead] = get
	}
	allow := strings.Join(slices.Sorted(maps.Keys(routes)), ", ")
	return func(w http.ResponseWriter, r *http.Request) {
		route, ok := routes[r.Method]
		if !ok {
			w.Header().Set("Allow", allow)
			refuse(w, http.StatusMethodNotAllowed, api.Quote(r.Method)+" is not allowed here; use "+allow+".")
			return
		}
		route.Serve(w, r, w.(*trackedWriter).who, s.settings.Load().log)
	}
}

func refuse(w http.ResponseWriter, status int, detail string) {
	api.SendProblem(w, &api.Problem{Status: status, Detail: detail})
}
