package pool

import (
	"cmp"
	"strconv"
	"time"

	"weir/gateway/request"
	"weir/gateway/request/clienttimeout"
	"weir/gateway/verdict"
	"weir/internal/base/mono"
	"weir/internal/net/grpc"
	"weir/internal/net/http1"
)

// Deadline says when a response head is due. A client may shorten it with grpc-timeout or X-Request-Timeout. The endpoint is then
// told the remaining time in the same field and notation. [Visit.SetCall] has the rules for gRPC calls.
type Deadline struct {
	Due          mono.Time   // 0: never
	ByClient     bool        // Due is the client's own deadline, not the route's
	TimeoutField http1.Known // in which the client gave a timeout; http1.Other if it gave none

	notation clienttimeout.Notation
	callDeadline
}

func (d *Deadline) latest() mono.Time { return cmp.Or(d.Due, mono.Never) }

// ClientDeadline returns when the client stops waiting, or mono.Never if it does not say.
func ClientDeadline(r *request.Request) mono.Time { return clienttimeout.Deadline(r) }

// readClient shortens d to the client's timeout.
func (d *Deadline) readClient(r *request.Request) {
	var timeout time.Duration
	timeout, d.TimeoutField, d.notation = clienttimeout.Read(r)
	if d.TimeoutField == http1.Other {
		return
	}
	d.clientDue = r.Start.Add(timeout)
	if d.Due == 0 || d.clientDue < d.Due {
		d.Due, d.ByClient = d.clientDue, true
	}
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
	if d.HasCallDeadline() { // Due is only for the response head, but the endpoint would end the whole call then.
		due = d.clientDue
	}
	left := max(time.Millisecond, due.Sub(now))
	switch d.TimeoutField {
	case http1.GRPCTimeout:
		h.End(grpc.AppendTimeout(h.Open("grpc-timeout"), left))
	case http1.XRequestTimeout:
		switch b, ms := h.Open("X-Request-Timeout"), left.Milliseconds(); d.notation {
		case clienttimeout.WholeSeconds:
			h.End(strconv.AppendInt(b, verdict.RoundUp(left, time.Second), 10))
		case clienttimeout.DecimalSeconds:
			h.End(strconv.AppendFloat(b, float64(ms)/1000, 'f', 3, 64))
		case clienttimeout.Millis:
			h.End(append(strconv.AppendInt(b, ms, 10), "ms"...))
		case clienttimeout.Seconds:
			h.End(append(strconv.AppendFloat(b, float64(ms)/1000, 'f', 3, 64), 's'))
		}
	}
}
