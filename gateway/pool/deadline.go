package pool

import (
	"cmp"
	"strconv"
	"strings"
	"time"

	"weir/gateway/grpc"
	"weir/gateway/request"
	"weir/gateway/verdict"
	"weir/internal/base/mono"
	"weir/internal/net/http1"
)

// Deadline says when a response head is due. A client may shorten it with grpc-timeout or X-Request-Timeout. The endpoint is then
// told the remaining time in the same field and notation. [Visit.SetCall] has the rules for gRPC calls.
type Deadline struct {
	Due          mono.Time   // 0: never
	ByClient     bool        // Due is the client's own deadline, not the route's
	TimeoutField http1.Known // in which the client gave a timeout; http1.Other if it gave none

	notation notation
	callDeadline
}

// notation is how an X-Request-Timeout is written.
type notation uint8

const (
	wholeSeconds   notation = iota // 5
	decimalSeconds                 // 2.5
	millis                         // 250ms
	seconds                        // 1.5s
)

func (d *Deadline) latest() mono.Time { return cmp.Or(d.Due, mono.Never) }

// ClientDeadline returns when the client stops waiting, or mono.Never if it does not say.
func ClientDeadline(r *request.Request) mono.Time {
	var d Deadline
	d.readClient(r)
	return d.latest()
}

// readClient shortens d to the client's timeout. Of two the shorter one counts, and a malformed one is ignored.
func (d *Deadline) readClient(r *request.Request) {
	v, _ := r.Known(http1.GRPCTimeout)
	timeout, found := grpc.ParseTimeout(v)
	if found {
		d.TimeoutField = http1.GRPCTimeout
	}
	v, _ = r.Known(http1.XRequestTimeout)
	if t, n, ok := parseTimeout(v); ok && (!found || t < timeout) {
		timeout, found, d.TimeoutField, d.notation = t, true, http1.XRequestTimeout, n
	}
	if !found {
		return
	}
	d.clientDue = r.Start.Add(timeout)
	if d.Due == 0 || d.clientDue < d.Due {
		d.Due, d.ByClient = d.clientDue, true
	}
}

// parseTimeout parses an X-Request-Timeout of at most a day. Zero is not a timeout: some clients mean "no limit" by it.
func parseTimeout(s string) (time.Duration, notation, bool) {
	unit, n := float64(time.Second), wholeSeconds
	if rest, ok := strings.CutSuffix(s, "ms"); ok {
		s, unit, n = rest, float64(time.Millisecond), millis
	} else if rest, ok := strings.CutSuffix(s, "s"); ok {
		s, n = rest, seconds
	} else if strings.IndexByte(s, '.') >= 0 {
		n = decimalSeconds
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

// TimeoutName returns the name of TimeoutField in lower case, or "".
func (d *Deadline) TimeoutName() string {
	switch d.TimeoutField {
	case http1.GRPCTimeout:
		return "grpc-timeout"
	case http1.XRequestTimeout:
		return "x-request-timeout"
	}
	return ""
}

// AddTimeout adds TimeoutField, if there is one, with the time that is left at now. It never writes zero, which some endpoints
// read as "no limit".
func (d *Deadline) AddTimeout(h *http1.Head, now mono.Time) {
	due := d.Due
	if d.hasCallDeadline() { // Due is only for the response head, but the endpoint would end the whole call then.
		due = d.clientDue
	}
	left := max(time.Millisecond, due.Sub(now))
	switch d.TimeoutField {
	case http1.GRPCTimeout:
		h.End(grpc.AppendTimeout(h.Open("grpc-timeout"), left))
	case http1.XRequestTimeout:
		switch b, ms := h.Open("X-Request-Timeout"), left.Milliseconds(); d.notation {
		case wholeSeconds:
			h.End(strconv.AppendInt(b, verdict.RoundUp(left, time.Second), 10))
		case decimalSeconds:
			h.End(strconv.AppendFloat(b, float64(ms)/1000, 'f', 3, 64))
		case millis:
			h.End(append(strconv.AppendInt(b, ms, 10), "ms"...))
		case seconds:
			h.End(append(strconv.AppendFloat(b, float64(ms)/1000, 'f', 3, 64), 's'))
		}
	}
}
