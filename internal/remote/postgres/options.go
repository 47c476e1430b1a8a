package postgres

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"weir/internal/base/system"
)

// limited lists the options of libpq that weir lacks, with the values that ask for nothing.
var limited = []struct {
	name     string
	harmless []string
	advice   string
}{
	{"gssencmode", []string{"disable", "prefer"}, "use sslmode=verify-full"},
	{"gsslib", []string{"gssapi", "sspi"}, "remove it"},
	{"gssdelegation", []string{"0"}, "remove it"},
	{"requiressl", []string{"0"}, "use sslmode=require"},
	{"sslcompression", []string{"0", "1"}, "remove it"}, // servers have refused compression since version 14
	{"sslcrl", nil, "remove the option; revocation lists are not checked"},
	{"sslcrldir", nil, "remove the option; revocation lists are not checked"},
	{"sslkeylogfile", nil, "remove it"},
	{"requirepeer", nil, "remove the option, and protect the socket's directory"},
	{"replication", []string{"0", "false", "off", "no"}, "remove it"},
	{"scram_client_key", nil, "use a password"},
	{"scram_server_key", nil, "use a password"},
	{"oauth_issuer", nil, "use a password or a client certificate"},
	{"oauth_client_id", nil, "use a password or a client certificate"},
	{"oauth_client_secret", nil, "use a password or a client certificate"},
	{"oauth_scope", nil, "use a password or a client certificate"},
	{"oauth_ca_file", nil, "use a password or a client certificate"},
	{"authtype", nil, "remove it"},
	{"tty", nil, "remove it"},
}

var tlsVersions = map[string]uint16{
	"tlsv1":   tls.VersionTLS10,
	"tlsv1.1": tls.VersionTLS11,
	"tlsv1.2": tls.VersionTLS12,
	"tlsv1.3": tls.VersionTLS13,
}

// clientOptions are the options of libpq that pgconn would send to the server as settings.
type clientOptions struct {
	addresses []string // hostaddr
	shuffle   bool     // load_balance_hosts
}

// takeOptions removes libpq's client options from c's settings, and applies those that concern all hosts.
// Its errors name the option, but not its value.
func takeOptions(c *pgconn.Config) (o clientOptions, err error) {
	params := parameters(c.RuntimeParams)
	for _, option := range limited {
		value := params.take(option.name)
		if value == "" || slices.Contains(option.harmless, strings.ToLower(value)) {
			continue
		}
		if option.harmless != nil {
			return o, fmt.Errorf("the option %s can only be %s: %s", option.name, strings.Join(option.harmless, " or "), option.advice)
		}
		return o, fmt.Errorf("the option %s is not supported: %s", option.name, option.advice)
	}
	params["application_name"] = cmp.Or(params["application_name"], params.take("fallback_application_name"), "weir")
	if params["client_encoding"] == "auto" {
		params["client_encoding"] = "UTF8"
	}
	switch params.take("load_balance_hosts") {
	case "", "disable":
	case "random":
		o.shuffle = true
	default:
		return o, errors.New("the option load_balance_hosts must be `disable` or `random`")
	}
	if list := params.take("hostaddr"); list != "" {
		o.addresses = strings.Split(list, ",")
	}
	if err := params.takeTLSVersions(c); err != nil {
		return o, err
	}
	return o, params.takeTCPOptions(c)
}

type parameters map[string]string

func (p parameters) take(name string) string {
	value := p[name]
	delete(p, name)
	return value
}

func (p parameters) takeTLSVersions(c *pgconn.Config) error {
	var versions [2]uint16
	for i, name := range []string{"ssl_min_protocol_version", "ssl_max_protocol_version"} {
		value := p.take(name)
		versions[i] = tlsVersions[strings.ToLower(value)]
		if value != "" && versions[i] == 0 {
			return fmt.Errorf("the option %s must be TLSv1.2 or TLSv1.3", name)
		}
	}
	oldest := max(versions[0], tls.VersionTLS12)
	newest := versions[1]
	if newest != 0 && newest < oldest {
		return errors.New("the option ssl_max_protocol_version must be at least TLSv1.2, and at least ssl_min_protocol_version")
	}
	configs := []*tls.Config{c.TLSConfig}
	for _, f := range c.Fallbacks {
		configs = append(configs, f.TLSConfig)
	}
	for _, config := range configs {
		if config != nil {
			config.MinVersion = oldest
			config.MaxVersion = newest
		}
	}
	return nil
}

// takeTCPOptions sets c's dialer. A keepalive option that is left out or 0 has Go's default: 15 seconds, and 9 probes.
func (p parameters) takeTCPOptions(c *pgconn.Config) error {
	numbers := map[string]int{"keepalives": 1}
	for _, name := range []string{"keepalives", "keepalives_idle", "keepalives_interval", "keepalives_count", "tcp_user_timeout"} {
		value := strings.TrimSpace(p.take(name))
		if value == "" {
			continue
		}
		n, err := strconv.ParseInt(value, 10, 32)
		if err != nil {
			return fmt.Errorf("the option %s must be a whole number", name)
		}
		numbers[name] = max(int(n), 0)
	}
	dialer := &net.Dialer{Timeout: c.ConnectTimeout, KeepAlive: -1}
	dialer.KeepAliveConfig = net.KeepAliveConfig{
		Enable:   numbers["keepalives"] != 0,
		Idle:     time.Duration(numbers["keepalives_idle"]) * time.Second,
		Interval: time.Duration(numbers["keepalives_interval"]) * time.Second,
		Count:    numbers["keepalives_count"],
	}
	if milliseconds := numbers["tcp_user_timeout"]; milliseconds > 0 {
		dialer.Control = func(network, _ string, conn syscall.RawConn) error {
			return setUserTimeout(network, conn, milliseconds)
		}
	}
	c.DialFunc = dialer.DialContext
	return nil
}

func setUserTimeout(network string, conn syscall.RawConn, milliseconds int) error {
	if network == "unix" {
		return nil
	}
	var refused error
	err := conn.Control(func(fd uintptr) {
		refused = system.SetUserTimeout(fd, milliseconds)
	})
	return errors.Join(err, refused)
}

// withAddresses makes each host connect to its hostaddr. Its name then serves only for TLS and the password file.
func withAddresses(hosts []*host, addresses []string) ([]*host, error) {
	if len(addresses) == 0 {
		return hosts, nil
	}
	if len(hosts) == 1 { // one name for all addresses
		for range addresses[1:] {
			hosts = append(hosts, &host{Config: hosts[0].Copy(), shuffle: hosts[0].shuffle})
		}
	}
	if len(hosts) != len(addresses) {
		return nil, errors.New("the option hostaddr must have one address for each host")
	}
	for i, address := range addresses {
		if address == "" {
			continue
		}
		if _, err := netip.ParseAddr(address); err != nil {
			return nil, errors.New("the option hostaddr accepts only IP addresses: put host names in the `host` option")
		}
		hosts[i].address = address
		hosts[i].LookupFunc = func(context.Context, string) ([]string, error) { return []string{address}, nil }
	}
	return hosts, nil
}
