package app

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"reflect"
	"sync"
	"time"

	"weir/config"
	"weir/control"
	"weir/control/etcdlog"
	"weir/control/pglog"
	"weir/control/raftlog"
	"weir/internal/postgres"
)

const (
	filePatience  = 15 * time.Second // to read control.db at startup
	storePatience = 3 * time.Second  // for a gateway without a copy to get one before it serves
	seedEvery     = 2 * time.Second  // after that
)

// backend is where the control store is kept, as chosen at startup.
type backend struct {
	conf      config.Control
	node, dir string
	raft      *raftlog.Log // nil for other backends
	hung      error        // why control.db was given up
	external  control.Log  // in etcd or PostgreSQL, or nil
	target    string       // of control.postgres
	start     sync.Once
}

func (b *backend) shared() bool { return b.conf.Backend() != "file" }

// id is the same on gateways that share a store. It leaves out addresses, because gateways may reach one store in different ways.
func (b *backend) id() string {
	if kind := b.conf.Backend(); kind == "file" || kind == "raft" {
		return kind
	}
	return b.conf.Backend() + "/" + b.conf.Name
}

// path returns a path in node.data_dir, or "" if there is no such directory.
func (b *backend) path(name string) string {
	if b.dir == "" {
		return ""
	}
	return filepath.Join(b.dir, name)
}

// check refuses a reload to another store.
func (b *backend) check(conf *config.Config) error {
	if next := (&backend{conf: conf.Control}).id(); next != b.id() {
		return fmt.Errorf("control: a change from %s to %s needs a restart of the gateway", b.id(), next)
	}
	return nil
}

// reloadStore follows a reload, and warns about the settings that wait for a restart. A rotated password must not block other changes.
func (a *app) reloadStore(conf *config.Config) (warnings config.Faults) {
	b := &a.backend
	if b.raft != nil {
		b.raft.SetMembers(conf.Control.Members)
	}
	warn := func(message string) {
		a.log.Warn("check the configuration", "warning", message)
		warnings = append(warnings, config.Fault{Message: message})
	}
	next := conf.Control
	if b.sameAccount(&next) {
		next.Password = b.conf.Password
		next.Postgres = b.conf.Postgres
	}
	if next.Members, next.SealKeys = b.conf.Members, b.conf.SealKeys; !reflect.DeepEqual(next, b.conf) {
		warn("control: settings other than members, seal_keys and passwords take effect after a restart of the gateway")
	}
	if b.dir != "" && filepath.Clean(conf.Node.DataDir) != filepath.Clean(b.dir) {
		warn("node.data_dir: API changes are kept in " + b.dir + " until a restart: move its files while the gateway is stopped")
	}
	return warnings
}

// externalLog returns the log in etcd or PostgreSQL, or nil for other backends. It does not connect.
func externalLog(conf *config.Config, logger *slog.Logger) (log control.Log, err error) {
	c := &conf.Control
	switch c.Backend() {
	case "etcd":
		log, err = etcdlog.New(etcdlog.Options{Endpoints: c.Etcd, Name: c.Name, Username: c.Username, Password: string(c.Password), CA: c.CA, Cert: c.Cert, Key: c.Key,
			ServerName: c.ServerName, Log: logger})
	case "postgres":
		log, err = pglog.New(string(c.Postgres), c.Name)
	}
	if key := "control." + c.Backend(); err != nil {
		return nil, fmt.Errorf("%s: %s: %w", conf.Where(key), key, err)
	}
	return log, nil
}

// openStore reads control.db. If the disk hangs, the gateway runs without that file.
func (a *app) openStore(conf *config.Config) (err error) {
	b := &a.backend
	b.conf, b.node, b.dir = conf.Control, conf.Node.Name, conf.Node.DataDir
	o := control.Options{Path: b.path("control.db"), History: b.conf.History, Log: a.log}
	if o.Shared, err = externalLog(conf, a.log); err != nil {
		return err
	}
	b.external = o.Shared
	b.target = postgres.Target(string(b.conf.Postgres))
	if b.conf.Backend() == "raft" {
		b.raft = raftlog.Open(raftlog.Options{Name: b.node, Dir: b.path("raft"), Members: b.conf.Members, Network: a.fleet, Log: a.log.With("part", "raft")})
		o.Shared = b.raft
	}
	if b.shared() && a.fleet != nil {
		o.Peers = a.positions
	}
	opened := make(chan *control.Store, 1)
	go func(o control.Options) { opened <- control.Open(o) }(o)
	select {
	case a.store = <-opened:
	case <-time.After(filePatience):
		b.hung = fmt.Errorf("%s was not read within %v: check the disk, then restart the gateway", o.Path, filePatience)
		a.log.Error("starting without control.db", "error", b.hung)
		o.Path = ""
		a.store = control.Open(o)
	}
	a.answerPeers()
	return nil
}

// startStore begins to follow the store. A gateway without a copy waits briefly for one, so that it does not serve without its limits.
func (a *app) startStore(ctx context.Context) {
	a.backend.start.Do(a.store.Start)
	if !a.backend.shared() || a.store.State().Revision > 0 {
		return
	}
	a.tasks.Go(a.seedWhileEmpty)
	ctx, cancel := context.WithTimeout(ctx, storePatience)
	defer cancel()
	if a.backend.raft != nil { // the gateways are the store, so an election would bring nothing that they lack
		if err := a.seed(ctx); err != nil {
			a.log.Info("starting without a copy of the control store", "why", err)
		}
		return
	}
	for a.sync(ctx) != nil && a.store.State().Revision == 0 && a.seed(ctx) != nil {
		select {
		case <-time.After(storePatience / 10):
		case <-ctx.Done():
			a.log.Warn("starting without a copy of the control store: only the configuration file applies until the store answers")
			return
		}
	}
}

// sync reads the store, but does not wait long for it.
func (a *app) sync(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, storePatience/2)
	defer cancel()
	done := make(chan error, 1)
	go func() { // a file on a hanging disk ignores ctx
		_, err := a.store.Sync(ctx)
		done <- err
	}()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return fmt.Errorf("%w: it did not answer within %v", control.ErrAway, storePatience/2)
	}
}

// seedWhileEmpty asks peers for their copy whenever the store fails, until this gateway has one.
func (a *app) seedWhileEmpty() {
	for a.store.State().Revision == 0 {
		select {
		case <-a.ctx.Done():
			return
		case <-time.After(seedEvery):
		}
		if status := a.store.Status(); status.Err != nil && status.Revision == 0 {
			_ = a.seed(a.ctx) // the store has logged its failure, and the next round tries again
		}
	}
}

// closeStore begins to close the store, which frees control.db for a successor process. wait gives up on a hanging disk or store.
func (a *app) closeStore() (wait func(time.Duration)) {
	a.backend.start.Do(func() {})
	closed := make(chan error, 1)
	go func() { closed <- a.store.Close() }()
	return func(patience time.Duration) {
		err := errors.New("the disk or the store does not answer")
		select {
		case err = <-closed:
		case <-time.After(patience):
		}
		if err != nil {
			a.log.Warn("the control store was not closed; committed changes are safe", "error", err)
		}
	}
}
