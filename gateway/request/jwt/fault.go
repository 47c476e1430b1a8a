package jwt

import (
	"errors"

	gojwt "github.com/golang-jwt/jwt/v5"
)

// fault is why a token is refused: one fixed line for people, without anything the client sent.
type fault string

func (f fault) Error() string { return string(f) }

const (
	tooLong      fault = "the token is longer than 1 MiB"
	notCompact   fault = "the token is not a JWT in compact form: header.claims.signature, each in base64url"
	encrypted    fault = "the token is encrypted; only signed tokens are accepted"
	nested       fault = "the token contains another token; nested tokens are not accepted"
	critical     fault = "the token's header requires extensions (crit, b64) that are not supported"
	badKeyName   fault = "the token's key ID (kid) is empty or not a string"
	badAlgorithm fault = "the token's algorithm is not accepted"
	badSignature fault = "the token's signature is invalid"
	badClaim     fault = "a token claim has the wrong type or is out of range"
	tooManyClaim fault = "the token's claims are too large"
	missing      fault = "the token is missing a required claim: iss or aud"
	badIssuer    fault = "the token is from a different issuer"
	badTenant    fault = "the token is from a different tenant"
	badAudience  fault = "the token is for a different audience"
	expired      fault = "the token has expired"
	notYet       fault = "the token is not valid yet"
	unknownKey   fault = "the token is signed with an unknown key"
	ambiguous    fault = "the token needs a key ID (kid) because too many keys could match it"
	noKeys       fault = "no JWT keys have been loaded yet"
)

// ErrNoKeys means that no public key has been loaded yet. The token may be valid.
var ErrNoKeys error = noKeys

// ErrExpired means that the token has a valid signature, and has expired.
var ErrExpired error = expired

// curable reports whether fetching the keys again may help. A new key without a kid, or with a reused one, shows as a bad
// signature.
func (f fault) curable() bool { return f == unknownKey || f == noKeys || f == badSignature }

// lasts reports whether the same token will be refused for the same reason as long as the keys stay the same.
func (f fault) lasts() bool { return f != unknownKey && f != noKeys && f != notYet }

// explain turns an error of the library into a fault. looked says whether a key was looked for, which is after the library
// accepted the algorithm.
func explain(err error, looked bool) fault {
	var f fault
	is := func(target error) bool { return errors.Is(err, target) }
	switch {
	case errors.As(err, &f):
		return f
	case is(gojwt.ErrTokenMalformed):
		return notCompact
	case is(gojwt.ErrTokenUnverifiable), is(gojwt.ErrTokenSignatureInvalid) && !looked:
		return badAlgorithm
	case is(gojwt.ErrTokenSignatureInvalid):
		return badSignature
	case is(gojwt.ErrInvalidType):
		return badClaim
	case is(gojwt.ErrTokenExpired):
		return expired
	case is(gojwt.ErrTokenInvalidAudience):
		return badAudience
	case is(gojwt.ErrTokenInvalidIssuer):
		return badIssuer
	case is(gojwt.ErrTokenRequiredClaimMissing):
		return missing
	case is(gojwt.ErrTokenNotValidYet), is(gojwt.ErrTokenUsedBeforeIssued):
		return notYet
	}
	return badClaim
}
