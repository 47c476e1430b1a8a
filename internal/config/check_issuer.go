package config

import (
	"fmt"
	"regexp"
	"strings"
)

// tenantPlaceholder stands for the tenant in the issuer of Microsoft Entra ID's multi-tenant endpoints.
const tenantPlaceholder = "{tenantid}"

var tenantID = regexp.MustCompile(`^[[:xdigit:]]{8}(-[[:xdigit:]]{4}){3}-[[:xdigit:]]{12}$`)

// checkTenants checks that a multi-tenant issuer, and no other, lists its tenants.
func (k *checker) checkTenants(s *Issuer, path string) {
	isMultiTenant := strings.Contains(s.Issuer, tenantPlaceholder)
	switch {
	case k.faultyBelow(path + "tenants"):
		return
	case isMultiTenant && len(s.Tenants) == 0:
		k.fault(path+"issuer", "contains %s, but no tenants are listed, so every token would be rejected; set `tenants: [ID, …]`", tenantPlaceholder)
	case !isMultiTenant && len(s.Tenants) > 0:
		k.fault(path+"tenants", "the issuer does not contain %s: use a URL such as \"https://login.microsoftonline.com/%[1]s/v2.0\", or remove `tenants`",
			tenantPlaceholder)
	}
	for i, tenant := range s.Tenants {
		if !tenantID.MatchString(tenant) {
			k.fault(fmt.Sprintf("%stenants[%d]", path, i), "%s is not a valid tenant ID: use the GUID from the tid claim", quote(tenant))
		}
	}
}

// checkTokenFile checks the key token_file below path. fetches says whether keys come from a URL.
func (k *checker) checkTokenFile(path, file string, fetches bool, headers []OutboundHeader) {
	switch {
	case file == "":
	case !fetches:
		k.fault(path+"token_file", "applies only when keys are fetched from a URL: set jwks_url, or remove token_file")
	case HTTPHeader(headers).Get("Authorization") != "":
		k.fault(path+"token_file", "token_file conflicts with the Authorization entry in `headers`: remove one of them")
	case !k.c.source.renewal:
		_, problem := readBounded(file, maxPEM)
		k.report(path+"token_file", problem)
	}
}
