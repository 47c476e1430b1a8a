package auth

import (
	"crypto/x509"

	"weir/gateway/request"
	"weir/gateway/verdict"
)

// proveCertificate admits the customer that a certificate names. The handshake has verified it.
func (a *attempt) proveCertificate(c *x509.Certificate) verdict.Verdict {
	field := a.conf.MTLS.Customer
	var names []string
	switch field {
	case "cn":
		names = []string{c.Subject.CommonName}
	case "o":
		names = c.Subject.Organization
	case "ou":
		names = c.Subject.OrganizationalUnit
	case "dns":
		names = c.DNSNames
	case "email":
		names = c.EmailAddresses
	case "uri":
		if len(c.URIs) > 0 {
			names = []string{c.URIs[0].String()}
		}
	}
	if len(names) == 0 || names[0] == "" {
		return forbidden("the certificate is missing the field " + field + ", which identifies the customer")
	}
	return a.admitNamed(request.ByCertificate, names[0])
}
