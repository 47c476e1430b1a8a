package pool

import (
	"fmt"
	"net/http"
	"strconv"
	"time"

	"weir/balancer"
	"weir/gateway/pool/upstream"
	"weir/gateway/verdict"
	"weir/internal/base/mono"
	"weir/internal/net/grpc"
	"weir/internal/net/http1"
	"weir/shaping"
)

// Result is how an attempt ended: with a response head, or with a fault.
type Result struct {
	Status int
	Error  string          // for the log
	Client verdict.Verdict // FaultClient: what the client did wrong, unless it just left
	Fault  Fault
	Sent   bool      // bytes of the request may have reached the endpoint
	Code   grpc.Code // see HeadCode

	UploadEnd  mono.Time // when a streamed request body ended: 0 if there was none, and mono.Never if it had not ended
	ClientLeft bool      // the client stopped waiting before the response began
	Rejected   bool      // the endpoint rejected the pool's client certificate

	rests  bool // the endpoint keeps asking to be left alone, and is rested
	obeyed bool // it is a 429, and the pool has pause_on_429

	isFullBehind bool // whether the endpoint is another weir, and has refused because its own pool is full
}

// Fault is why an attempt got no response head.
type Fault uint8

// The faults.
const (
	NoFault        Fault = iota
	FaultConnect         // no connection; nothing was sent
	FaultHandshake       // TLS failed; nothing was sent
	FaultReset           // the connection ended first
	FaultTimeout         // the deadline passed first
	FaultProtocol        // the response was not valid HTTP
	FaultClient          // the client left, or its body was malformed or too slow
	FaultAborted         // the gateway gave up for a reason of its own
	FaultTunnel          // the endpoint accepts no tunnels over its protocol
	FaultPreempted       // the gateway cancelled it for a request of higher priority
	FaultNoFiles         // the gateway had no file for a connection; nothing was sent
)

// faults says what the balancer and the client are told about each fault.
var faults = [...]struct {
	name    string // error.type of the attempt's span
	outcome balancer.Outcome
	reason  verdict.Reason
	detail  string
}{
	FaultConnect:   {"connect", balancer.Unreachable, verdict.NoEndpoint, "the gateway could not connect to the endpoint"},
	FaultHandshake: {"handshake", balancer.Unreachable, verdict.UpstreamError, "the TLS handshake with the endpoint failed"},
	FaultReset:     {"reset", balancer.Fault, verdict.UpstreamError, "the endpoint closed the connection without responding"},
	FaultTimeout:   {"timeout", balancer.Late, verdict.UpstreamTimeout, "the endpoint did not respond in time"},
	FaultProtocol:  {"protocol", balancer.Fault, verdict.UpstreamError, "the endpoint's response was malformed"},
	FaultClient:    {"client", balancer.Ignore, verdict.ClientGone, "the client disconnected"},
	FaultAborted:   {"aborted", balancer.Ignore, verdict.UpstreamError, "the gateway aborted the request"},
	FaultTunnel:    {"tunnel", balancer.Ignore, verdict.UpstreamError, upstream.ErrNoTunnel.Error()},
	FaultPreempted: {"preempted", balancer.Ignore, verdict.Preempted, "the request was cancelled to make room for a request of higher priority"},
	FaultNoFiles:   {"open_files", balancer.Ignore, verdict.QueueFull, verdict.NoFiles.Detail},
}

// String describes the fault in a sentence.
func (f Fault) String() string { return faults[f].detail }

// Verdict returns what the client is told about the fault; Pass if there is none.
func (r *Result) Verdict() verdict.Verdict {
	if r.Fault == FaultNoFiles {
		return verdict.NoFiles
	}
	if r.Fault == FaultClient && r.Client.Refuses() {
		return r.Client
	}
	return verdict.Verdict{Reason: faults[r.Fault].reason, Detail: r.Fault.String(), Close: r.Fault == FaultClient}
}

// ServerTime returns how long the attempt waited for the endpoint, without the time that the client took to upload its body.
func (r *Result) ServerTime(begun, ended mono.Time) time.Duration {
	if !r.Sent {
		return 0
	}
	return max(0, ended.Sub(max(begun, r.UploadEnd)))
}

