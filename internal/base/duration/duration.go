// Package duration parses the durations that people write in the configuration, in flags and in the API.
//
// weir accepts days but never writes them, because the gateways of older releases read what it writes.
package duration

import (
	"fmt"
	"regexp"
	"strconv"
	"time"
)

var days = regexp.MustCompile(`[0-9.]+d`)

// Parse is time.ParseDuration with the additional unit d, as in 7d or 1d12h. A day always has 24 hours.
func Parse(text string) (time.Duration, error) {
	d, err := time.ParseDuration(days.ReplaceAllStringFunc(text, inHours))
	if err != nil {
		return 0, fmt.Errorf("%.60q is not a duration: use a value such as 30m, 2h or 7d", text)
	}
	return d, nil
}

// inHours rewrites "2d" as hours. It leaves a malformed number for time.ParseDuration to reject.
func inHours(text string) string {
	n, err := strconv.ParseFloat(text[:len(text)-1], 64)
	if err != nil {
		return text
	}
	return strconv.FormatFloat(24*n, 'f', 9, 64) + "h"
}
