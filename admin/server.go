package admin

import (
	"log/slog"
	"net/http"
	"sync/atomic"
	"time"

	"weir/config"
)

// Options configure a Server. All fields may change while it serves.
type Options struct {
	Tokens  []config.Token // none: everybody on loopback is an admin
	Log     *slog.Logger   // nil: nothing is logged
	Metrics http.Handler   // answers /metrics; nil: 404
	Version string         // of this program
}

// Server answers the admin API. Safe for concurrent use.
type Server struct {
	controller Controller
	settings   atomic.Pointer[settings]
	handler    http.Handler
	validating chan struct{} // a seat per body being validated
}

// Reconfigure changes the options of requests that begin from now on.
func (s *Server) Reconfigure(o Options) {
	n := &settings{tokens: credentials(o.Tokens), log: o.Log, metrics: o.Metrics, version: o.Version}
	if n.log == nil {
		n.log = slog.New(slog.DiscardHandler)
	}
	s.settings.Store(n)
}

// HTTPServer returns an http.Server with timeouts. The caller serves it and shuts it down.
func (s *Server) HTTPServer() *http.Server {
	return &http.Server{
		Handler:           s.handler,
		ReadHeaderTimeout: 5 * time.Second,
		ReadTimeout:       30 * time.Second,
		WriteTimeout:      60 * time.Second,
		IdleTimeout:       60 * time.Second,
		MaxHeaderBytes:    16 << 10,
		ErrorLog:          slog.NewLogLogger(s.settings.Load().log.Handler(), slog.LevelWarn),
	}
}

// audit logs a change: who, what, from where, and what became of it.
func (s *Server) audit(r *http.Request, err error, action string, details ...any) {
	level, result := slog.LevelInfo, "done"
	if err != nil {
		if action != "reload" { // a reload has no body, and the log is where operators look for the file's faults
			err = placesOnly(err)
		}
		level, result = slog.LevelWarn, brief(err)
	}
	log := s.settings.Load().log.With("who", who(r).name, "from", r.RemoteAddr, "action", action)
	log.With(details...).Log(r.Context(), level, "admin change", "result", result)
}

// forbid logs a request whose role is too low, and returns its 403.
func (s *Server) forbid(r *http.Request, why, roles string) error {
	p := who(r)
	path := r.URL.Path
	if r.PathValue("key") != "" { // which may be somebody's secret
		path = r.Pattern
	}
	s.settings.Load().log.Warn("admin change refused", "who", p.name, "from", r.RemoteAddr, "method", r.Method, "path", path)
	return problem{Status: http.StatusForbidden, Detail: "The token " + quote(p.name) + " " + why + " needs role: " + roles + "."}
}
