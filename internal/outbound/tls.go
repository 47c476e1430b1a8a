// Package outbound is how weir connects to other servers.
//
// [TLSConfig] makes the configuration of every TLS client from ca, cert, key and server_name. The configuration and
// its clones follow renewed files, with no goroutine and nothing to close.
//
// crypto/tls does not tell a verifier which IP address was dialed. So pass the configuration through one of these,
// or a server that is addressed by IP is refused whenever ca is set and server_name is not:
//
//   - [NewTransport] for HTTP
//   - [DialTLS] for a library that takes a dial function
//   - [ForHost] for tls.Client
package outbound

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"log/slog"
	"net"
	"strings"

	"weir/internal/filewatch"
	"weir/internal/pemfile"
)

// TLSOptions are the TLS settings of a client. The zero value trusts the system's roots.
type TLSOptions struct {
	CA         string       // PEM file of roots, which replace the system's
	Cert, Key  string       // PEM files of the client certificate; both or none
	ServerName string       // sent as SNI and verified; empty is the host that is dialed
	Insecure   bool         // verifies neither chain nor name
	Log        *slog.Logger // receives changes of the files; may be nil
}

// TLSConfig returns a client configuration with TLS 1.2 or later, session resumption and no ALPN. Errors name the file.
//
// Handshakes check the files at most once a second. A change applies to new connections and drops the saved sessions.
// A change that cannot be used is logged once and ignored.
//
// With CA, VerifyConnection verifies chain and name in place of crypto/tls, also for resumed sessions. Do not replace
// it. RootCAs then holds the first roots, and is not used.
func TLSConfig(o TLSOptions) (*tls.Config, error) {
	if (o.Cert == "") != (o.Key == "") {
		return nil, errors.New("client certificate: set both the certificate and the key file, or neither")
	}
	log := cmp.Or(o.Log, slog.New(slog.DiscardHandler))
	sessions := &sessionCache{}
	c := &tls.Config{
		MinVersion:         tls.VersionTLS12,
		ServerName:         o.ServerName,
		InsecureSkipVerify: o.Insecure,
		ClientSessionCache: sessions,
	}
	if o.CA != "" {
		roots, err := pemfile.FollowRoots(o.CA, log)
		if err != nil {
			return nil, err
		}
		sessions.roots = roots
		c.RootCAs = roots.Get()
		if !o.Insecure {
			c.InsecureSkipVerify = true // crypto/tls cannot change its roots
			c.VerifyConnection = verifier(roots, o.ServerName)
		}
	}
	if o.Cert != "" {
		pair, err := pemfile.FollowKeyPair("client certificate", o.Cert, o.Key, log)
		if err != nil {
			return nil, err
		}
		sessions.pair = pair
		c.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return pair.Get(), nil }
	}
	return c, nil
}

var errUnknownHost = errors.New("tls: the server's address is not known, so its certificate cannot be verified: set server_name")

// verifier returns a VerifyConnection that does what crypto/tls does, with the current roots.
func verifier(roots *filewatch.Value[x509.CertPool], serverName string) func(tls.ConnectionState) error {
	return func(state tls.ConnectionState) error {
		name := cmp.Or(serverName, state.ServerName)
		if name == "" {
			return errUnknownHost
		}
		certs := state.PeerCertificates // never empty at a client
		options := x509.VerifyOptions{Roots: roots.Get(), DNSName: name, Intermediates: x509.NewCertPool()}
		for _, cert := range certs[1:] {
			options.Intermediates.AddCert(cert)
		}
		if _, err := certs[0].Verify(options); err != nil {
			return &tls.CertificateVerificationError{UnverifiedCertificates: certs, Err: err}
		}
		return nil
	}
}

// ForHost returns a clone of c for the server at address, which is a host or host:port. A ServerName in c wins.
func ForHost(c *tls.Config, address string) *tls.Config {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		host = address
	}
	host, _, _ = strings.Cut(host, "%") // a certificate names no IPv6 zone
	host = cmp.Or(c.ServerName, host)
	c = c.Clone()
	c.ServerName = host
	if verify := c.VerifyConnection; verify != nil {
		c.VerifyConnection = func(state tls.ConnectionState) error {
			state.ServerName = cmp.Or(state.ServerName, host) // an address is not sent as SNI
			return verify(state)
		}
	}
	return c
}

// DialTLS returns a function that connects with dialer and completes the handshake, within the dialer's timeout.
func DialTLS(c *tls.Config, dialer *net.Dialer) func(ctx context.Context, network, address string) (net.Conn, error) {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		secure := tls.Dialer{NetDialer: dialer, Config: ForHost(c, address)}
		return secure.DialContext(ctx, network, address)
	}
}
