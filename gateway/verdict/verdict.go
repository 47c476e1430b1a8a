// Package verdict names every reason for which the gateway answers a request itself. The status, header, body, log line and metric
// of a refusal are all read from one [Verdict], so they can't disagree.
package verdict

import (
	"math/rand/v2"
	"time"

	"weir/internal/net/grpc"
	"weir/limiter"
)

// Reason is the pipeline's answer to "may this request pass, and if not, why". Zero is Pass.
type Reason uint8

// The reasons. Their tokens are what Weir-Reason, logs and metrics show.
const (
	Pass Reason = iota
	Limited
	QueueFull
	QueueTimeout
	BreakerOpen
	NoEndpoint
	NoRoute
	BadRequest
	TooLarge
	UpstreamError
	UpstreamTimeout
	RequestTimeout
	ClientGone
	Internal
	Unauthenticated
	NoStore
	Shed
	Loop
	Forbidden
	Blocked
	Preempted
	Paused
	Misdirected
	reasonCount
)

// Count returns how many reasons there are, including Pass.
func Count() Reason { return reasonCount }

// Reasons is how many reasons come before Forbidden. It is the length of arrays in the released API, so it never grows.
const Reasons = Forbidden

// Only a request that may be sent again as it is gets grpc.Unavailable.
var table = [reasonCount]struct {
	token, title string
	status       int
	code         grpc.Code
}{
	Pass:            {"", "OK", 200, grpc.OK},
	Limited:         {"limited", "Quota exceeded", 429, grpc.ResourceExhausted},
	QueueFull:       {"queue_full", "Queue full", 503, grpc.Unavailable},
	QueueTimeout:    {"queue_timeout", "Queue timeout", 503, grpc.Unavailable},
	BreakerOpen:     {"breaker_open", "Circuit breaker open", 503, grpc.Unavailable},
	NoEndpoint:      {"no_endpoint", "No endpoint is available", 503, grpc.Unavailable},
	NoRoute:         {"no_route", "No route matches", 404, grpc.Unimplemented},
	BadRequest:      {"bad_request", "Bad request", 400, grpc.Internal},
	TooLarge:        {"too_large", "Request too large", 413, grpc.ResourceExhausted},
	UpstreamError:   {"upstream_error", "Upstream error", 502, grpc.Unavailable},
	UpstreamTimeout: {"upstream_timeout", "Upstream timeout", 504, grpc.DeadlineExceeded},
	RequestTimeout:  {"request_timeout", "Request timeout", 408, grpc.DeadlineExceeded},
	ClientGone:      {"client_gone", "Client disconnected", 499, grpc.Cancelled},
	Internal:        {"internal", "Internal error", 500, grpc.Internal},
	Shed:            {"shed", "Overloaded", 503, grpc.Unavailable},
	Loop:            {"loop", "Loop detected", 508, grpc.Internal},
	NoStore:         {"no_store", "Rate limit store unavailable", 503, grpc.Unavailable},
	Unauthenticated: {"unauthenticated", "Invalid token", 401, grpc.Unauthenticated},
	Forbidden:       {"forbidden", "Forbidden", 403, grpc.PermissionDenied},
	Blocked:         {"blocked", "Request blocked", 403, grpc.PermissionDenied},
	Preempted:       {"preempted", "Request preempted", 503, grpc.Unavailable},
	Paused:          {"paused", "Upstream rate limit exceeded", 429, grpc.ResourceExhausted},
	Misdirected:     {"misdirected", "Misdirected request", 421, grpc.FailedPrecondition},
}

// String returns the reason's token; empty for Pass.
func (r Reason) String() string { return table[r].token }

// Title returns the reason in words.
func (r Reason) Title() string { return table[r].title }

// Verdict says why the gateway answers a request itself. The zero value is Pass.
type Verdict struct {
	Reason Reason
	Cause  Cause         // finer reason, or 0
	Close  bool          // the connection can't be used again
	_      [5]byte       // padding, which has Go pass a verdict in memory; `make bench-instructions` shows the cost of spills without it
	Status int           // 0: the reason's usual one
	Detail string        // for people; never holds a secret, or a client's bytes unescaped
	Limit  *Limit        // Limited: the limit that refused
	Retry  time.Duration // Limited, Paused, Shed, QueueFull, QueueTimeout, BreakerOpen: when to come back; may be limiter.Never or limiter.Unknown
}

// Cause tells apart the refusals that share a Reason.
type Cause uint8

// The causes.
const (
	ShortOfMemory     Cause = iota + 1 // QueueFull
	ShortOfJSONMemory                  // QueueFull
	ShortOfFiles                       // QueueFull
	OnBlockList                        // Blocked, by a block instead of an address list
	Unrouted                           // NoRoute, because no route matches
)

