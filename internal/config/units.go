package config

import (
	"encoding/json"
	"errors"
	"regexp"
	"strconv"
)

// This file lets a limit be written as a size.

// Units is a limit or a burst in a request to the API. JSON has it as a number, or as a size such as "10GiB".
type Units int64

// SizePattern matches a number with the unit of a size.
const SizePattern = `^[0-9]+(B|KiB|MiB|GiB|TiB)$`

// meantSize also matches mistakes such as 10GB, so that they get a size's advice. It doesn't match 10k or 10M.
var meantSize = regexp.MustCompile(`^[0-9][0-9.,]* ?(?i:[kmgt]?i?b)$`)

func hasSizeUnit(text string) bool { return meantSize.MatchString(text) }

// ParseUnits reads a whole number, or a size such as 10GiB.
func ParseUnits(text string) (Units, error) {
	if !hasSizeUnit(text) {
		n, err := strconv.ParseInt(text, 10, 64)
		if err != nil {
			return 0, errors.New(quote(text) + " is neither a whole number nor a size such as 10GiB")
		}
		return Units(n), nil
	}
	size, problem := parseSize(text)
	if problem != "" {
		return 0, errors.New(problem)
	}
	return Units(size), nil
}

// UnmarshalJSON implements json.Unmarshaler.
func (u *Units) UnmarshalJSON(data []byte) (err error) {
	var text string
	if json.Unmarshal(data, &text) != nil || !hasSizeUnit(text) {
		return json.Unmarshal(data, (*int64)(u))
	}
	*u, err = ParseUnits(text)
	return err
}
