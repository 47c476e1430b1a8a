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
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"

	"weir/internal/files/pemfile"
)

// TLSOptions are the TLS settings of a client. The zero value trusts the system's roots.
type TLSOptions struct {
	CA         string       // PEM file of roots, which replace the system's
	Cert, Key  string       // PEM files of the client certificate; both or none
	ServerName string       // sent as SNI and verified; empty is the host that is dialed
	Insecure   bool         // verifies neither chain nor name
	Log        *slog.Logger // receives changes of the files; may be nil

	// AltNames are DNS names and URIs. If it is not nil, the certificate must have one of them, and ServerName is not verified.
	AltNames *[]string
}

// TLSConfig returns a client configuration with TLS 1.2 or later, session resumption and no ALPN. Errors name the file.
//
// Handshakes check the files at most once a second. A change applies to new connections and drops the saved sessions.
// A change that cannot be used is logged once and ignored.
//
// With CA or AltNames, VerifyConnection verifies chain and name in place of crypto/tls, also for resumed sessions. Do not
// replace it. RootCAs then holds the first roots, and is not used.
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
	currentRoots := func() *x509.CertPool { return nil } // the system's
	if o.CA != "" {
		roots, err := pemfile.FollowRoots(o.CA, log)
		if err != nil {
			return nil, err
		}
		sessions.roots = roots
		c.RootCAs = roots.Get()
		currentRoots = roots.Get
	}
	if !o.Insecure && (o.CA != "" || o.AltNames != nil) {
		c.InsecureSkipVerify = true // crypto/tls can neither change its roots nor verify another name than it sends
		c.VerifyConnection = verifier(currentRoots, o.ServerName, o.AltNames)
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

// verifier returns a VerifyConnection that does what crypto/tls does, with the current roots. altNames replace the server's name.
func verifier(roots func() *x509.CertPool, serverName string, altNames *[]string) func(tls.ConnectionState) error {
	return func(state tls.ConnectionState) error {
		options := x509.VerifyOptions{Roots: roots(), Intermediates: x509.NewCertPool()}
		if altNames == nil {
			options.DNSName = cmp.Or(serverName, state.ServerName)
			if options.DNSName == "" {
				return errUnknownHost
			}
		}
		certs := state.PeerCertificates // never empty at a client
		for _, cert := range certs[1:] {
			options.Intermediates.AddCert(cert)
		}
		_, err := certs[0].Verify(options)
		if err == nil && altNames != nil {
			err = verifyAltNames(certs[0], *altNames)
		}
		if err != nil {
			return &tls.CertificateVerificationError{UnverifiedCertificates: certs, Err: err}
		}
		return nil
	}
}

// verifyAltNames returns an error unless the certificate is valid for one of the DNS names or URIs.
func verifyAltNames(leaf *x509.Certificate, names []string) error {
	var uris []string
	for _, u := range leaf.URIs {
		uris = append(uris, u.String())
	}
	for _, name := range names {
		// VerifyHostname would also find a URI among the DNS names, where it proves nothing.
		isURI := strings.Contains(name, ":") && net.ParseIP(name) == nil
		if isURI && slices.Contains(uris, name) || !isURI && leaf.VerifyHostname(name) == nil {
			return nil
		}
	}
	return fmt.Errorf("the certificate has the names %.100q, but subject_alt_names requires one of %q", slices.Concat(leaf.DNSNames, uris), names)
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
