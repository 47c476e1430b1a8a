package app

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"path/filepath"
	"runtime/pprof"
	"strings"
	"syscall"
	"time"

	"weir/internal/app/component"
	"weir/internal/app/configsecret"
	"weir/internal/app/systemd"
	"weir/internal/base/system"
	"weir/internal/config"
)

// Options configures Run.
type Options struct {
	Source     config.Source
	Version    string
	LocalAdmin string             // a second address for the admin API, without TLS; optional
	Ready      func(admin string) // called with the admin address once requests are served; optional
}

// Run serves until ctx ends or a signal stops it.
func Run(ctx context.Context, o Options) error {
	file, _ := os.Stat(o.Source.Name) // Load reports a missing file
	conf, err := o.Source.Load()
	if err != nil {
		return err
	}
	if err := conf.CheckDataDir(); err != nil {
		return err
	}
	signals := notifySignals()
	defer signal.Stop(signals)
	err = serve(ctx, origin{conf: conf, file: file}, signals, o)
	return explainDataDir(err, conf.Node.DataDir)
}

// explainDataDir adds advice to an error if the data directory could not be created, as in a read-only folder.
func explainDataDir(err error, dataDir string) error {
	failed, ok := errors.AsType[*os.PathError](err)
	if !ok || failed.Op != "mkdir" || !strings.HasPrefix(filepath.Clean(dataDir), filepath.Clean(failed.Path)) {
		return err
	}
	return fmt.Errorf("%w\nset node.data_dir to the absolute path of a directory that weir can write to", err)
}

// origin is a gateway's first configuration, and where it came from.
type origin struct {
	conf *config.Config
	file os.FileInfo // the file's state before it was loaded, or nil

	// These are nil unless the configuration comes from a Kubernetes Secret.
	secret *configsecret.Secret
	useLog func(*slog.Logger) // useLog passes the gateway's logger to the Secret's watch.
}

func notifySignals() chan os.Signal {
	// Without a handler, a write to stdout or stderr kills the process once their reader has gone.
	// With signal.Ignore, the commands that weir runs would ignore the signal too.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)

	signals := make(chan os.Signal, 4)
	signal.Notify(signals, syscall.SIGHUP, syscall.SIGTERM, syscall.SIGINT)
	return signals
}

// serve runs a gateway from its start to its end.
func serve(ctx context.Context, from origin, signals <-chan os.Signal, o Options) error {
	stopProfile, err := profileCPU(os.Getenv("WEIR_CPUPROFILE"))
	if err != nil {
		return err
	}
	defer stopProfile()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	a, err := newApp(ctx, from, o, systemd.WithPriorities(os.Stderr))
	if err != nil {
		return err
	}

	hangups := make(chan struct{}, 1)
	reopens := make(chan os.Signal, 1)
	for _, s := range system.ReopenSignals {
		signal.Notify(reopens, s)
	}
	defer signal.Stop(reopens)
	started := make(chan error, 1)
	tasks := a.process.Tasks
	tasks.Go(func() { started <- a.start() }) // startup may wait for a disk, and signals must not
	for {
		select {
		case err := <-started:
			if err != nil {
				return errors.Join(err, a.stop(0))
			}
			a.process.Sockets.Started()
			a.announce(o)
			a.components.Run(ctx, tasks)
			tasks.Go(func() { a.onHangups(ctx, hangups, reopens) })
		case <-ctx.Done():
			return a.stopOn(signals, cancel)
		case s := <-signals:
			if s != syscall.SIGHUP {
				conf := a.config.Conf()
				a.process.Log.Info("stopping", "signal", s.String(), "timeout", conf.ShutdownTimeout)
				systemd.Stopping(max(0, conf.ShutdownDelay) + conf.ShutdownTimeout + killMargin)
				if s == syscall.SIGTERM {
					a.delayStop(signals)
				}
				return a.stopOn(signals, cancel)
			}
			select {
			case hangups <- struct{}{}:
			default: // the pending reload will see this change too
			}
		}
	}
}

// profileCPU writes a CPU profile to path, unless that is empty. deploy/packaging/cpu.pgo is made this way.
func profileCPU(path string) (stop func(), err error) {
	if path == "" {
		return func() {}, nil
	}
	f, err := os.Create(path)
	if err != nil {
		return nil, err
	}
	if err := pprof.StartCPUProfile(f); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return func() {
		pprof.StopCPUProfile()
		_ = f.Close()
	}, nil
}

