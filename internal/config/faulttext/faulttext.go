// Package faulttext formats the values that errors and warnings about a configuration quote.
package faulttext

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// Quote returns s in double quotes, escaped, and cut if it is long.
func Quote(s string) string {
	if r := []rune(s); len(r) > 80 {
		s = string(r[:77]) + "..."
	}
	return fmt.Sprintf("%q", s)
}

var plainValue = regexp.MustCompile(`^[\w/.]([\w/.: -]*[\w/.])?$`)

// Pastable returns s as it must be written in YAML, also inside { } and [ ].
func Pastable(s string) string {
	if plainValue.MatchString(s) && !strings.Contains(s, ": ") {
		return s
	}
	return strconv.Quote(s)
}

// FirstFew lists the first names, for a message.
func FirstFew(names []string) string {
	const shown = 5
	if len(names) > shown {
		names = append(names[:shown:shown], "…")
	}
	return strings.Join(names, ", ")
}
