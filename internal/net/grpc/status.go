// Package grpc reads and writes the header fields of gRPC: status, message, timeout and pushback. It does no I/O.
package grpc

import (
	"math"
	"strconv"
	"strings"
	"time"
)

// Code is a gRPC status. The zero value says that the exchange is not a gRPC call.
type Code uint8

// The statuses, in the order of their numbers.
const (
	NoCall Code = iota
	OK
	Cancelled
	Unknown
	InvalidArgument
	DeadlineExceeded
	NotFound
	AlreadyExists
	PermissionDenied
	ResourceExhausted
	FailedPrecondition
	Aborted
	OutOfRange
	Unimplemented
	Internal
	Unavailable
	DataLoss
	Unauthenticated
	Awaited // the status will come in the trailers
)

// ParseCode reads a grpc-status. Anything invalid is Unknown, as it is to clients.
func ParseCode(s string) Code {
	if n, err := strconv.ParseUint(s, 10, 16); err == nil && n < uint64(Awaited-OK) {
		return OK + Code(n)
	}
	return Unknown
}

// Number returns the value of grpc-status for a known status.
func (c Code) Number() int { return int(c) - 1 }

// Known reports whether c is a status.
func (c Code) Known() bool { return NoCall < c && c < Awaited }

// Unhealthy reports whether c counts against the endpoint, as 503 and 504 do. Internal and Unknown are usually the call's own fault.
func (c Code) Unhealthy() bool { return c == Unavailable || c == DeadlineExceeded }

// Unserved reports whether the call ended early, so that its duration says nothing about load.
func (c Code) Unserved() bool { return c == Cancelled || c == ResourceExhausted || c.Unhealthy() }

// ServerError reports whether c corresponds to an HTTP 5xx.
func (c Code) ServerError() bool {
	return c == Unknown || c == Unimplemented || c == Internal || c == DataLoss || c.Unhealthy()
}

// IsType reports whether a content type is gRPC's. gRPC-Web does not count.
func IsType(contentType string) bool {
	const name = "application/grpc"
	if len(contentType) < len(name) || !strings.EqualFold(contentType[:len(name)], name) {
		return false
	}
	rest := contentType[len(name):]
	return rest == "" || rest[0] == '+' || rest[0] == ';'
}

// Never is the pushback that tells a client not to try again (gRFC A6).
const Never = -1

// MaxPushback is the longest pushback that clients understand: 24 days.
const MaxPushback = math.MaxInt32 * time.Millisecond

// ParsePushback parses the milliseconds of a grpc-retry-pushback-ms. Anything negative or invalid is Never.
func ParsePushback(v string) time.Duration {
	ms, err := strconv.ParseUint(v, 10, 31)
	if err != nil {
		return Never
	}
	return time.Duration(ms) * time.Millisecond
}

// AppendMessage percent-encodes s for grpc-message.
func AppendMessage[T string | []byte](b []byte, s T) []byte {
	const hex = "0123456789ABCDEF"
	for i := 0; i < len(s); i++ {
		if c := s[i]; c < ' ' || c > '~' || c == '%' {
			b = append(b, '%', hex[c>>4], hex[c&15])
		} else {
			b = append(b, c)
		}
	}
	return b
}

var units = map[byte]time.Duration{'H': time.Hour, 'M': time.Minute, 'S': time.Second, 'm': time.Millisecond, 'u': time.Microsecond, 'n': time.Nanosecond}

// ParseTimeout parses a grpc-timeout. A value too large for a Duration becomes the largest.
func ParseTimeout(s string) (time.Duration, bool) {
	if len(s) < 2 || len(s) > 9 {
		return 0, false
	}
	unit, ok := units[s[len(s)-1]]
	n, err := strconv.ParseUint(s[:len(s)-1], 10, 32)
	if err != nil || !ok {
		return 0, false
	}
	if n > uint64(math.MaxInt64/unit) {
		return math.MaxInt64, true
	}
	return time.Duration(n) * unit, true
}

// AppendTimeout appends d as a grpc-timeout.
func AppendTimeout(b []byte, d time.Duration) []byte {
	const most = 99_999_999
	for _, u := range [...]struct {
		sign byte
		unit time.Duration
	}{{'u', time.Microsecond}, {'m', time.Millisecond}, {'S', time.Second}, {'M', time.Minute}} {
		if n := d / u.unit; n <= most {
			return append(strconv.AppendInt(b, int64(n), 10), u.sign)
		}
	}
	return append(strconv.AppendInt(b, int64(d/time.Hour), 10), 'H')
}
