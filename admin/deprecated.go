package admin

import "net/http"

// Handler returns the handler of the admin API.
//
// Deprecated: Use [Server.HTTPServer], which also sets timeouts.
func (s *Server) Handler() http.Handler { return s.HTTPServer().Handler }
