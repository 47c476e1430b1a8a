package tls

import (
	"cmp"
	"crypto/rsa"
	"crypto/sha256"
	stdtls "crypto/tls"
	"crypto/x509"
	"fmt"
	"slices"
	"strings"
	"time"

	"weir/internal/files/filewatch"
	"weir/internal/files/pemfile"
)

// digest tells two contents of files apart without keeping a private key's text in memory.
type digest [sha256.Size]byte

// pair is a certificate as its two files held it.
type pair struct {
	files Pair
	sum   digest
	cert  *stdtls.Certificate
	names []string // DNS names in lower case, sorted

	needsNames bool // The certificate is selected by its names, and not by a virtual host.
	warnings   []string
}

// readPair reads both files; a certificate and a key that belong to different moments differ in the digest.
func readPair(p Pair) (cert, key []byte, sum digest, err error) {
	if cert, err = filewatch.Read("certificate", p.Cert); err != nil {
		return nil, nil, sum, err
	}
	if key, err = filewatch.Read("key", p.Key); err != nil {
		return nil, nil, sum, err
	}
	h := sha256.New()
	fmt.Fprintf(h, "%d\n", len(cert))
	h.Write(cert)
	h.Write(key)
	return cert, key, digest(h.Sum(nil)), nil
}

// LoadKeyPair reads a certificate chain and its key, in every form that listeners accept. Errors name the file and the cause.
func LoadKeyPair(p Pair) (*stdtls.Certificate, error) {
	certPEM, keyPEM, _, err := readPair(p)
	if err != nil {
		return nil, err
	}
	cert, _, err := keyPair(p, certPEM, keyPEM)
	return cert, err
}

func keyPair(p Pair, certPEM, keyPEM []byte) (cert *stdtls.Certificate, warnings []string, err error) {
	cert, bundle, err := pemfile.KeyPair(pemfile.File{Name: p.Cert, Data: certPEM}, pemfile.File{Name: p.Key, Data: keyPEM})
	if err != nil {
		return nil, nil, err
	}
	return cert, bundle.Warnings(time.Now()), nil
}

// loadPair reads a certificate. It returns previous, which may be nil, if the files still have its content.
func loadPair(files Pair, previous *pair, needsNames bool) (*pair, error) {
	cert, key, sum, err := readPair(files)
	if err != nil {
		return nil, err
	}
	if previous != nil && previous.sum == sum {
		return previous, nil
	}
	return parsePair(files, cert, key, sum, needsNames)
}

func parsePair(p Pair, certPEM, keyPEM []byte, sum digest, needsNames bool) (*pair, error) {
	cert, warnings, err := keyPair(p, certPEM, keyPEM)
	if err != nil {
		return nil, err
	}
	leaf := cert.Leaf
	if needsNames && len(leaf.DNSNames) == 0 && len(leaf.IPAddresses) == 0 {
		return nil, fmt.Errorf("certificate %s has no subject alternative names (clients "+
			"ignore the common name): reissue it with the host names as DNS names", p.Cert)
	}
	names := make([]string, 0, len(leaf.DNSNames))
	for _, n := range leaf.DNSNames {
		names = append(names, strings.ToLower(strings.TrimSuffix(n, ".")))
	}
	slices.Sort(names)
	return &pair{files: p, sum: sum, cert: cert, names: slices.Compact(names), needsNames: needsNames, warnings: warnings}, nil
}

// info describes the pair for operators.
func (p *pair) info() CertInfo {
	names := slices.Clone(p.names)
	if len(names) == 0 {
		for _, ip := range p.cert.Leaf.IPAddresses {
			names = append(names, ip.String())
		}
	}
	return CertInfo{
		Names:    names,
		NotAfter: p.cert.Leaf.NotAfter,
		Source:   "file",
		File:     p.files.Cert,
		Lifetime: p.cert.Leaf.NotAfter.Sub(p.cert.Leaf.NotBefore),
	}
}

// byPreference orders certificates for one name: elliptic curves before RSA, then the one that lasts longest.
func byPreference(a, b *stdtls.Certificate) int {
	_, aRSA := a.Leaf.PublicKey.(*rsa.PublicKey)
	_, bRSA := b.Leaf.PublicKey.(*rsa.PublicKey)
	if aRSA != bRSA {
		if aRSA {
			return 1
		}
		return -1
	}
	return cmp.Compare(b.Leaf.NotAfter.Unix(), a.Leaf.NotAfter.Unix())
}

func expired(c *stdtls.Certificate, now time.Time) bool { return now.After(c.Leaf.NotAfter) }

// ParseRoots makes a pool of the certificates in the text of a CA file. what and path name the file in errors.
func ParseRoots(what, path string, text []byte) (*x509.CertPool, error) {
	bundle, err := pemfile.Certificates(pemfile.File{Name: path, Data: text})
	if err != nil {
		return nil, fmt.Errorf("%s: %w", what, err)
	}
	return bundle.Pool(), nil
}
