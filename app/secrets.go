package app

import (
	"cmp"
	"errors"
	"slices"

	"weir/admin"
	"weir/config"
	"weir/control/etcdlog"
	"weir/control/pglog"
	"weir/internal/postgres"
	"weir/internal/secretwatch"
	"weir/overlay"
)

func (a *app) openSecrets() {
	a.secrets = secretwatch.New(secretwatch.Options{
		Log:       a.log,
		Active:    func() *config.Config { return a.layer.Load().Base },
		Reloading: &a.loading,
		Apply:     a.applySecrets,
		Refused:   a.refusedPasswords,
	})
}

// applySecrets activates a configuration that differs only in its secrets. It reads no configuration file, so a failed
// reload stays failed. The caller holds loading.
func (a *app) applySecrets(conf *config.Config) error {
	was, last := a.layer.Load().Base, *a.reloaded.Load()
	if err := cmp.Or(a.backend.checkSecrets(was, conf), a.checkUsage(conf)); err != nil {
		return err
	}
	if err := a.apply(conf); err != nil {
		return err
	}
	hash := a.reloaded.Load().Hash
	if !last.ReloadOK {
		a.reloaded.Store(&last)
	}
	a.record(&admin.Write{From: "secret file"}, overlay.Change{Action: "reload", Config: hash}, nil)
	return nil
}

// refusedPasswords returns the keys of the passwords that a store refuses while it accepts the previous one.
func (a *app) refusedPasswords() (keys []string) {
	if a.gw.Policies.UsesPreviousPassword() {
		keys = append(keys, "redis.password")
	}
	if a.usageDB != nil && a.usageDB.UsesPreviousPassword() {
		keys = append(keys, "usage.postgres")
	}
	switch log := a.backend.external.(type) {
	case *etcdlog.Log:
		if log.UsesPreviousPassword() {
			keys = append(keys, "control.password")
		}
	case *pglog.Log:
		if log.UsesPreviousPassword() {
			keys = append(keys, "control.postgres")
		}
	}
	return keys
}

// checkSecrets refuses a renewed connection string that leads to another database.
func (b *backend) checkSecrets(was, conf *config.Config) error {
	if dsn := conf.Control.Postgres; dsn != was.Control.Postgres && postgres.Target(string(dsn)) != b.target {
		return errors.New("control.postgres: another host, database or user needs a restart of the gateway")
	}
	return nil
}

// sameAccount reports whether c names the servers and the user that the store was opened with.
func (b *backend) sameAccount(c *config.Control) bool {
	sameEtcd := c.Username == b.conf.Username && slices.Equal(c.Etcd, b.conf.Etcd)
	return sameEtcd && postgres.Target(string(c.Postgres)) == b.target
}

// applyPassword gives the store a new password for the same servers and user.
func (b *backend) applyPassword(c *config.Control) {
	if !b.sameAccount(c) {
		return
	}
	switch log := b.external.(type) {
	case *etcdlog.Log:
		log.SetPassword(string(c.Password))
	case *pglog.Log:
		log.SetPassword(string(c.Postgres))
	}
}
