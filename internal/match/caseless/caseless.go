// Package caseless reduces a user name or an e-mail address to one spelling, so that the variants which a login accepts share a limit.
package caseless

import (
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/cases"
	"golang.org/x/text/unicode/norm"
)

// maxRounds bounds the passes over a name. Folding can undo NFKC and the reverse, so one pass is not always enough.
const maxRounds = 4

var folder = cases.Fold() // It has no state, so goroutines can share it.

// Normalize returns name in NFKC and in lower case, without white space around it and without invisible characters. Accents stay.
// It does not allocate for printable ASCII without capitals.
//
// Stored counts are keyed by the result, so it must never change.
func Normalize(name string) string {
	if isPrintableASCII(name) {
		return strings.ToLower(strings.Trim(name, " "))
	}
	for range maxRounds {
		before := name
		name = folder.String(norm.NFKD.String(name))
		name = strings.Map(simplify, name)

		// A capital İ becomes i in some languages and databases, and i with a combining dot in others.
		name = strings.ReplaceAll(name, "i\u0307", "i")
		name = strings.TrimSpace(norm.NFKC.String(name))
		if name == before {
			break
		}
	}
	return name
}

func isPrintableASCII(s string) bool {
	for i := range len(s) {
		if s[i] < ' ' || s[i] >= utf8.RuneSelf-1 {
			return false
		}
	}
	return true
}

// simplify drops an invisible character. It also merges the letters that have the same capital, such as i and ı, as SQL's UPPER does.
func simplify(c rune) rune {
	if unicode.In(c, unicode.Cc, unicode.Cf, unicode.Variation_Selector, unicode.Other_Default_Ignorable_Code_Point) {
		return -1
	}
	return unicode.ToLower(unicode.ToUpper(c))
}
