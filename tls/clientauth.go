package tls

import (
	"crypto/sha256"
	stdtls "crypto/tls"
	"crypto/x509"

	"weir/internal/files/filewatch"
)

// clientAuth is how a listener treats client certificates.
type clientAuth struct {
	mode ClientAuth
	ca   clientCA // zero if the listener has none
}

// clientCA is the content of a client CA file.
type clientCA struct {
	sum   digest
	roots *x509.CertPool
}

var handshakeModes = [...]stdtls.ClientAuthType{
	None:       stdtls.NoClientCert,
	Request:    stdtls.VerifyClientCertIfGiven,
	Require:    stdtls.RequireAndVerifyClientCert,
	Unverified: stdtls.RequestClientCert,
}

func loadClientCA(path string) (clientCA, error) {
	text, err := filewatch.Read("client CA", path)
	if err != nil {
		return clientCA{}, err
	}
	roots, err := ParseRoots("client CA", path, text)
	return clientCA{sum: sha256.Sum256(text), roots: roots}, err
}

// verifiedLeaf returns the client's certificate if the CA vouches for it, or else nil. The handshake must be complete, because
// that proves that the client has the key.
func (a clientAuth) verifiedLeaf(state stdtls.ConnectionState) *x509.Certificate {
	if len(state.VerifiedChains) > 0 {
		return state.VerifiedChains[0][0]
	}
	chain := state.PeerCertificates
	if len(chain) == 0 || a.ca.roots == nil { // Without roots, Verify would trust the system's.
		return nil
	}
	options := x509.VerifyOptions{
		Roots:         a.ca.roots,
		Intermediates: x509.NewCertPool(),
		KeyUsages:     []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}
	for _, cert := range chain[1:] {
		options.Intermediates.AddCert(cert)
	}
	if _, err := chain[0].Verify(options); err != nil {
		return nil
	}
	return chain[0]
}
