// Package seal encrypts the values of the control store that may hold a secret.
//
// A sealed value is "sealed:1:KEYID:" and the base64 of a nonce and an AES-256-GCM ciphertext. The entry's key is authenticated, so
// a value cannot be moved to another entry. The nonce is an HMAC of the entry's key and text, so sealing the same text again changes
// nothing in the store. The store learns a text's length, and whether an entry returns to an earlier text.
package seal

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"
)

const (
	mark      = "sealed:"
	format    = mark + "1:"
	nonceSize = 12
)

var (
	// ErrNoKey means that there is no key to seal with.
	ErrNoKey = errors.New("the value may contain a secret, but there is no key to encrypt it: " +
		"set control.seal_keys on every gateway to a key from weir keygen")

	errOtherKey = errors.New("the value is encrypted with a key that this gateway does not have: add that key to control.seal_keys")
	errFormat   = errors.New("the value is encrypted in a newer format: upgrade this gateway")
	errDamaged  = errors.New("the encrypted value is damaged or belongs to another entry: set it again")
)

// Keys seals with its first key and opens with any. It is safe for concurrent use. A nil Keys has no key.
type Keys struct {
	prefix   string // of the values that this key seals
	aead     cipher.AEAD
	nonceKey []byte
	next     *Keys
}

// New derives keys from random secrets, which may also serve other purposes. It skips empty ones.
func New(secrets ...[]byte) *Keys {
	for i, secret := range secrets {
		if len(secret) > 0 {
			b := must(hkdf.Key(sha256.New, secret, nil, "weir control seal 1", 32+32+8))
			return &Keys{aead: must(cipher.NewGCM(must(aes.NewCipher(b[:32])))), nonceKey: b[32:64],
				prefix: fmt.Sprintf("%s%x:", format, b[64:]), next: New(secrets[i+1:]...)}
		}
	}
	return nil
}

func must[T any](v T, err error) T {
	if err != nil {
		panic("BUG: derive a sealing key: " + err.Error())
	}
	return v
}

// Seal encrypts the text of the entry with that key. The only error is [ErrNoKey].
func (k *Keys) Seal(key, text string) (string, error) {
	if k == nil {
		return "", ErrNoKey
	}
	mac := hmac.New(sha256.New, k.nonceKey)
	fmt.Fprintf(mac, "%d:%s%s", len(key), key, text)
	nonce := mac.Sum(nil)[:nonceSize:nonceSize]
	return k.prefix + base64.RawStdEncoding.EncodeToString(k.aead.Seal(nonce, nonce, []byte(text), []byte(key))), nil
}

// Open returns the text of the entry with that key. A value that is not sealed is returned as it is.
func (k *Keys) Open(key, value string) (string, error) {
	switch {
	case !Sealed(value):
		return value, nil
	case !strings.HasPrefix(value, format):
		return "", errFormat
	case k == nil:
		return "", errOtherKey
	case !strings.HasPrefix(value, k.prefix):
		return k.next.Open(key, value)
	}
	b, err := base64.RawStdEncoding.DecodeString(value[len(k.prefix):])
	if err != nil || len(b) < nonceSize {
		return "", errDamaged
	}
	text, err := k.aead.Open(nil, b[:nonceSize], b[nonceSize:], []byte(key))
	if err != nil {
		return "", errDamaged
	}
	return string(text), nil
}

// Sealed reports whether a value is encrypted.
func Sealed(value string) bool { return strings.HasPrefix(value, mark) }

// Stale reports whether a value is sealed with one of the keys after the first. Seal it again before that key is removed.
func (k *Keys) Stale(value string) bool {
	return k != nil && k.next != nil && !strings.HasPrefix(value, k.prefix) && (strings.HasPrefix(value, k.next.prefix) || k.next.Stale(value))
}
