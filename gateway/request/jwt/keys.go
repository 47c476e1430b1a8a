package jwt

import (
	"bytes"
	"crypto/sha256"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/MicahParks/jwkset"
	gojwt "github.com/golang-jwt/jwt/v5"

	"weir/internal/files/textfile"
)

const (
	maxSet     = 1 << 20 // bytes of a JWK Set
	maxKeys    = 256     // in a JWK Set, usable ones
	maxTries   = 8       // keys that one token is checked by
	minRSABits = 2048
	maxRSABits = 8192 // a check costs the square of it
)

type digest [sha256.Size]byte

// key is a public key and what it may be used for.
type key struct {
	algs   []string // that it may verify
	kid    string   // may be empty
	issuer string   // the member of that name in Entra ID's keys; may be empty
	public any      // *rsa.PublicKey, *ecdsa.PublicKey or ed25519.PublicKey
	print  digest   // of all of the above
}

// keyring is what tokens are checked with. Immutable.
type keyring struct {
	generation uint64
	secrets    []gojwt.VerificationKey // see secretForms
	keys       []key
	replaced   chan struct{} // closed when another keyring is in force
}

// secretForms returns the HMAC keys that a secret stands for: its text without byte order mark and blanks, and its bytes as
// they were saved. An issuer that reads the same file or variable may use either.
func secretForms(saved string) []gojwt.VerificationKey {
	if saved == "" {
		return nil
	}
	if text, err := textfile.Secret(saved); err == nil && text != saved && checkSecret(text) == nil {
		return []gojwt.VerificationKey{[]byte(text), []byte(saved)}
	}
	return []gojwt.VerificationKey{[]byte(saved)}
}

// choose returns the key or keys that may have signed a token with this header, or a fault. tenant may be empty.
func (r *keyring) choose(alg string, header map[string]any, tenant string) (any, error) {
	if slices.Contains(hmacAlgorithms, alg) {
		if len(r.secrets) == 0 {
			return nil, badAlgorithm
		}
		return gojwt.VerificationKeySet{Keys: r.secrets}, nil
	}
	kid, _ := header["kid"].(string)
	if _, named := header["kid"]; named && kid == "" {
		return nil, badKeyName
	}
	if len(r.keys) == 0 {
		return nil, noKeys
	}
	var fit, match []gojwt.VerificationKey
	var nameless int
	for i := range r.keys {
		k := &r.keys[i]
		if !slices.Contains(k.algs, alg) || !k.signsFor(tenant) {
			continue
		}
		fit = append(fit, k.public)
		if k.kid == "" {
			nameless++
		}
		if k.kid == kid {
			match = append(match, k.public)
		}
	}
	if kid == "" || len(match) == 0 && len(fit) == 1 && nameless == 1 {
		match = fit
	}
	switch {
	case len(match) == 0:
		return nil, unknownKey
	case len(match) > maxTries:
		return nil, ambiguous
	}
	return gojwt.VerificationKeySet{Keys: match}, nil
}

// errPrivate is why a private or shared key is skipped, where people should hear of it.
var errPrivate = errors.New("this is a private key, and anyone who has read it can sign tokens: replace it")

// parseSet returns the usable keys of a JWK Set, sorted, and why each other one was left out. A set without usable keys is
// an error.
func parseSet(text []byte) (keys []key, skipped []error, err error) {
	if text, err = textfile.Decode(text); err != nil {
		return nil, nil, err
	}
	var set struct{ Keys *[]json.RawMessage }
	if err := json.Unmarshal(text, &set); err != nil {
		return nil, nil, fmt.Errorf("not a JWK Set: %w", err)
	}
	if set.Keys == nil {
		return nil, nil, errors.New(`not a JWK Set: "keys" is missing`)
	}
	for i, raw := range *set.Keys {
		k, err := parseKey(raw)
		if err != nil {
			skipped = append(skipped, fmt.Errorf("key %d: %w", i+1, err))
			continue
		}
		if !slices.ContainsFunc(keys, func(o key) bool { return o.print == k.print }) {
			keys = append(keys, k)
		}
		if len(keys) > maxKeys {
			return nil, nil, fmt.Errorf("the JWK Set has more than %d keys", maxKeys)
		}
	}
	if len(keys) == 0 {
		err := errors.New("the JWK Set has no usable key: it needs a public key of type RSA (2048 bits or more), P-256, P-384, P-521 or Ed25519")
		if len(skipped) > 0 {
			err = fmt.Errorf("%w; %w", err, skipped[0])
		}
		return nil, nil, err
	}
	slices.SortFunc(keys, func(a, b key) int { return bytes.Compare(a.print[:], b.print[:]) })
	return keys, skipped, nil
}

// parseKey reads a JWK. Only the key itself, alg, use, key_ops, kid and issuer count; certificates are neither read nor fetched.
func parseKey(raw []byte) (key, error) {
	var m jwkset.JWKMarshal
	if err := json.Unmarshal(raw, &m); err != nil {
		return key{}, errors.New("not a JWK")
	}
	if m.D != "" || m.K != "" || m.P != "" || m.Q != "" || m.KTY == jwkset.KtyOct {
		return key{}, errPrivate
	}
	if m.USE != "" && m.USE != jwkset.UseSig {
		return key{}, errors.New("the key's `use` parameter is not `sig`")
	}
	if len(m.KEYOPS) > 0 && !slices.Contains(m.KEYOPS, jwkset.KeyOpVerify) {
		return key{}, errors.New("the key's `key_ops` parameter does not include `verify`")
	}
	m.X5U, m.X5C, m.X5T, m.X5TS256 = "", nil, "", ""
	m.KEYOPS = nil
	alg := string(m.ALG)
	m.ALG = "" // the library does not know every name
	jwk, err := jwkset.NewJWKFromMarshal(m, jwkset.JWKReadOptions{})
	if err != nil {
		return key{}, fmt.Errorf("%.200s", err.Error())
	}
	k := key{kid: m.KID, public: jwk.Key()}
	if k.algs, err = algorithmsOf(k.public, alg); err != nil {
		return key{}, err
	}
	var extra struct{ Issuer string }
	if json.Unmarshal(raw, &extra) == nil {
		k.issuer = extra.Issuer
	}
	der, err := x509.MarshalPKIXPublicKey(k.public)
	if err != nil {
		return key{}, err
	}
	k.print = sha256.Sum256(fmt.Appendf(der, " %s %q %q", k.algs, k.kid, k.issuer))
	return k, nil
}