// start activates the first configuration and starts the components. The sockets accept connections once it has succeeded.
func (a *app) start() error {
	defer close(a.started)
	err := a.config.Activate()
	if err == nil {
		err = a.components.Start(a.process.Stopping)
	}
	if err != nil {
		a.beginStop() // the sockets may be open, and must serve nobody
	}
	return err
}

func (a *app) announce(o Options) {
	conf := a.process.Conf
	log := a.process.Log
	for _, l := range conf.Listeners {
		log.Info("listening", "listener", l.Name, "address", a.listeners.Address(l), "tls", l.TLS)
	}
	dataDir := conf.Node.DataDir
	if absolute, err := filepath.Abs(dataDir); err == nil && dataDir != "" {
		dataDir = absolute
	}
	log.Info("ready", "version", o.Version, "admin", a.admin.Address(), "config", a.config.LastReload().Hash,
		"routes", len(conf.Routes), "pools", len(conf.Pools), "policies", len(conf.Policies), "file", o.Source.Name, "data_dir", dataDir)
	if o.Ready != nil {
		o.Ready(a.admin.Address())
	}
}

// onHangups handles SIGHUP, and the signal that only reopens the log, until ctx ends.
func (a *app) onHangups(ctx context.Context, hangups <-chan struct{}, reopens <-chan os.Signal) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-reopens:
			a.logs.Reopen()
		case <-hangups:
			a.service.Reload(func() {
				a.logs.Reopen() // log rotation must work even if the reload fails
				a.config.ReloadOnHangup()
			})
		}
	}
}

// podDelay is the automatic shutdown_delay in Kubernetes, which sends SIGTERM before it has taken a pod out of its Services.
const podDelay = 5 * time.Second

// delayStop keeps serving for shutdown_delay while the gateway is unready. Ctrl-C ends the delay.
func (a *app) delayStop(signals <-chan os.Signal) {
	delay := a.config.Conf().ShutdownDelay
	if automatic := delay < 0; automatic && os.Getenv("KUBERNETES_SERVICE_HOST") != "" {
		delay = podDelay
	}
	if delay <= 0 || !a.isServing() {
		return
	}
	a.process.Log.Info("marked not ready; still serving requests during the shutdown delay", "shutdown_delay", delay)
	a.requests.Leave()
	for over := time.After(delay); ; {
		select {
		case <-over:
			return
		case s := <-signals:
			if s == syscall.SIGINT {
				return
			}
		}
	}
}

// stopGrace is the time for cleaning up beyond shutdown_timeout. The first 300 ms of it belong to the drain.
const stopGrace = time.Second

// killMargin is how long after shutdown_timeout systemd may kill the process.
const killMargin = 5 * stopGrace

// stopOn stops the gateway within shutdown_timeout plus stopGrace. A second Ctrl-C returns at once.
func (a *app) stopOn(signals <-chan os.Signal, endLife func()) error {
	timeout := a.config.Conf().ShutdownTimeout
	done := make(chan error, 1)
	go func() {
		err := a.stop(timeout)
		if err == nil && a.config.Active() != nil {
			a.process.Log.Info("stopped")
		}
		endLife()
		a.process.Tasks.Wait()
		done <- err
	}()
	late := time.After(timeout + stopGrace)
	for {
		select {
		case err := <-done:
			return err
		case <-late:
			err := errors.New("shutdown did not finish within shutdown_timeout: a disk or another gateway is not responding")
			a.process.Log.Error("shutdown was incomplete", "error", err)
			return err
		case s := <-signals:
			if s == syscall.SIGINT {
				return errors.New("stopped before in-flight requests finished")
			}
		}
	}
}

// stop takes the components through the phases of a shutdown. Requests get timeout to finish. Call it once.
func (a *app) stop(timeout time.Duration) error {
	deadline := component.Deadline{Time: time.Now().Add(timeout)}
	if a.isServing() {
		a.requests.BeginShutdown(timeout)
		deadline.ClientsWait = a.listeners.Pause(deadline.Time) // It still serves new requests, so all components must keep running.
	}
	a.process.Sockets.Stopping()
	a.beginStop()
	return a.components.Shutdown(shutdownPhases, deadline)
}

// isServing reports whether the start has succeeded, and the components have not begun to stop.
func (a *app) isServing() bool {
	select {
	case <-a.started:
		return a.process.Stopping.Err() == nil
	default:
		return false
	}
}
