package outbound

import (
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"sync"

	"weir/internal/files/filewatch"
)

// Transport is an http.RoundTripper for a configuration from [TLSConfig]. It verifies each server, proxy and target of
// a redirect against its own name or address, with the current roots. It is safe for concurrent use.
//
// Only crypto/tls's own verification knows which address net/http has dialed, and its roots are fixed. So new roots
// get a new http.Transport.
type Transport struct {
	Template *http.Transport // may be adjusted before the first request

	roots *filewatch.Value[x509.CertPool] // nil if they never change

	mu       sync.Mutex
	current  *http.Transport
	madeWith *x509.CertPool
}

// NewTransport takes over template. secure may be nil.
func NewTransport(template *http.Transport, secure *tls.Config) *Transport {
	template.TLSClientConfig = secure.Clone()
	t := &Transport{Template: template, current: template}
	if secure == nil || secure.VerifyConnection == nil {
		return t
	}
	if sessions, ok := secure.ClientSessionCache.(*sessionCache); ok {
		t.roots = sessions.roots
	}
	return t
}

// RoundTrip implements http.RoundTripper.
func (t *Transport) RoundTrip(req *http.Request) (*http.Response, error) {
	if t.roots == nil {
		return t.Template.RoundTrip(req)
	}
	current, replaced := t.forRoots(t.roots.Get())
	if replaced != nil {
		replaced.CloseIdleConnections()
	}
	return current.RoundTrip(req)
}

// forRoots returns the transport that trusts roots, and the one that it has just replaced, if any.
func (t *Transport) forRoots(roots *x509.CertPool) (current, replaced *http.Transport) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if roots != t.madeWith {
		replaced = t.current
		t.madeWith = roots
		t.current = t.Template.Clone()
		t.current.TLSClientConfig.RootCAs = roots
		t.current.TLSClientConfig.InsecureSkipVerify = false
		t.current.TLSClientConfig.VerifyConnection = nil
	}
	return t.current, replaced
}

// CloseIdleConnections closes the idle connections. The transport stays usable.
func (t *Transport) CloseIdleConnections() {
	t.mu.Lock()
	current := t.current
	t.mu.Unlock()
	current.CloseIdleConnections()
}
