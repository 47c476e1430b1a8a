package auth

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"net/url"
	"testing"

	"weir/internal/config"
)

func TestCertificates(t *testing.T) {
	full := &x509.Certificate{
		Subject:        pkix.Name{CommonName: "acme", Organization: []string{"org"}, OrganizationalUnit: []string{"unit"}},
		DNSNames:       []string{"first.test", "second.test"},
		EmailAddresses: []string{"ann@acme.test"},
		URIs:           []*url.URL{{Scheme: "spiffe", Host: "acme.test"}},
	}
	f := fixtureWith(t, "require: [key]")
	for field, want := range map[string]string{
		"cn":    "pass acme/pro",
		"o":     "pass org/",
		"ou":    "pass unit/",
		"dns":   "pass first.test/",
		"email": "pass ann@acme.test/",
		"uri":   "pass spiffe://acme.test/",
	} {
		// The route is compiled directly, because a file with mtls also needs a TLS listener and its certificates.
		auth := &config.RouteAuth{Require: []string{"mtls"}, MTLS: config.CertAuth{Customer: field}}
		route, err := f.set.compileRoute(f.conf, &config.Route{Auth: auth}, f.rules, f.set)
		must(t, err)
		f.route = route
		for certificate, want := range map[*x509.Certificate]string{
			full:                  want,
			new(x509.Certificate): "403 the certificate is missing the field " + field,
			nil:                   "401 the request requires a client certificate",
		} {
			r := f.get()
			r.Conn.ClientCert = certificate
			f.expect(r, want)
		}
	}
}
