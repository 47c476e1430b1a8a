// Package secrets activates the new content of the configuration's file: secrets.
package secrets

import (
	"context"
	"log/slog"

	"weir/internal/app/component"
	"weir/internal/app/reloader"
	"weir/internal/app/secretwatch"
	"weir/internal/config"
	"weir/internal/remote/postgres"
)

// A PasswordUser logs in to a server.
type PasswordUser interface {
	// RefusedPasswords returns the keys of the passwords that a server refuses while it accepts the previous one.
	RefusedPasswords() []string
}

// Watcher is the component.
type Watcher struct {
	component.Base
	watcher *secretwatch.Watcher
}

// New returns the component. check may refuse renewed secrets that a reload would only warn about.
func New(log *slog.Logger, r *reloader.Reloader, check func(was, next *config.Config) error, users ...PasswordUser) *Watcher {
	apply := func(next *config.Config) error {
		if err := check(r.Active().Base, next); err != nil {
			return err
		}
		return r.RenewSecretsLocked(next)
	}
	refused := func() (keys []string) {
		for _, u := range users {
			keys = append(keys, u.RefusedPasswords()...)
		}
		return keys
	}
	return &Watcher{watcher: secretwatch.New(secretwatch.Options{
		Log:       log,
		Active:    func() *config.Config { return r.Active().Base },
		Reloading: r.Locker(),
		Apply:     apply,
		Refused:   refused,
		Unusable:  func() map[string]string { return unusableFiles(r.Active().Base) },
	})}
}

// unusableFiles checks the certificates and keys that connection strings name.
func unusableFiles(conf *config.Config) map[string]string {
	causes := map[string]string{}
	for key, dsn := range map[string]config.Secret{"usage.postgres": conf.Usage.Postgres, "control.postgres": conf.Control.Postgres} {
		if dsn == "" {
			continue
		}
		if err := postgres.Check(string(dsn)); err != nil {
			causes[key] = err.Error() + "; until it is fixed, the gateway cannot reload or start"
		}
	}
	return causes
}

// Run implements component.Component.
func (w *Watcher) Run(ctx context.Context) { w.watcher.Run(ctx) }

// Problems returns the secrets that keep their previous value.
func (w *Watcher) Problems() []secretwatch.Problem { return w.watcher.Problems() }
