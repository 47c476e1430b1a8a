package tls

import (
	"crypto"
	stdtls "crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"slices"
	"strings"
	"time"
)

// sourceLine begins the line before a stored certificate that says where it came from. PEM readers skip it.
const sourceLine = "Source: "

// subject is the names of one certificate: a host name, a wildcard, or a host name and its wildcard.
type subject []string

// subjectOf returns the subject that a domain belongs to.
func subjectOf(domain string, domains []string) subject {
	base := subject{domain}.base()
	return slices.DeleteFunc(subject{base, "*." + base}, func(name string) bool { return !slices.Contains(domains, name) })
}

func (s subject) base() string      { return strings.TrimPrefix(s[0], "*.") }
func (s subject) hasWildcard() bool { return s[len(s)-1] != s.base() }
func (s subject) String() string    { return strings.Join(s, ",") }

// file returns the name of the certificate's file in the cache directory.
func (s subject) file() string {
	switch {
	case len(s) > 1:
		return s.base() + "+wildcard"
	case s.hasWildcard():
		return "_." + s.base()
	}
	return s.base()
}

// issued is a certificate from an authority, with its key.
type issued struct {
	stdtls.Certificate
	source string // see ACMEOptions.source
	text   string // as it is stored
}

// parseIssued returns nil unless text has an unexpired certificate for all names. A text without a source, as earlier releases
// wrote it, is taken to be from defaultSource.
func parseIssued(text string, names subject, defaultSource string) *issued {
	cert, err := stdtls.X509KeyPair([]byte(text), []byte(text))
	if err != nil || expired(&cert, time.Now()) {
		return nil
	}
	for _, name := range names {
		if cert.Leaf.VerifyHostname(name) != nil { // a wildcard must be there literally
			return nil
		}
	}
	if !strings.HasPrefix(text, sourceLine) {
		text = sourceLine + defaultSource + "\n" + text
	}
	source, _, _ := strings.Cut(text[len(sourceLine):], "\n")
	return &issued{Certificate: cert, source: source, text: text}
}

// replaces reports whether c is better than old: it is from the wanted source, or else newer. Either may be nil.
// All gateways rank two certificates in the same way, so they end up with the same one.
func (c *issued) replaces(old *issued, source string) bool {
	switch {
	case c == nil || expired(&c.Certificate, time.Now()):
		return false
	case old == nil || expired(&old.Certificate, time.Now()):
		return true
	case (c.source == source) != (old.source == source):
		return c.source == source
	case !c.Leaf.NotBefore.Equal(old.Leaf.NotBefore):
		return c.Leaf.NotBefore.After(old.Leaf.NotBefore)
	case !c.Leaf.NotAfter.Equal(old.Leaf.NotAfter):
		return c.Leaf.NotAfter.After(old.Leaf.NotAfter)
	}
	return c.text > old.text
}

// renewalPeriod is how long before its end a certificate is renewed.
func (c *issued) renewalPeriod() time.Duration {
	return min(c.Leaf.NotAfter.Sub(c.Leaf.NotBefore)/3, 30*24*time.Hour)
}

// left returns the time until c expires, or 0 for nil.
func (c *issued) left() time.Duration {
	if c == nil {
		return 0
	}
	return time.Until(c.Leaf.NotAfter)
}

// overdue reports whether c is nil, or half of its renewal period has passed.
func (c *issued) overdue() bool { return c == nil || c.left() < c.renewalPeriod()/2 }

// encodePEM returns a private key, followed by a chain.
func encodePEM(key crypto.PrivateKey, chain [][]byte) (string, error) {
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return "", err
	}
	text := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})
	for _, cert := range chain {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert})...)
	}
	return string(text), nil
}
