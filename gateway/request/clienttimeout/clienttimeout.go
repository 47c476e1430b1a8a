// Package clienttimeout reads the timeout that a client gives in grpc-timeout or X-Request-Timeout.
package clienttimeout

import (
	"strconv"
	"strings"
	"time"

	"weir/gateway/request"
	"weir/internal/base/mono"
	"weir/internal/net/grpc"
	"weir/internal/net/http1"
)

// Notation is how an X-Request-Timeout is written.
type Notation uint8

// The notations.
const (
	WholeSeconds   Notation = iota // 5
	DecimalSeconds                 // 2.5
	Millis                         // 250ms
	Seconds                        // 1.5s
)

// Read returns a request's timeout, and the field that has it, or http1.Other. Of two the shorter one counts, and a malformed one is ignored.
func Read(r *request.Request) (timeout time.Duration, field http1.Known, n Notation) {
	v, _ := r.Known(http1.GRPCTimeout)
	timeout, found := grpc.ParseTimeout(v)
	v, _ = r.Known(http1.XRequestTimeout)
	switch t, n, ok := Parse(v); {
	case ok && (!found || t < timeout):
		return t, http1.XRequestTimeout, n
	case found:
		return timeout, http1.GRPCTimeout, 0
	}
	return 0, http1.Other, 0
}

// Deadline returns when the client stops waiting, or mono.Never if it does not say.
func Deadline(r *request.Request) mono.Time {
	if timeout, field, _ := Read(r); field != http1.Other {
		return r.Start.Add(timeout)
	}
	return mono.Never
}

// Parse parses an X-Request-Timeout of at most a day. Zero is not a timeout: some clients mean "no limit" by it.
func Parse(s string) (time.Duration, Notation, bool) {
	unit, n := float64(time.Second), WholeSeconds
	if rest, ok := strings.CutSuffix(s, "ms"); ok {
		s, unit, n = rest, float64(time.Millisecond), Millis
	} else if rest, ok := strings.CutSuffix(s, "s"); ok {
		s, n = rest, Seconds
	} else if strings.IndexByte(s, '.') >= 0 {
		n = DecimalSeconds
	}
	if len(s) == 0 || len(s) > 16 || strings.Trim(s, "0123456789.") != "" {
		return 0, 0, false
	}
	f, err := strconv.ParseFloat(s, 64)
	d := time.Duration(f * unit)
	if err != nil || f*unit > float64(24*time.Hour) || d == 0 {
		return 0, 0, false
	}
	return d, n, true
}
