// Package jwt verifies bearer tokens and exposes their claims.
//
// A [Verifier] accepts JSON Web Tokens (RFC 7519) in compact form (RFC 7515). HS256, HS384 and HS512 use the configured
// secret. RS, PS and ES at 256, 384 and 512, and EdDSA (also named Ed25519), use a JWK Set (RFC 7517) from a file or URL. A key's
// type, curve and alg decide what it may verify, so a public key is never used as a secret. exp, nbf and iat get 30 s of leeway; iss
// and aud are checked if configured. A token without exp is valid until its key is removed.
//
// # Key selection
//
// A token with a kid is checked only against keys with that kid. As an exception, a sole key for the algorithm is used if it has no
// kid. A token without a kid is checked against all keys for its algorithm, if there are at most 8. Keys supplied by the token
// (jku, jwk, x5u, x5c) are ignored.
//
// # Refresh
//
// [Verifier.Run] rereads the file when it changes, and fetches the URL every [Options.Refresh]. An otherwise valid token that no
// known public key verifies waits up to 4 s for a refresh. Waiting tokens share one fetch, and fetches start at least a second
// apart. Tokens with known keys never wait.
//
// With [Options.Discover], each fetch first reads the issuer's OpenID configuration, so the keys may move to another URL.
//
// If a source is unreachable, broken or has no usable key, the old keys stay. A valid set replaces the previous one, so removed
// keys stop working at once.
//
// # Cost
//
// Checking a signature takes 30 to 150 µs, so results are cached by the token's SHA-256. Valid tokens are cached until exp, for at
// most 5 min, in 16,384 entries and 64 MiB. Invalid ones get 10 s in 1,024 separate entries, so a flood cannot evict valid ones.
// Eviction is random, and a key change invalidates all entries. A cache hit does not allocate.
//
// # What this package does not do
//
// It does not parse the Authorization header, check revocation or certificate chains, or decrypt JWE. It
// ignores jti, sub and typ, and supports no other algorithms. It accepts both forms of an ECDSA signature, (r, s) and (r, n-s). So
// identify callers by claims, never by a token's bytes.
package jwt
