package customer

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Limits on a customer's details.
const (
	MaxDetails     = 16
	MaxDetailBytes = 2048 // for all names and values together
)

var detailName = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9_.-]{0,39}$`)

// CheckDetails returns an error unless a customer can have these details.
func CheckDetails(details map[string]string) error {
	if len(details) > MaxDetails {
		return fmt.Errorf("a customer can have at most %d details, but this one has %d", MaxDetails, len(details))
	}
	isControl := func(r rune) bool { return unicode.IsControl(r) && r != '\n' && r != '\r' }
	size := 0
	for _, name := range slices.Sorted(maps.Keys(details)) {
		value := details[name]
		if !detailName.MatchString(name) {
			return fmt.Errorf("%.50q is not a valid detail name: begin with a letter, and use up to 40 letters, digits and _ . -", name)
		}
		if !utf8.ValidString(value) || strings.ContainsFunc(value, isControl) {
			return fmt.Errorf("the detail %s must be UTF-8 text, with no control characters except line breaks", name)
		}
		size += len(name) + len(value)
	}
	if size > MaxDetailBytes {
		return fmt.Errorf("the details total %d bytes; the limit is %d", size, MaxDetailBytes)
	}
	return nil
}
