package pemfile

import (
	"bytes"
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Bundle is the certificates of one file.
type Bundle struct {
	name     string
	certs    []*x509.Certificate // never empty
	unparsed [][]byte            // intact blocks that crypto/x509 rejects
	problems []string
	isChain  bool // the certificates are sent with a key, and are not trust anchors
}

// conversions are the commands that turn a container into plain PEM, by label.
var conversions = map[string]string{
	"PKCS12":              "openssl pkcs12 -nodes",
	"PKCS7":               "openssl pkcs7 -print_certs",
	"DER PKCS7":           "openssl pkcs7 -inform DER -print_certs",
	"TRUSTED CERTIFICATE": "openssl x509", // its trust settings may forbid what reading it would allow
}

func (f File) conversion(b block) string {
	return fmt.Sprintf("line %d of %s starts a block of %s data, which is not supported: convert it with `%s -in %s -out converted.pem`",
		b.line, f.Name, b.label, conversions[b.label], f.Name)
}

// Certificates reads all certificates of a file. It fails only if none can be read; [Bundle.Warnings] names the others.
func Certificates(f File) (*Bundle, error) {
	out := &Bundle{name: f.Name}
	blocks := f.blocks()
	for _, b := range blocks {
		if conversions[b.label] != "" {
			out.problems = append(out.problems, f.conversion(b))
		}
		if b.label != "CERTIFICATE" && b.label != "X509 CERTIFICATE" {
			continue
		}
		if b.problem == "" {
			cert, err := x509.ParseCertificate(b.der)
			if err == nil {
				out.certs = append(out.certs, cert)
				continue
			}
			out.unparsed = append(out.unparsed, b.der)
			b.problem = fmt.Sprintf("is damaged or unsupported (%v)", err)
		}
		out.problems = append(out.problems, fmt.Sprintf("the certificate on line %d of %s "+
			"cannot be used because it %s: replace or remove it", b.line, f.Name, b.problem))
	}
	switch {
	case len(out.certs) > 0:
		return out, nil
	case len(out.problems) > 0:
		return nil, errors.New(out.problems[0])
	case len(blocks) > 0:
		return nil, fmt.Errorf("the file %s contains no certificate, only a block of type %s: "+
			"use the file that contains -----BEGIN CERTIFICATE-----", f.Name, blocks[0].label)
	}
	return nil, fmt.Errorf("the file %s contains no certificate: expected a PEM block that starts with -----BEGIN CERTIFICATE-----", f.Name)
}

// Pool returns the certificates as trust anchors.
func (b *Bundle) Pool() *x509.CertPool {
	pool := x509.NewCertPool()
	for _, c := range b.certs {
		pool.AddCert(c)
	}
	return pool
}

// PEM returns the certificates that could be read, as plain PEM.
func (b *Bundle) PEM() (text []byte) {
	for _, c := range b.certs {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw})...)
	}
	return text
}

// Warnings names the certificates that could not be read, are not valid at now, or expire soon. Soon is the last tenth of a
// certificate's lifetime and 14 days at most, so one that is renewed on schedule causes no warning. Neither does an expired
// trust anchor beside an unexpired one: system bundles have several.
func (b *Bundle) Warnings(now time.Time) []string {
	const layout = "2006-01-02 15:04 UTC"
	warnings := slices.Clone(b.problems)
	hasAnchor := !b.isChain && slices.ContainsFunc(b.certs, func(c *x509.Certificate) bool { return now.Before(c.NotAfter) })
	for _, c := range b.certs {
		var state string
		switch left := c.NotAfter.Sub(now); {
		case left < 0 && hasAnchor:
			continue
		case left < 0:
			state = "expired on " + c.NotAfter.UTC().Format(layout) + ": replace it"
		case now.Before(c.NotBefore):
			state = "is not valid until " + c.NotBefore.UTC().Format(layout) + ": check this machine's clock"
		case left < min(c.NotAfter.Sub(c.NotBefore)/10, 14*24*time.Hour):
			state = "expires on " + c.NotAfter.UTC().Format(layout) + ": renew it"
		default:
			continue
		}
		warnings = append(warnings, fmt.Sprintf("the certificate %q in %s %s", subject(c), b.name, state))
	}
	return warnings
}

