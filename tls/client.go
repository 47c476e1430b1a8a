package tls

import (
	stdtls "crypto/tls"
	"log/slog"

	"weir/internal/remote/outbound"
)

// ClientOptions configures TLS for outgoing connections.
type ClientOptions struct {
	CA         string // PEM file of roots; empty is the system's
	ServerName string // sent as SNI and checked; empty: the caller sets it on a clone, for each server
	Insecure   bool   // checks neither chain nor name
	Cert, Key  string // PEM files; both or none
	Log        *slog.Logger
}

// ClientConfig returns a client configuration with TLS 1.2 or later, ALPN http/1.1 and session resumption. Clones share
// sessions and the client certificate. Handshakes check the certificate's files at most once a second. Invalid changes
// are logged and ignored. The roots are read once. Errors name the file.
func ClientConfig(o ClientOptions) (*stdtls.Config, error) {
	c, err := outbound.TLSConfig(outbound.TLSOptions{
		CA:         o.CA,
		Cert:       o.Cert,
		Key:        o.Key,
		ServerName: o.ServerName,
		Insecure:   o.Insecure,
		Log:        o.Log,
	})
	if err != nil {
		return nil, err
	}
	c.NextProtos = []string{"http/1.1"}
	// A caller may set any ServerName or RootCAs on a clone, and only crypto/tls's own verification sees them.
	c.InsecureSkipVerify = o.Insecure
	c.VerifyConnection = nil
	return c, nil
}
