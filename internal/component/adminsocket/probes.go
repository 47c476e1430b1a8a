package adminsocket

import (
	"fmt"

	"weir/config"
	"weir/internal/component"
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
	ln, err := s.listen(address)
	if err != nil {
		return change, fmt.Errorf("%s: admin: %w", conf.Where("admin.probe_address"), err)
	}
	change.Undo = func() { _ = ln.Close() }
	change.Commit = func() { use(s.serve(ln, s.server.ProbeServer())) }
	return change, nil
}
