package server

import (
	"encoding/json"
	"net/http"

	"weir/internal/admin/api"
	"weir/internal/config/bundle"
)

// IsProbe reports whether a path is one that health checks, Prometheus or the Kubernetes controller call.
func IsProbe(path string) bool {
	return path == "/livez" || path == "/readyz" || path == "/metrics" || path == bundle.ReportPath
}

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

// SetReport makes the server answer bundle.ReportPath, for anybody. Without it, that path is unknown.
func (s *Server) SetReport(report func() bundle.Report) { s.report.Store(&report) }

// asksForReport reports whether r is for the revision of the bundle, and the gateway runs one.
func (s *Server) asksForReport(r *http.Request) bool {
	return s.report.Load() != nil && r.Method == http.MethodGet && r.URL.Path == bundle.ReportPath
}

func (s *Server) serveReport(w http.ResponseWriter) {
	w.Header().Set("Content-Type", "application/json")
	report := *s.report.Load()
	_ = json.NewEncoder(w).Encode(report()) // Encode fails only if the client has disconnected.
}
