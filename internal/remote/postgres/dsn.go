package postgres

import (
	"errors"
	"fmt"
	"io/fs"
	"regexp"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
)

// errSyntax replaces pgconn's messages, which may quote a part of a password.
var errSyntax = errors.New("the connection string is not valid: use postgres://USER:PASSWORD@HOST:5432/DATABASE?sslmode=verify-full, " +
	"check the values of its options, and percent-encode characters such as @ / ? % in the password")

// host is one server of a connection string.
type host struct {
	*pgconn.Config
	address string // its hostaddr
	shuffle bool   // any host may be tried first
}

// parse returns a configuration for each host of a connection string.
func parse(dsn string) ([]*host, error) {
	dsn = strings.TrimSpace(dsn)
	all, err := parseConfig(dsn)
	if file, ok := errors.AsType[*fs.PathError](err); ok {
		return nil, fmt.Errorf("the connection string refers to a file that cannot be read: %w", file)
	}
	if misread(dsn) {
		return nil, errSyntax
	}
	if err != nil {
		return nil, withoutValues(err)
	}
	options, err := takeOptions(all)
	if err != nil {
		return nil, err
	}
	fallbacks := all.Fallbacks
	all.Fallbacks = nil
	hosts := []*host{{Config: all.Copy(), shuffle: options.shuffle}}
	for _, f := range fallbacks {
		if last := hosts[len(hosts)-1]; f.Host == last.Host && f.Port == last.Port { // the same host, with or without TLS
			last.Fallbacks = append(last.Fallbacks, f)
			continue
		}
		next := &host{Config: all.Copy(), shuffle: options.shuffle}
		next.Host = f.Host
		next.Port = f.Port
		next.TLSConfig = f.TLSConfig
		hosts = append(hosts, next)
	}
	return withAddresses(hosts, options.addresses)
}

var hostaddrOption = regexp.MustCompile(`(?:^|[\s?&])hostaddr\s*=\s*'?([[:xdigit:].:,%]+)`)

// parseConfig lets hostaddr stand in for a host that is left out, or is a socket's directory.
func parseConfig(dsn string) (*pgconn.Config, error) {
	c, err := pgconn.ParseConfig(dsn)
	given := hostaddrOption.FindStringSubmatch(dsn)
	if given == nil || err == nil && (c.RuntimeParams["hostaddr"] == "" || !strings.HasPrefix(c.Host, "/")) {
		return c, err
	}
	separator := " "
	if strings.HasPrefix(dsn, "postgres://") || strings.HasPrefix(dsn, "postgresql://") {
		separator = "&"
	}
	return pgconn.ParseConfig(dsn + separator + "host=" + given[1])
}

var checkedOption = regexp.MustCompile(`\b(sslmode|sslcertmode|sslcert|sslkey|sslpassword|connect_timeout|target_session_attrs|` +
	`channel_binding|require_auth|m(?:in|ax)_protocol_version|service|port)\b`)

// withoutValues returns an error that names the option which pgconn has refused, if it tells.
func withoutValues(err error) error {
	text := err.Error()
	reason := text[strings.LastIndex(text, "`")+1:] // follows the quoted connection string
	if err := unusableFile(reason); err != nil {
		return err
	}
	if name := checkedOption.FindString(reason); name != "" && !strings.Contains(reason, "failed to parse as") {
		return fmt.Errorf("the option %s was rejected, so %w", name, errSyntax)
	}
	return errSyntax
}

var (
	pathSwitch = regexp.MustCompile(`(?:^|\s)(?:-c\s*|--)search[_-]path=((?:\\.|\S)+)`)
	escaped    = regexp.MustCompile(`\\(.)`)
)

// searchPath returns the search_path that the connection string asks for, or "".
func (h *host) searchPath() string {
	path := h.RuntimeParams["search_path"]
	if all := pathSwitch.FindAllStringSubmatch(h.RuntimeParams["options"], -1); path == "" && all != nil {
		return escaped.ReplaceAllString(all[len(all)-1][1], "$1")
	}
	return path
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
	hosts, err := usable.parse(dsn)
	if dsn == "" || err != nil {
		return dsn
	}
	var target strings.Builder
	for _, h := range hosts {
		fmt.Fprintf(&target, "%q %q %d %q %q %q\n", h.Host, h.address, h.Port, h.Database, h.User, h.RuntimeParams)
	}
	return target.String()
}
