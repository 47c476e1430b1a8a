// Package logging keeps the log level and the access log in step with the configuration.
package logging

import (
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

	"weir/gateway"
	"weir/internal/app/component"
	"weir/internal/app/systemd"
	"weir/internal/config"
	"weir/internal/config/resolved"
	"weir/internal/telemetry"
)

// Logs is the component.
type Logs struct {
	component.Base
	log      *slog.Logger
	level    *slog.LevelVar
	gateway  *gateway.Gateway
	swapping sync.Mutex                          // keeps Reopen away from a log that is being replaced
	access   atomic.Pointer[telemetry.AccessLog] // nil before the first configuration
	options  telemetry.AccessLogOptions          // that access was opened with
}

// New returns the component. level controls log.
func New(log *slog.Logger, level *slog.LevelVar, gw *gateway.Gateway) *Logs {
	return &Logs{log: log, level: level, gateway: gw}
}

// Prepare opens a new access log if its settings have changed.
func (l *Logs) Prepare(conf *config.Config) (component.Change, error) {
	setLevel := func() { _ = l.level.UnmarshalText([]byte(conf.Telemetry.Log.Level)) } // config has checked it
	o := accessOptions(conf, l.log)
	sameOutput := o.Output == l.options.Output && o.Sample == l.options.Sample
	sameSecrets := slices.Equal(o.SecretQuery, l.options.SecretQuery) && slices.Equal(o.PublicQuery, l.options.PublicQuery)
	if sameOutput && sameSecrets && l.access.Load() != nil {
		return component.Change{Commit: setLevel}, nil
	}
	access, err := telemetry.OpenAccessLog(o)
	if err != nil {
		return component.Change{}, err
	}
	commit := func() {
		l.swapping.Lock()
		defer l.swapping.Unlock()
		setLevel()
		l.options = o
		l.access.Store(access)
		closeLog(l.gateway.SetAccessLog(access))
	}
	return component.Change{Commit: commit, Undo: func() { closeLog(access) }}, nil
}

func closeLog(access *telemetry.AccessLog) {
	if access != nil {
		_ = access.Close() // its writer has logged any error
	}
}

func accessOptions(conf *config.Config, log *slog.Logger) telemetry.AccessLogOptions {
	c := &conf.Telemetry.AccessLog
	o := telemetry.AccessLogOptions{Output: accessOutput(conf), Sample: float64(c.Sample), Log: log}
	o.Credentials = true
	o.SecretQuery, o.PublicQuery = conf.Secrets().Fields()
	return o
}

// accessOutput keeps requests out of the journal by default. They would bury the gateway's own messages, and use up the
// journal's rate limit, which then drops those too.
func accessOutput(conf *config.Config) string {
	dirs := filepath.SplitList(os.Getenv("LOGS_DIRECTORY"))
	if !resolved.AccessLogAvoidsJournal(conf) || len(dirs) == 0 || !systemd.StdoutIsJournal() {
		return conf.Telemetry.AccessLog.Output
	}
	return filepath.Join(dirs[0], "access.log")
}

// Reopen lets go of an access log that has been rotated. Call it only after the first configuration is active.
func (l *Logs) Reopen() {
	l.swapping.Lock()
	defer l.swapping.Unlock()
	if err := l.access.Load().Reopen(); err != nil {
		l.log.Error("access log", "error", err)
	}
}

// Observe implements component.Component.
func (l *Logs) Observe(s *telemetry.Sources) { s.AccessLogDropped = l.gateway.AccessLogDropped }

// Shutdown writes the last lines.
func (l *Logs) Shutdown() []component.Step {
	return []component.Step{{In: component.Flush, Do: func(component.Deadline) error {
		closeLog(l.access.Load())
		return nil
	}}}
}
