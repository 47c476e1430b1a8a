package controlstore

import (
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"reflect"
	"slices"

	"weir/internal/app/component"
	"weir/internal/config"
	"weir/internal/control"
	"weir/internal/control/etcdlog"
	"weir/internal/control/pglog"
	"weir/internal/control/raftlog"
	"weir/internal/remote/postgres"
)

// backend is where the control store is kept, as chosen at startup.
type backend struct {
	conf      config.Control
	node, dir string
	target    string       // the servers, the database and the user of control.postgres
	raft      *raftlog.Log // nil for other backends
	external  control.Log  // in etcd or PostgreSQL, or nil
}

func newBackend(conf *config.Config) backend {
	return backend{
		conf:   conf.Control,
		node:   conf.Node.Name,
		dir:    conf.Node.DataDir,
		target: postgres.Target(string(conf.Control.Postgres)),
	}
}

func (b *backend) shared() bool { return b.conf.Backend() != "file" }

func (b *backend) id() string { return storeID(&b.conf) }

// storeID is the same on gateways that share a store. It leaves out addresses, because gateways may reach one store in
// different ways.
func storeID(c *config.Control) string {
	if kind := c.Backend(); kind == "file" || kind == "raft" {
		return kind
	}
	return c.Backend() + "/" + c.Name
}

// path returns a path in node.data_dir, or "" if there is no such directory.
func (b *backend) path(name string) string {
	if b.dir == "" {
		return ""
	}
	return filepath.Join(b.dir, name)
}

// openExternal opens the log in etcd or PostgreSQL, if that is the backend. It does not connect.
func (b *backend) openExternal(conf *config.Config, log *slog.Logger) (err error) {
	c := &b.conf
	switch c.Backend() {
	case "etcd":
		b.external, err = etcdlog.New(etcdlog.Options{
			Endpoints:  c.Etcd,
			Name:       c.Name,
			Username:   c.Username,
			Password:   string(c.Password),
			CA:         c.CA,
			Cert:       c.Cert,
			Key:        c.Key,
			ServerName: c.ServerName,
			Log:        log,
		})
	case "postgres":
		b.external, err = pglog.New(string(c.Postgres), c.Name)
	}
	if key := "control." + c.Backend(); err != nil {
		return fmt.Errorf("%s: %s: %w", conf.Where(key), key, err)
	}
	return nil
}

// Prepare refuses a move to another store. It only warns about other settings that wait for a restart, so that they don't
// block the rest of a reload.
func (s *Store) Prepare(conf *config.Config) (change component.Change, err error) {
	b := &s.backend
	if next := storeID(&conf.Control); next != b.id() {
		return change, fmt.Errorf("control: changing from %s to %s requires a gateway restart", b.id(), next)
	}
	if conf == s.process.Conf { // the store was opened with it
		return change, nil
	}
	if b.waitsForRestart(conf.Control) {
		message := "control: settings other than `members`, `seal_keys` and passwords take effect after a gateway restart"
		change.Warnings = append(change.Warnings, config.Fault{Message: message})
	}
	if b.dir != "" && filepath.Clean(conf.Node.DataDir) != filepath.Clean(b.dir) {
		message := "node.data_dir: API changes are kept in " + b.dir + " until a restart; move the files to the new directory while the gateway is stopped"
		change.Warnings = append(change.Warnings, config.Fault{Message: message})
	}
	change.Commit = func() { b.follow(&conf.Control) }
	return change, nil
}

// waitsForRestart reports whether next differs in settings that follow doesn't apply.
func (b *backend) waitsForRestart(next config.Control) bool {
	if b.sameAccount(&next) {
		next.Password = b.conf.Password
		next.Postgres = b.conf.Postgres
	}
	next.Members = b.conf.Members
	next.SealKeys = b.conf.SealKeys
	return !reflect.DeepEqual(next, b.conf)
}

// sameAccount reports whether c names the servers and the user that the store was opened with.
func (b *backend) sameAccount(c *config.Control) bool {
	sameEtcd := c.Username == b.conf.Username && slices.Equal(c.Etcd, b.conf.Etcd)
	return sameEtcd && postgres.Target(string(c.Postgres)) == b.target
}

// follow applies Raft's members, or a new password for the same servers and user.
func (b *backend) follow(c *config.Control) {
	if b.raft != nil {
		b.raft.SetMembers(c.Members)
	}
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

// CheckSecrets refuses a renewed connection string that leads to another database.
func (s *Store) CheckSecrets(was, next *config.Config) error {
	dsn := next.Control.Postgres
	if dsn != was.Control.Postgres && postgres.Target(string(dsn)) != s.backend.target {
		return errors.New("control.postgres: changing the host, database or user requires a gateway restart")
	}
	return nil
}

// RefusedPasswords returns the key of a new password that the store refuses.
func (s *Store) RefusedPasswords() []string {
	switch log := s.backend.external.(type) {
	case *etcdlog.Log:
		if log.UsesPreviousPassword() {
			return []string{"control.password"}
		}
	case *pglog.Log:
		if log.UsesPreviousPassword() {
			return []string{"control.postgres"}
		}
	}
	return nil
}
