package admin

import (
	"log/slog"
	"net/http"

	"weir/config"
	"weir/internal/api/server"
)

// Options configure a Server. All fields may change while it serves.
type Options struct {
	Tokens  []config.Token // none: the local user decides the role
	Log     *slog.Logger   // nil: nothing is logged
	Metrics http.Handler   // answers /metrics; nil: 404
	Version string         // of this program
}

// Server answers the admin API. Safe for concurrent use.
type Server struct{ server *server.Server }

// New returns a server for c.
func New(c Controller, o Options) *Server {
	return &Server{server.New(routes(c), server.Options(o))}
}

// Reconfigure changes the options of requests that begin from now on.
func (s *Server) Reconfigure(o Options) { s.server.Reconfigure(server.Options(o)) }

// HTTPServer returns an http.Server with timeouts. The caller serves it and shuts it down.
func (s *Server) HTTPServer() *http.Server { return s.server.HTTPServer() }
