package server

import (
	"net/http"

	"weir/internal/api"
)

// IsProbe reports whether a path is one that health checks or Prometheus call.
func IsProbe(path string) bool { return path == "/livez" || path == "/readyz" || path == "/metrics" }

// ProbeServer is HTTPServer for an address that serves only the paths of [IsProbe], to anybody.
func (s *Server) ProbeServer() *http.Server {
	routes := s.mux()
	server := s.HTTPServer()
	server.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		tracked := &trackedWriter{ResponseWriter: w, who: api.Caller{Name: "probe", Role: api.Scraper}}
		defer tracked.recoverPanic(s.settings.Load(), r)
		setCommonHeaders(w.Header())
		if !IsProbe(r.URL.Path) {
			refuse(tracked, http.StatusNotFound, "This address serves only /livez, /readyz and /metrics; the API is at admin.address.")
			return
		}
		routes.ServeHTTP(tracked, r)
	})
	return server
}
