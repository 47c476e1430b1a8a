package jwt

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strings"
)

// DiscoveryURL returns where an issuer publishes its configuration (OpenID Connect Discovery 1.0, section 4).
// A multi-tenant issuer publishes it under the tenant "common".
func DiscoveryURL(issuer string) string {
	issuer = strings.Replace(issuer, tenantPlaceholder, "common", 1)
	return strings.TrimSuffix(issuer, "/") + "/.well-known/openid-configuration"
}

// discover gets the JWK Set that the issuer's OpenID configuration names.
func (v *Verifier) discover(ctx context.Context, header http.Header) ([]byte, error) {
	text, err := v.get(ctx, v.o.JWKSURL, header)
	if err != nil {
		return nil, err
	}
	from, _ := url.Parse(v.o.JWKSURL) // prepare has checked it
	var provider struct {
		Issuer string `json:"issuer"`
		Keys   string `json:"jwks_uri"`
	}
	if json.Unmarshal(text, &provider) != nil || provider.Keys == "" {
		return nil, fmt.Errorf("%s is not an OpenID configuration with a jwks_uri: check the issuer's URL", shown(from))
	}
	if provider.Issuer != v.o.Issuer {
		return nil, fmt.Errorf("the provider's issuer is %.200q, not %q: set `issuer` exactly as it appears in the tokens", provider.Issuer, v.o.Issuer)
	}
	keys, err := url.Parse(provider.Keys)
	if err != nil {
		return nil, fmt.Errorf("%s has a malformed jwks_uri", shown(from))
	}
	// Clear text is no worse than the discovery itself only if that went to the same host in clear text.
	equallyPlain := keys.Scheme == "http" && from.Scheme == "http" && keys.Hostname() == from.Hostname()
	if keys.Scheme != "https" && !equallyPlain {
		return nil, fmt.Errorf("%s has a jwks_uri that does not use https: fix it at the provider, or set jwks_url", shown(from))
	}
	if keys.Host == from.Host {
		return v.get(ctx, provider.Keys, header)
	}
	text, err = v.get(ctx, provider.Keys, nil) // the fields may hold a credential
	if err != nil && len(header) > 0 {
		return nil, fmt.Errorf("%w; `headers` and `token_file` are sent only to the issuer's host: set jwks_url if another host requires them", err)
	}
	return text, err
}

// ClaimedIssuer returns the iss of a token that is not verified yet, to choose its Verifier. It is not ok for what is no token.
func ClaimedIssuer(token string) (issuer string, ok bool) {
	if len(token) > maxToken || compact(token) != "" {
		return "", false
	}
	_, rest, _ := strings.Cut(token, ".")
	payload, _, _ := strings.Cut(rest, ".")
	text, err := base64.RawURLEncoding.DecodeString(payload)
	var claims struct {
		Issuer string `json:"iss"`
	}
	if err != nil || json.Unmarshal(text, &claims) != nil {
		return "", false
	}
	return claims.Issuer, true
}
