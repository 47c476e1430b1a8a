package adminsocket

import (
	"fmt"
	"net/http"

	"weir/internal/app/component"
	"weir/internal/config"
	"weir/internal/telemetry"
)

// prepareProbes opens, moves or closes admin.probe_address.
func (s *Socket) prepareProbes(conf *config.Config) (change component.Change, err error) {
	address := conf.Admin.ProbeAddress
	if address == s.probeAddress {
		return change, nil
	}
	use := func(l *listener) {
		s.probeAddress = address
		s.retire(s.probes.Swap(l))
	}
	if address == "" {
		change.Commit = func() { use(nil) }
		return change, nil
	}
	bound, err := s.bind(address, s.probes.Load())
	if err != nil {
		return change, fmt.Errorf("%s: admin: %w", conf.Where("admin.probe_address"), err)
	}
	ln := s.connections.watch(proxiedListener{bound})
	change.Undo = func() { _ = ln.Close() }
	change.Commit = func() { use(s.serve(bound, ln, s.probeServer())) }
	return change, nil
}

// probeServer returns the server for the probe address. That address needs no token, so its metrics don't name tenants.
func (s *Socket) probeServer() *http.Server {
	server := s.server.ProbeServer()
	probes := server.Handler
	server.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		probes.ServeHTTP(w, r.WithContext(telemetry.WithoutNames(r.Context())))
	})
	return server
}
