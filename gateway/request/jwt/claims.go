package jwt

import (
	"slices"
	"strings"

	gojwt "github.com/golang-jwt/jwt/v5"
)

// This file checks whom a token is from, and whom it is for.

// tenantPlaceholder stands for the tenant in the issuer of Microsoft Entra ID's multi-tenant endpoints.
const tenantPlaceholder = "{tenantid}"

// TenantClaim is the claim that names the tenant. See [Options.Tenants].
const TenantClaim = "tid"

// AcceptsIssuer reports whether a token with this iss can be valid. It does not allocate.
func (v *Verifier) AcceptsIssuer(iss string) bool {
	if len(v.o.Tenants) > 0 {
		return v.tenantOf(iss) != ""
	}
	return v.o.Issuer == "" || v.o.Issuer == iss
}

// tenantOf returns the accepted tenant whose issuer is iss, or "".
func (v *Verifier) tenantOf(iss string) string {
	before, after, _ := strings.Cut(v.o.Issuer, tenantPlaceholder)
	rest, starts := strings.CutPrefix(iss, before)
	tenant, ends := strings.CutSuffix(rest, after)
	if !starts || !ends || !slices.Contains(v.o.Tenants, tenant) {
		return ""
	}
	return tenant
}

// claimedTenant returns the token's tid, or "" if v has no tenants.
func (v *Verifier) claimedTenant(claims gojwt.MapClaims) string {
	if len(v.o.Tenants) == 0 {
		return ""
	}
	tenant, _ := claims[TenantClaim].(string)
	return tenant
}

// signsFor reports whether k may sign the tokens of a tenant, which may be "". Entra ID's common key set also has keys that belong
// to one tenant.
func (k *key) signsFor(tenant string) bool {
	if tenant == "" || k.issuer == "" {
		return true
	}
	segments := strings.Split(strings.ToLower(k.issuer), "/")
	return slices.Contains(segments, tenantPlaceholder) || slices.Contains(segments, tenant)
}

// validate checks a token's times, audience, issuer and tenant.
func (v *Verifier) validate(claims gojwt.MapClaims) fault {
	if err := v.claims.Validate(clientAsAudience{claims}); err != nil {
		return explain(err, true)
	}
	if len(v.o.Tenants) == 0 {
		return ""
	}
	iss, _ := claims["iss"].(string)
	if tenant := v.tenantOf(iss); tenant == "" || tenant != v.claimedTenant(claims) {
		return badTenant
	}
	return ""
}

// clientAsAudience lets client_id stand in for a missing aud, as in Amazon Cognito's access tokens.
type clientAsAudience struct{ gojwt.MapClaims }

// GetAudience returns aud, or client_id if the token has no aud at all.
func (c clientAsAudience) GetAudience() (gojwt.ClaimStrings, error) {
	_, hasAudience := c.MapClaims["aud"]
	if client, ok := c.MapClaims["client_id"].(string); ok && !hasAudience {
		return gojwt.ClaimStrings{client}, nil
	}
	return c.MapClaims.GetAudience()
}
