package postgres

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
)

// errSyntax replaces pgconn's messages, which may quote a part of a password.
var errSyntax = errors.New("the connection string is not valid: write postgres://USER:PASSWORD@HOST:5432/DATABASE?sslmode=verify-full, " +
	"check the values of its options, and percent-encode characters such as @ / ? % in the password")

// parse returns a configuration for each host of a connection string.
func parse(dsn string) ([]*pgconn.Config, error) {
	dsn = strings.TrimSpace(dsn)
	all, err := pgconn.ParseConfig(dsn)
	if file, ok := errors.AsType[*fs.PathError](err); ok {
		return nil, fmt.Errorf("the connection string names a file that cannot be read: %w", file)
	}
	if err != nil || misread(dsn) {
		return nil, errSyntax
	}
	fallbacks := all.Fallbacks
	all.Fallbacks = nil
	hosts := []*pgconn.Config{all.Copy()}
	for _, f := range fallbacks {
		if last := hosts[len(hosts)-1]; f.Host == last.Host && f.Port == last.Port { // the same host, with or without TLS
			last.Fallbacks = append(last.Fallbacks, f)
			continue
		}
		host := all.Copy()
		host.Host, host.Port, host.TLSConfig = f.Host, f.Port, f.TLSConfig
		hosts = append(hosts, host)
	}
	return hosts, nil
}

// misread reports whether a part of a URL's password would be taken for a host, database or option, which errors show.
func misread(dsn string) bool {
	scheme, rest, isURL := strings.Cut(dsn, "://")
	if !isURL || strings.Contains(scheme, "=") {
		return false
	}
	rest, _, _ = strings.Cut(rest, "?")
	authority, path, _ := strings.Cut(rest, "/")
	return scheme != "postgres" && scheme != "postgresql" || strings.Count(authority, "@") > 1 || strings.Contains(path, "@")
}

// Target names the tables that a connection string leads to: its hosts, database, user and session options. The user
// counts because it selects the default schema. Passwords, TLS and timeouts do not. A bad string is its own target.
func Target(dsn string) string {
	hosts, err := parse(dsn)
	if dsn == "" || err != nil {
		return dsn
	}
	var target strings.Builder
	for _, h := range hosts {
		fmt.Fprintf(&target, "%q %d %q %q %q\n", h.Host, h.Port, h.Database, h.User, h.RuntimeParams)
	}
	return target.String()
}
