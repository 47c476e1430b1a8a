package jwt

import (
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"strings"
	"time"
)

const (
	minSecret      = 32 // bytes; RFC 7518, 3.2: as long as the hash
	defaultRefresh = 5 * time.Minute
	minRefresh     = time.Second
)

// Options configures a Verifier. At least one of Secret, JWKSFile and JWKSURL is required.
type Options struct {
	Secret   string        // HMAC key of at least 32 bytes; empty disables HS256, HS384 and HS512
	JWKSFile string        // file of public keys (JWK Set), 1 MiB at most
	JWKSURL  string        // https (or http) URL of public keys
	Refresh  time.Duration // fetch interval, at least 1 s; 0 means 5 min. Shorter drops revoked keys sooner but loads the issuer

	// Discover says that JWKSURL is the OpenID configuration of Issuer, which names the URL of the keys. See [DiscoveryURL].
	Discover bool

	TLS    *tls.Config // for JWKSURL, unless Client is set; nil trusts the system's roots
	Header http.Header // sent to JWKSURL

	// TokenFile holds a bearer token for JWKSURL. It is read for each fetch, so it may be rotated.
	TokenFile string

	Previous *Verifier // if JWKSFile is unusable, New starts with the keys that this one read from it; may be nil

	Issuer   string // if not empty, iss must be this
	Audience string // if not empty, aud must be this or hold it; a token without aud must have it as client_id

	// Tenants lists the accepted tenants of a multi-tenant Issuer, which must contain {tenantid}. A token's tid must be one of
	// them, and its iss must be Issuer with that tenant filled in.
	Tenants []string

	Log    *slog.Logger     // nil: none
	Client *http.Client     // nil: one with time-outs that follows 3 redirects at most and none to another scheme
	Now    func() time.Time // wall clock that exp, nbf and iat are compared with; nil: time.Now
}

// prepare checks o and fills in what was left out.
func (o *Options) prepare() error {
	if o.Secret == "" && o.JWKSFile == "" && o.JWKSURL == "" {
		return errors.New("no key for verifying tokens: set a secret, a JWKS file or a JWKS URL")
	}
	if o.Secret != "" {
		if err := checkSecret(o.Secret); err != nil {
			return err
		}
	}
	if len(o.Tenants) > 0 && !strings.Contains(o.Issuer, tenantPlaceholder) {
		return errors.New("the `tenants` setting requires an issuer that contains " + tenantPlaceholder)
	}
	if o.Refresh == 0 {
		o.Refresh = defaultRefresh
	}
	if o.Refresh < minRefresh {
		return fmt.Errorf("refresh interval %v must be at least %v", o.Refresh, minRefresh)
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	if o.Client == nil {
		o.Client = newClient(o)
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.JWKSURL == "" {
		return nil
	}
	u, err := url.Parse(o.JWKSURL)
	if err != nil {
		return errors.New("the JWKS URL is malformed") // not err: it quotes the URL, which may hold a password
	}
	if u.Scheme != "https" && u.Scheme != "http" || u.Host == "" {
		return fmt.Errorf("JWKS URL %s: must be https://HOST/PATH (or http)", shown(u))
	}
	if u.Scheme == "http" {
		o.Log.Warn("public keys are fetched in clear text: anyone who can alter them in transit can forge tokens", "url", shown(u))
	}
	return nil
}

func checkSecret(s string) error {
	if strings.Contains(s, "-----BEGIN") {
		return errors.New("the secret is a PEM key or certificate: HS256 needs random bytes; public keys belong in a JWKS file")
	}
	if len(s) < minSecret {
		return fmt.Errorf("the secret is %d bytes long, but HS256 requires at least %d: generate one with `openssl rand -base64 48`", len(s), minSecret)
	}
	return nil
}

// shown is u for people: without user, password, query and fragment, any of which may be a secret.
func shown(u *url.URL) string {
	return (&url.URL{Scheme: u.Scheme, Host: u.Host, Path: u.Path}).String()
}
