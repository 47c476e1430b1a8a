// Package credential recognizes the names of credentials: of headers, parameters, dimensions and environment variables.
// It is the first half of the rule for what is secret; config.Secrets adds what a configuration says.
package credential

import "strings"

// maxName is how many bytes of a name are looked at.
const maxName = 64

// marks are the words that make a name a credential's.
var marks = [...]string{
	"auth", "bearer", "cookie", "credential", "jwt", "key", "pass", "pwd", "secret", "session", "signature", "token",
}

// lookalikes begin like a mark, and are none.
var lookalikes = [...]string{"author", "keyword", "passenger", "tokens"}

// Named reports whether a name looks like that of a credential, in any letter case. It does not allocate.
func Named(name string) bool {
	var buf [maxName]byte
	n := copy(buf[:], name)
	for i, c := range buf[:n] {
		if 'A' <= c && c <= 'Z' {
			buf[i] = c + 'a' - 'A'
		}
	}
	lower := buf[:n]
	if string(lower) == "sig" {
		return true
	}
	for i := range lower {
		if rest := lower[i:]; beginsWithAny(rest, marks[:]) && !isLookalike(rest) {
			return true
		}
	}
	return false
}

func isLookalike(text []byte) bool {
	return beginsWithAny(text, lookalikes[:]) && !beginsWith(text, "authori") // authorization
}

func beginsWithAny(text []byte, words []string) bool {
	for _, word := range words {
		if text[0] == word[0] && beginsWith(text, word) {
			return true
		}
	}
	return false
}

func beginsWith(text []byte, word string) bool {
	return len(text) >= len(word) && string(text[:len(word)]) == word
}

// A value's hash is shown as # and hex digits. Views show the first shortDigits of those that logs and the usage store have.
const (
	shortDigits = 12
	longDigits  = 24

	// ShortHash is the length of a hash in a view, with its #.
	ShortHash = 1 + shortDigits
)

// IsHash reports whether text has the form of a value's hash, short or long.
func IsHash(text string) bool {
	digits, ok := strings.CutPrefix(text, "#")
	return ok && (len(digits) == shortDigits || len(digits) == longDigits) && strings.Trim(digits, "0123456789abcdef") == ""
}

// Shorten returns a key, which is values joined by colons, with its hashes in their short form.
func Shorten(key string) string {
	if !strings.Contains(key, "#") {
		return key
	}
	parts := strings.Split(key, ":")
	for i, part := range parts {
		if IsHash(part) {
			parts[i] = part[:ShortHash]
		}
	}
	return strings.Join(parts, ":")
}