func subject(c *x509.Certificate) string {
	switch {
	case len(c.DNSNames) > 0:
		return c.DNSNames[0]
	case len(c.IPAddresses) > 0:
		return c.IPAddresses[0].String()
	case c.Subject.CommonName != "":
		return c.Subject.CommonName
	}
	return c.Subject.String()
}

// KeyPair reads a chain and its private key, which may be in the same file. The leaf is the first certificate that matches the
// key, wherever it stands. Its issuers follow in order, then the rest of the file. The Bundle has the warnings.
func KeyPair(certFile, keyFile File) (*tls.Certificate, *Bundle, error) {
	b, err := Certificates(certFile)
	if err != nil {
		return nil, nil, err
	}
	keys, err := privateKeys(keyFile)
	if err != nil {
		return nil, nil, err
	}
	for _, key := range keys {
		public := key.Public().(interface{ Equal(crypto.PublicKey) bool }) // true of every key in the standard library
		next := slices.IndexFunc(b.certs, func(c *x509.Certificate) bool { return public.Equal(c.PublicKey) })
		if next < 0 {
			continue
		}
		b.isChain = true
		pair := &tls.Certificate{PrivateKey: key, Leaf: b.certs[next]}
		rest := slices.Clone(b.certs)
		for next >= 0 {
			last := rest[next]
			pair.Certificate = append(pair.Certificate, last.Raw)
			rest = slices.DeleteFunc(rest, last.Equal)
			next = slices.IndexFunc(rest, func(c *x509.Certificate) bool { return bytes.Equal(c.RawSubject, last.RawIssuer) })
		}
		for _, c := range rest {
			pair.Certificate = append(pair.Certificate, c.Raw)
			if !c.IsCA || len(c.DNSNames)+len(c.IPAddresses) > 0 {
				b.problems = append(b.problems, fmt.Sprintf("the certificate %q in %s is ignored because it is not in the chain for %q: move it to a separate file",
					subject(c), b.name, subject(pair.Leaf)))
			}
		}
		pair.Certificate = append(pair.Certificate, b.unparsed...) // the peer may be able to read them
		return pair, b, nil
	}
	if len(b.problems) > 0 {
		return nil, nil, fmt.Errorf("no readable certificate matches the key %s: %s", keyFile.Name, b.problems[0])
	}
	return nil, nil, fmt.Errorf("%s and %s are not a pair: the private key does not match any certificate in the file", certFile.Name, keyFile.Name)
}

// privateKeys returns the usable keys of a file, or why there is none.
func privateKeys(f File) (keys []crypto.Signer, err error) {
	err = fmt.Errorf("the file %s contains no private key: expected a PEM block that starts with -----BEGIN PRIVATE KEY-----", f.Name)
	for _, b := range f.blocks() {
		switch {
		case b.label == "PKCS12":
			err = errors.New(f.conversion(b))
		case !strings.HasSuffix(b.label, "PRIVATE KEY"):
		case b.encrypted:
			err = fmt.Errorf("the key %s is encrypted, and weir cannot prompt for its password: "+
				"decrypt it with `openssl pkey -in %[1]s -out plain.key`", f.Name)
		case b.label == "OPENSSH PRIVATE KEY":
			err = fmt.Errorf("the key %s is an OpenSSH key: use the key that the certificate was issued for", f.Name)
		case b.problem != "":
			err = fmt.Errorf("the key on line %d of %s %s", b.line, f.Name, b.problem)
		default:
			key, cause := parseKey(b.der)
			if cause != nil {
				err = fmt.Errorf("the key on line %d of %s is %w", b.line, f.Name, cause)
				continue
			}
			keys = append(keys, key)
		}
	}
	if len(keys) == 0 {
		return nil, err
	}
	return keys, nil
}

func parseKey(der []byte) (crypto.Signer, error) {
	if key, err := x509.ParsePKCS8PrivateKey(der); err == nil {
		if signer, ok := key.(crypto.Signer); ok {
			return signer, nil
		}
	}
	if key, err := x509.ParsePKCS1PrivateKey(der); err == nil {
		return key, nil
	}
	if key, err := x509.ParseECPrivateKey(der); err == nil {
		return key, nil
	}
	return nil, errors.New("damaged or unsupported: use RSA, Ed25519, or ECDSA with the named curve P-256, P-384 or P-521")
}
