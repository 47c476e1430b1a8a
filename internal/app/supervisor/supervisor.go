// Package supervisor tells systemd when the gateway is ready, and keeps the line of systemctl status true.
package supervisor

import (
	"context"
	"strings"
	"time"

	"weir/internal/app/component"
	"weir/internal/app/systemd"
	"weir/internal/base/backoff"
	"weir/internal/telemetry"
)

const statusEvery = time.Second

// Supervisor is the component.
type Supervisor struct {
	component.Base
	process    component.Process
	lastReload func() telemetry.ConfigInfo
}

// New returns the component.
func New(p component.Process, lastReload func() telemetry.ConfigInfo) *Supervisor {
	return &Supervisor{process: p, lastReload: lastReload}
}

// Run ends the start once the gateway is ready, or has waited for that long enough. The first gateway of a fleet must start
// although it can't be ready alone.
func (s *Supervisor) Run(context.Context) {
	s.process.AwaitReady()
	if s.process.Stopping.Err() != nil {
		return
	}
	told := s.status()
	systemd.Ready(told)
	for backoff.Beat(s.process.Stopping, statusEvery) {
		if status := s.status(); status != told {
			told = status
			systemd.Status(status)
		}
	}
}

// Reload reports a reload that systemd may have asked for.
func (s *Supervisor) Reload(reload func()) {
	systemd.Reloading()
	reload()
	systemd.Ready(s.status())
}

// Warnings names the sockets from systemd that the configuration has no use for.
func (s *Supervisor) Warnings() []string {
	unused := s.process.Sockets.Unused()
	if len(unused) == 0 {
		return nil
	}
	return []string{"systemd listens on " + strings.Join(unused, ", ") + ", which no listener uses, so connections there will hang: " +
		"set ListenStream in weir.socket to the listeners' addresses"}
}

func (s *Supervisor) status() string {
	if why := s.process.Unready(); why != "" {
		return "not ready: " + why
	}
	if !s.lastReload().ReloadOK {
		return "ready, but using the previous configuration: the last reload failed"
	}
	return strings.Join(append([]string{"ready"}, s.Warnings()...), "; ")
}