// Limit describes a limit to the clients that it refuses.
type Limit struct {
	Policy string
	Quoted string // Policy in quotes
	Allows string // for example "5 per 10s"

	Units  func() int64 // the limit that applies now; nil if it has no fixed number
	Window string       // empty for a concurrency limit

	IsPenalty bool // The client is under the policy's penalty.
}

// Gone is the verdict on a request whose client has left.
var Gone = Verdict{Reason: ClientGone, Close: true}

// Bad returns the verdict on a malformed request.
func Bad(detail string) Verdict { return Verdict{Reason: BadRequest, Detail: detail} }

// Refuses reports whether v is anything but Pass.
func (v Verdict) Refuses() bool { return v.Reason != Pass }

// HTTPStatus returns the status of the refusal.
func (v Verdict) HTTPStatus() int {
	if v.Status != 0 {
		return v.Status
	}
	return table[v.Reason].status
}

// GRPCStatus returns the status that a gRPC client gets instead.
func (v Verdict) GRPCStatus() grpc.Code {
	if v.Reason == Unauthenticated && v.Status != 0 { // there are no keys yet to check the token with
		return grpc.Unavailable
	}
	return table[v.Reason].code
}

// EndedBy says, for the log, who ended a request that did not arrive whole.
func (v Verdict) EndedBy() string {
	if v.Reason == ClientGone {
		return "client: disconnected before the request was complete"
	}
	return "gateway: " + v.Detail
}

// maxSpread bounds the jitter that is added to a retry time, in seconds.
const maxSpread = 60

// RetryAfter returns the seconds for Retry-After, or 0 for no such field. It rounds up and adds jitter, so that refused clients don't
// all come back together.
func (v Verdict) RetryAfter() int64 {
	switch v.Reason {
	case Limited:
		switch v.Retry {
		case limiter.Never:
			return 0
		case limiter.Unknown, limiter.Soon: // when other requests end
			return 1
		}
		s := RoundUp(v.Retry, time.Second)
		if v.Limit != nil && v.Limit.IsPenalty { // Each client's penalty ends at its own time.
			return s
		}
		return max(1, s+rand.Int64N(min(s/10+1, maxSpread)+1))
	case Paused: // This has no jitter, like the server's own header.
		return max(1, RoundUp(v.Retry, time.Second))
	case Unauthenticated:
		if v.Status == 0 { // waiting won't fix a bad token
			return 0
		}
		return 1 + rand.Int64N(3)
	case Shed:
		s := RoundUp(v.Retry, time.Second)
		return max(1, s+rand.Int64N(min(s+1, maxSpread)+1)) // more jitter: clients that return together would be shed again
	case QueueFull, QueueTimeout:
		s := max(1, RoundUp(v.Retry, time.Second))
		return s + rand.Int64N(min(max(2, s/4), maxSpread)+1)
	case BreakerOpen:
		return max(1, RoundUp(v.Retry, time.Second)) + rand.Int64N(3)
	case NoStore, NoEndpoint, Preempted:
		return 1 + rand.Int64N(3)
	}
	return 0
}

// RetryWait returns how long a refused gRPC call must wait to succeed, or grpc.Never, and over how much more to spread the retries.
// It is not ok if the call may have been acted on, or if there is no telling when it will succeed.
func (v Verdict) RetryWait() (wait, spread time.Duration, ok bool) {
	switch v.Reason {
	case Limited, Paused:
		switch d := v.Retry; {
		case d == limiter.Unknown: // when other requests end
			return time.Second, 2 * time.Second, true
		case d == limiter.Never:
			return grpc.Never, 0, true
		default:
			return d, min(d/10+50*time.Millisecond, maxSpread*time.Second), true
		}
	case Shed:
		return v.Retry, min(v.Retry+time.Second, maxSpread*time.Second), true
	case QueueFull, QueueTimeout:
		return max(time.Second, v.Retry), min(max(2*time.Second, v.Retry/4), maxSpread*time.Second), true
	case BreakerOpen:
		return max(time.Second, v.Retry), 2 * time.Second, true
	case NoStore, NoEndpoint, Preempted:
		return time.Second, 2 * time.Second, true
	case Unauthenticated:
		if v.Status != 0 {
			return time.Second, 2 * time.Second, true
		}
		return grpc.Never, 0, true
	case NoRoute, BadRequest, TooLarge, Internal, Loop, Forbidden, Blocked, Misdirected:
		return grpc.Never, 0, true
	}
	return 0, 0, false
}

// RoundUp returns d in whole units, rounded up.
func RoundUp(d, unit time.Duration) int64 { return int64((d + unit - 1) / unit) }

// NoMemory refuses a request for which the gateway has no memory.
var NoMemory = Verdict{Reason: QueueFull, Cause: ShortOfMemory, Detail: "the gateway is short of memory, because too many requests are waiting for this pool or its clients"}

// NoFiles refuses a request for which the gateway can't open a connection. It frees the client's connection too.
var NoFiles = Verdict{Reason: QueueFull, Cause: ShortOfFiles, Detail: "the gateway is short of open files", Close: true}
