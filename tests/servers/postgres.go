package servers

import (
	"bytes"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"weir/internal/base/need"
)

// Postgres is a PostgreSQL server that trusts every user. Its superuser is weir.
type Postgres struct {
	*process
	DSN string
}

// StartPostgres returns an empty server that accepts connections.
func StartPostgres(t testing.TB) *Postgres {
	p := newPostgres(t)
	p.Wipe()
	return p
}

// DSN returns the superuser's connection string for servers or proxies.
func DSN(addrs ...string) string {
	return "postgres://weir@" + strings.Join(addrs, ",") + "/postgres?sslmode=disable"
}

func newPostgres(t testing.TB) *Postgres {
	p := &Postgres{process: newProcess(t)}
	if os.Geteuid() == 0 { // PostgreSQL refuses to run as root
		const nobody = 65534
		p.user = &syscall.Credential{Uid: nobody, Gid: nobody}
		must(t, os.Chown(p.dir, nobody, nobody))
	}
	host, port, _ := net.SplitHostPort(p.Addr)
	p.DSN = DSN(p.Addr)
	p.args = []string{p.program("postgres"), "-D", p.data(), "-h", host, "-p", port, "-k", "",
		"--fsync=off", "--shared_buffers=8MB", "--dynamic_shared_memory_type=mmap"}
	return p
}

func (p *Postgres) program(name string) string {
	if found, _ := filepath.Glob("/usr/lib/postgresql/*/bin/initdb"); len(found) > 0 {
		return filepath.Join(filepath.Dir(found[len(found)-1]), name)
	}
	initdb, err := filepath.EvalSymlinks(need.Program(p.t, "initdb"))
	must(p.t, err)
	return filepath.Join(filepath.Dir(initdb), name)
}

// Start starts a killed server, and waits until it accepts connections.
func (p *Postgres) Start() {
	status := filepath.Join(p.data(), "postmaster.pid")
	must(p.t, os.RemoveAll(status))
	p.launch()
	p.await(func() bool {
		text, _ := os.ReadFile(status)
		return bytes.Contains(text, []byte("\nready"))
	})
}

// Wipe replaces the server with an empty, running one at the same address.
func (p *Postgres) Wipe() {
	p.end(syscall.SIGQUIT)
	must(p.t, os.RemoveAll(p.data()))
	p.run(p.program("initdb"), "-D", p.data(), "-U", "weir", "-A", "trust", "-E", "UTF8", "--no-sync", "--wal-segsize=1")
	p.Start()
}

// RequirePassword creates a role with its own schema, which must log in with a password.
func (p *Postgres) RequirePassword(role, password string) {
	p.t.Helper()
	rules := "host all " + role + " 127.0.0.1/32 scram-sha-256\nhost all all 127.0.0.1/32 trust\n"
	must(p.t, os.WriteFile(filepath.Join(p.data(), "pg_hba.conf"), []byte(rules), 0o600))
	p.SQL("CREATE ROLE " + role + " LOGIN PASSWORD '" + password + "'; CREATE SCHEMA AUTHORIZATION " + role + "; SELECT pg_reload_conf()")
}

// SQL runs statements as the superuser, and returns the rows as lines.
func (p *Postgres) SQL(statements string) string {
	p.t.Helper()
	return p.run(p.program("psql"), "-XAtq", "-c", statements, p.DSN)
}

// Tool runs one of PostgreSQL's programs, such as pg_dump, and returns its output. Files belong in [Postgres.File].
func (p *Postgres) Tool(name string, args ...string) string {
	p.t.Helper()
	return p.run(append([]string{p.program(name)}, args...)...)
}

// File returns a path that the programs may write to.
func (p *Postgres) File(name string) string { return filepath.Join(p.dir, name) }

// Standby starts a standby with the server's present data. It receives no later writes. SELECT pg_promote() makes it a primary.
func (p *Postgres) Standby() *Postgres {
	s := newPostgres(p.t)
	s.run(s.program("pg_basebackup"), "-D", s.data(), "-d", p.DSN, "--checkpoint=fast", "--no-sync", "--no-manifest")
	s.run("touch", filepath.Join(s.data(), "standby.signal"))
	s.Start()
	return s
}

// Pooler starts PgBouncer in transaction mode in front of the server, and returns its connection string.
func (p *Postgres) Pooler() string {
	b := newPostgres(p.t)
	_, target, _ := net.SplitHostPort(p.Addr)
	_, port, _ := net.SplitHostPort(b.Addr)
	config := "[databases]\npostgres = host=127.0.0.1 user=weir port=" + target +
		"\n[pgbouncer]\npool_mode = transaction\nauth_type = any\nignore_startup_parameters = options\nunix_socket_dir =\nlisten_addr = 127.0.0.1\nlisten_port = " + port + "\n"
	must(p.t, os.WriteFile(b.data(), []byte(config), 0o644))
	b.args = []string{"pgbouncer", b.data()}
	b.launch()
	p.t.Cleanup(b.Kill)
	b.await(b.listens)
	return b.DSN
}
