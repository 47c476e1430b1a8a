package tls

import (
	stdtls "crypto/tls"
	"net"
	"strings"

	"weir/internal/net/acmepath"
)

const (
	tokenSuffix = "+http-01" // follows the token in the name of an HTTP-01 response's file
	alpnSuffix  = "+token"   // follows the domain in the name of a TLS-ALPN-01 certificate's file
)

// files returns the proofs by file name, for gateways that share only their cache directory.
func (p proofs) files(domain string) map[string]string {
	files := map[string]string{}
	if isToken(p.Token) {
		files[p.Token+tokenSuffix] = p.Response
	}
	if p.ALPN != "" {
		files[domain+alpnSuffix] = p.ALPN
	}
	return files
}

// proofsFor returns the responses of this gateway's own order, and of the fleet's. The host need not be one of this gateway's
// domains, because another gateway may have been reloaded first.
func (a *acmeClient) proofsFor(host string) []proofs {
	if a == nil {
		return nil
	}
	name := orderName(host)
	return []proofs{parseOrder(a.alone.Get(name)).proofs, parseOrder(a.store.Get(name)).proofs}
}

// http01 returns the response to an HTTP-01 challenge, if it belongs to a current order.
func (a *acmeClient) http01(path, host string) ([]byte, bool) {
	token, ok := strings.CutPrefix(path, acmepath.Prefix)
	if !ok || !isToken(token) {
		return nil, false
	}
	if h, _, err := net.SplitHostPort(host); err == nil {
		host = h
	}
	host = strings.ToLower(host)
	for _, p := range a.proofsFor(host) {
		if p.Token == token {
			return []byte(p.Response), true
		}
	}
	if !a.has(host) {
		return nil, false
	}
	response := a.dir.read(token + tokenSuffix)
	return []byte(response), response != ""
}

// alpn01 is GetCertificate for TLS-ALPN-01. It returns nil without a current order, which refuses the name.
func (a *acmeClient) alpn01(hello *stdtls.ClientHelloInfo) (*stdtls.Certificate, error) {
	host := strings.ToLower(hello.ServerName)
	all := a.proofsFor(host)
	if a.keepers[host] != nil { // only a configured name is safe as a file name
		all = append(all, proofs{ALPN: a.dir.read(host + alpnSuffix)})
	}
	for _, p := range all {
		if p.ALPN != "" {
			cert, err := stdtls.X509KeyPair([]byte(p.ALPN), []byte(p.ALPN))
			return &cert, err
		}
	}
	return nil, nil
}

// isToken reports whether s may be a challenge token: base64url (RFC 8555, section 8.3), and so harmless as a file name.
func isToken(s string) bool {
	for _, c := range []byte(s) {
		if !(c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9' || c == '-' || c == '_') {
			return false
		}
	}
	return len(s) > 0 && len(s) <= 128
}
