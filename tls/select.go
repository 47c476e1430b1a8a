package tls

import (
	"cmp"
	stdtls "crypto/tls"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"golang.org/x/crypto/acme"
)

// names maps what clients ask for to certificates. It is immutable once built.
type names struct {
	exact     map[string][]*stdtls.Certificate
	wild      map[string][]*stdtls.Certificate // "*.example.com" stands under ".example.com"
	byAddress map[netip.Addr][]*stdtls.Certificate
	unnamed   []*stdtls.Certificate // for a client without SNI at an address that no certificate names
}

// indexNames builds the index.
func indexNames(pairs []*pair, domains int) *names {
	n := &names{exact: map[string][]*stdtls.Certificate{}, wild: map[string][]*stdtls.Certificate{},
		byAddress: map[netip.Addr][]*stdtls.Certificate{}}
	uniform := domains == 0 && len(pairs) > 0
	for _, p := range pairs {
		uniform = uniform && slices.Equal(p.names, pairs[0].names)
		for _, name := range p.names {
			if suffix, ok := strings.CutPrefix(name, "*"); ok {
				n.wild[suffix] = append(n.wild[suffix], p.cert)
			} else {
				n.exact[name] = append(n.exact[name], p.cert)
			}
		}
	}
	var first netip.Addr // of all addresses in certificates
	for _, p := range pairs {
		for _, ip := range p.cert.Leaf.IPAddresses {
			addr, _ := netip.AddrFromSlice(ip)
			addr = addr.Unmap()
			n.byAddress[addr] = append(n.byAddress[addr], p.cert)
			if !first.IsValid() {
				first = addr
			}
		}
		if uniform {
			n.unnamed = append(n.unnamed, p.cert)
		}
	}
	slices.SortStableFunc(n.unnamed, byPreference)
	for _, certs := range n.byAddress {
		slices.SortStableFunc(certs, byPreference)
	}
	if !uniform {
		n.unnamed = n.byAddress[first] // behind NAT, the address that the client dialed is not the local one
	}
	for _, m := range []map[string][]*stdtls.Certificate{n.exact, n.wild} {
		for _, certs := range m {
			slices.SortStableFunc(certs, byPreference)
		}
	}
	return n
}

// connKey is the context key of the *Conn that a handshake is for.
type connKey struct{}

// find returns the certificates for what a client asks for, preferred first; none if the name is not ours.
func (n *names) find(hello *stdtls.ClientHelloInfo) []*stdtls.Certificate {
	name := strings.ToLower(hello.ServerName)
	if name == "" {
		if certs := n.byAddress[dialedAddress(hello)]; certs != nil {
			return certs
		}
		return n.unnamed
	}
	if certs := n.exact[name]; certs != nil {
		return certs
	}
	if addr, err := netip.ParseAddr(strings.Trim(name, "[]")); err == nil { // RFC 6066 forbids it, but some clients do it
		return n.byAddress[addr.Unmap()]
	}
	if dot := strings.IndexByte(name, '.'); dot > 0 {
		return n.wild[name[dot:]]
	}
	return nil
}

// pick returns the first certificate that the client supports and that has not expired; failing that the first it
// supports; failing that the first, with which the handshake ends in the alert that says so.
func pick(certs []*stdtls.Certificate, hello *stdtls.ClientHelloInfo, now time.Time) *stdtls.Certificate {
	if len(certs) == 1 {
		return certs[0]
	}
	var late *stdtls.Certificate
	for _, c := range certs {
		if hello.SupportsCertificate(c) != nil {
			continue
		}
		if !expired(c, now) {
			return c
		}
		if late == nil {
			late = c
		}
	}
	if late == nil {
		return certs[0]
	}
	return late
}

// suites are the TLS 1.2 suites offered: forward secrecy and authenticated encryption only. TLS 1.3 has no others.
var suites = []uint16{
	stdtls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256,
	stdtls.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,
	stdtls.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384,
	stdtls.TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384,
	stdtls.TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256,
	stdtls.TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256,
}

// configure indexes the certificates and makes the configurations a handshake may meet: those of each listener, the one that
// refuses a name that is not ours, and the one that answers TLS-ALPN-01.
func (v *view) configure() {
	v.names = indexNames(v.pairs, len(v.o.ACME.Domains))
	v.tickets = &stdtls.Config{MinVersion: v.o.MinVersion}
	v.frontends = map[string]*frontend{}
	for listener, o := range v.o.allListeners() {
		v.frontends[listener] = v.newFrontend(listener, o)
	}
	v.closed = v.newFrontend("", ListenerOptions{VirtualHosts: []VirtualHost{}})
	// crypto/tls answers unrecognized_name when there is neither a certificate nor an error. It would resume a session
	// before it asks for a certificate, hence no tickets.
	v.refusal = &stdtls.Config{
		MinVersion:             v.o.MinVersion,
		CipherSuites:           suites,
		NextProtos:             []string{"h2", "http/1.1", acme.ALPNProto},
		SessionTicketsDisabled: true,
		GetCertificate:         func(*stdtls.ClientHelloInfo) (*stdtls.Certificate, error) { return nil, nil },
	}
	v.refusalH3 = v.refusal.Clone()
	v.refusalH3.NextProtos = []string{"h3"}
	if v.acme != nil {
		v.challenge = &stdtls.Config{
			MinVersion:             stdtls.VersionTLS12,
			NextProtos:             []string{acme.ALPNProto},
			SessionTicketsDisabled: true,
			GetCertificate:         v.acme.alpn01,
		}
	}
}

// isChallenge reports whether a handshake is ACME's TLS-ALPN-01.
func isChallenge(hello *stdtls.ClientHelloInfo) bool {
	return len(hello.SupportedProtos) == 1 && hello.SupportedProtos[0] == acme.ALPNProto
}

// choose is [frontend.choose] for the common certificates.
func (v *view) choose(hello *stdtls.ClientHelloInfo) (*stdtls.Config, error) {
	name := strings.ToLower(hello.ServerName)
	ours := v.acme.has(name)
	if isChallenge(hello) {
		if v.acme != nil {
			return v.challenge, nil
		}
		return v.refusal, nil
	}
	if ours || len(v.names.find(hello)) > 0 || (name == "" && v.acme.only() != "" && len(v.pairs) == 0) {
		return nil, nil
	}
	return v.refusal, nil
}

// certificate is [frontend.certificate] for the common certificates.
func (v *view) certificate(hello *stdtls.ClientHelloInfo) (*stdtls.Certificate, error) {
	name := strings.ToLower(hello.ServerName)
	if certs := v.names.find(hello); len(certs) > 0 {
		now := time.Now()
		cert := pick(certs, hello, now)
		if expired(cert, now) {
			return cmp.Or(v.standIn(name, hello, now), cert), nil
		}
		return cert, nil
	}
	if name == "" {
		name = v.acme.only()
	}
	if cert := v.acme.certificate(name); cert != nil {
		return cert, nil
	}
	return nil, fmt.Errorf("certificate for %q has not been obtained yet", name)
}

// standIn returns a valid certificate from ACME or a wildcard's file for a name whose own file has expired, or nil.
func (v *view) standIn(name string, hello *stdtls.ClientHelloInfo, now time.Time) *stdtls.Certificate {
	candidates := v.names.wild[strings.TrimPrefix(wildcardOf(name), "*")]
	if v.acme.has(name) {
		candidates = append([]*stdtls.Certificate{v.acme.certificate(name)}, candidates...)
	}
	for _, c := range candidates {
		if c != nil && !expired(c, now) && hello.SupportsCertificate(c) == nil {
			return c
		}
	}
	return nil
}
