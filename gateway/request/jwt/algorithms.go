package jwt

import (
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rsa"
	"errors"
	"fmt"
	"slices"
	"strings"

	gojwt "github.com/golang-jwt/jwt/v5"
)

// The algorithms by the type of their key (RFC 7518, section 3.1).
var (
	hmacAlgorithms    = []string{"HS256", "HS384", "HS512"}
	rsaAlgorithms     = []string{"RS256", "RS384", "RS512", "PS256", "PS384", "PS512"}
	ecdsaAlgorithms   = []string{"ES256", "ES384", "ES512"} // in the order of curves
	ed25519Algorithms = []string{"EdDSA", "Ed25519"}        // two names of one algorithm (RFC 9864)

	curves = []elliptic.Curve{elliptic.P256(), elliptic.P384(), elliptic.P521()}
)

// ed25519Method is EdDSA under its newer name, which the library lacks.
type ed25519Method struct{ *gojwt.SigningMethodEd25519 }

// Alg returns the name in a token's header.
func (ed25519Method) Alg() string { return "Ed25519" }

func init() {
	method := ed25519Method{gojwt.SigningMethodEdDSA}
	gojwt.RegisterSigningMethod(method.Alg(), func() gojwt.SigningMethod { return method })
}

// algorithmsOf returns the algorithms that a public key may verify. alg is that of its JWK, and may be empty.
func algorithmsOf(public any, alg string) ([]string, error) {
	all, err := algorithmsOfType(public)
	switch {
	case err != nil || alg == "":
		return all, err
	case !slices.Contains(all, alg):
		return nil, fmt.Errorf("the `alg` parameter does not match the key, which supports %s", strings.Join(all, ", "))
	case slices.Contains(ed25519Algorithms, alg):
		return all, nil
	}
	return []string{alg}, nil
}

func algorithmsOfType(public any) ([]string, error) {
	switch k := public.(type) {
	case *rsa.PublicKey:
		if n := k.N.BitLen(); n < minRSABits || n > maxRSABits {
			return nil, fmt.Errorf("the RSA key has %d bits: only %d to %d are accepted", n, minRSABits, maxRSABits)
		}
		if k.N.Bit(0) == 0 || k.E < 3 || k.E&1 == 0 {
			return nil, errors.New("not an RSA key: modulus and exponent must be odd")
		}
		return rsaAlgorithms, nil
	case *ecdsa.PublicKey:
		if i := slices.Index(curves, k.Curve); i >= 0 {
			return ecdsaAlgorithms[i : i+1], nil
		}
	case ed25519.PublicKey:
		return ed25519Algorithms, nil
	}
	return nil, errors.New("this key type is not supported")
}
