package app

import (
	"context"
	"log/slog"
	"os"
	"os/signal"
	"syscall"
	"time"

	"weir/internal/app/configsecret"
	"weir/internal/config"
	"weir/internal/remote/kubeapi"
	"weir/internal/telemetry"
)

// firstBundleRetry is how often an invalid first bundle is tried again, because a file that it names may appear.
const firstBundleRetry = 5 * time.Second

// RunFromSecret is Run for a gateway whose configuration is in a Kubernetes Secret of its pod's namespace. It waits until the
// Secret holds a valid configuration. Of o.Source, it uses only the flags.
func RunFromSecret(ctx context.Context, name string, o Options) error {
	signals := notifySignals()
	defer signal.Stop(signals)
	early, _ := telemetry.NewLogger("info", "text", os.Stderr)
	log := newLateLog(early)
	secret, err := configsecret.Follow(name, kubeapi.ServiceAccountDir, log.logger())
	if err != nil {
		return err
	}
	defer secret.Close()
	o.Source = config.Source{Name: secret.File(), Flags: o.Source.Flags, IsTemporary: true}
	conf := awaitBundle(ctx, signals, secret, o.Source, early)
	if conf == nil {
		return nil
	}
	return serve(ctx, origin{conf: conf, secret: secret, useLog: log.use}, signals, o)
}

// awaitBundle returns the first valid configuration in the Secret, or nil if the gateway is told to stop.
func awaitBundle(ctx context.Context, signals <-chan os.Signal, secret *configsecret.Secret, source config.Source, log *slog.Logger) *config.Config {
	var retry <-chan time.Time
	var logged string
	for {
		select {
		case <-ctx.Done():
			return nil
		case s := <-signals:
			if s == syscall.SIGHUP {
				continue
			}
			log.Info("stopping", "signal", s.String())
			return nil
		case <-secret.Changed():
		case <-retry:
		}
		conf, _, err := secret.Load(source)
		secret.Sweep(time.Now())
		if err == nil {
			_, err = Validate(conf)
		}
		if err == nil {
			return conf
		}
		if err.Error() != logged {
			logged = err.Error()
			log.Error("the configuration Secret is invalid, waiting for a valid one", "error", err)
		}
		retry = time.After(firstBundleRetry)
	}
}
