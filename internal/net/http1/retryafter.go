package http1

import (
	"net/http"
	"strconv"
	"time"
)

// ParseRetryAfter parses seconds or a date (RFC 9110, section 10.2.3).
func ParseRetryAfter(v string, now time.Time) (time.Duration, bool) {
	if s, err := strconv.ParseUint(v, 10, 31); err == nil {
		return time.Duration(s) * time.Second, true
	}
	t, err := http.ParseTime(v)
	if err != nil {
		return 0, false
	}
	return max(0, t.Sub(now)), true
}