// queueVerdicts refuse a request that got no seat.
var queueVerdicts = [...]verdict.Verdict{
	shaping.QueueFull:    {Reason: verdict.QueueFull, Detail: "the pool is at capacity and its queue is full"},
	shaping.Displaced:    {Reason: verdict.QueueFull, Detail: "the pool's queue is full, and this request was dropped to make room for a higher-ranked request"},
	shaping.TooLate:      {Reason: verdict.QueueTimeout, Detail: "the pool's queue is too long for the request to be served in time"},
	shaping.QueueTimeout: {Reason: verdict.QueueTimeout, Detail: "the request timed out in the pool's queue"},
	shaping.Gone:         verdict.Gone,
	shaping.Evicted:      {Reason: verdict.QueueFull, Detail: "the gateway is short of connections or open files, and this pool has the longest queue"},
}

// missVerdicts refuse a request that got no lease.
var missVerdicts = [...]verdict.Verdict{
	balancer.NoEndpoint:  {Reason: verdict.NoEndpoint, Detail: "the pool has no healthy endpoints"},
	balancer.BreakerOpen: {Reason: verdict.BreakerOpen, Detail: "every endpoint's circuit breaker is open"},
	balancer.NoRoom:      {Reason: verdict.QueueFull, Detail: "all of the pool's connections are in use"},
}

func (p *Pool) missVerdict(miss balancer.Miss, now mono.Time) verdict.Verdict {
	v := missVerdicts[miss]
	if miss == balancer.BreakerOpen {
		v.Retry = p.balancer.UntilTrial(now)
	}
	return v
}

// retryOn is a pool's retry.on: the results that call for another attempt.
type retryOn struct {
	faults   [len(faults)]bool
	codes    [grpc.Awaited + 1]bool
	statuses [600]bool
}

var retryCodes = map[string]grpc.Code{
	"grpc-cancelled": grpc.Cancelled, "grpc-deadline-exceeded": grpc.DeadlineExceeded, "grpc-internal": grpc.Internal,
	"grpc-resource-exhausted": grpc.ResourceExhausted, "grpc-unavailable": grpc.Unavailable,
}

func parseRetryOn(names []string) (on retryOn, err error) {
	for _, s := range names {
		switch status, err := strconv.Atoi(s); {
		case s == "connect":
			on.faults[FaultConnect], on.faults[FaultHandshake] = true, true
		case s == "reset":
			on.faults[FaultReset], on.faults[FaultProtocol] = true, true
		case s == "timeout":
			on.faults[FaultTimeout] = true
		case retryCodes[s] != grpc.NoCall:
			on.codes[retryCodes[s]] = true
		case err == nil && status >= 0 && status < len(on.statuses):
			on.statuses[status] = true
		default:
			return on, fmt.Errorf("retry on %q: expected connect, reset, timeout, a status code or a gRPC status", s)
		}
	}
	return on, nil
}

// HeadCode returns what an HTTP/2 response head says about a gRPC call. A call that fails at once has its status there, and no
// body. Otherwise the status is grpc.Awaited in the trailers.
func HeadCode(response *http1.Head, hasBody bool) grpc.Code {
	switch typ, _ := response.Lookup("content-type"); {
	case response.Status != http.StatusOK || !grpc.IsType(http1.View(typ)):
		return grpc.NoCall
	case hasBody:
		return grpc.Awaited
	}
	return grpcStatus(response)
}

func grpcStatus(h *http1.Head) grpc.Code {
	if h != nil {
		if v, ok := h.Lookup("grpc-status"); ok {
			return grpc.ParseCode(http1.View(v))
		}
	}
	return grpc.NoCall
}

// pushback returns how long a gRPC endpoint wants a retry to wait (gRFC A6), or grpc.Never; 0 if it does not say.
func pushback(response *http1.Head) time.Duration {
	if v, ok := response.Lookup("grpc-retry-pushback-ms"); ok {
		return grpc.ParsePushback(http1.View(v))
	}
	return 0
}

// saysPoolIsFull reports whether a response is another weir's refusal for lack of room in one of its pools.
func saysPoolIsFull(response *http1.Head) bool {
	reason, _ := response.Lookup("weir-reason")
	switch http1.View(reason) {
	case verdict.QueueFull.String(), verdict.QueueTimeout.String(), verdict.Shed.String(), verdict.Preempted.String():
		return true
	}
	return false
}

// restAsked returns how long an unavailable endpoint asks to be left alone.
func restAsked(response *http1.Head, c grpc.Code) (time.Duration, bool) {
	if c != grpc.NoCall {
		d := pushback(response)
		return d, d > 0
	}
	if v, ok := response.Lookup("retry-after"); ok {
		return http1.ParseRetryAfter(http1.View(v), time.Now())
	}
	return 0, false
}
