// Package identity names state by everything that gives it its meaning. State survives a reload if its identity does.
package identity

import (
	"crypto/sha256"
	"fmt"
)

// Of returns a SHA-256 of the parts, printed with %v. Quotas on disk and limits shared with other gateways are found by it, so it
// must never change.
func Of(parts ...any) string {
	h := sha256.New()
	for _, p := range parts {
		s := fmt.Sprintf("%v", p)
		fmt.Fprintf(h, "%d:%s,", len(s), s)
	}
	return string(h.Sum(nil))
}
