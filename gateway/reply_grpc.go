package gateway

import (
	"math/rand/v2"
	"net/http"
	"strings"
	"time"

	"weir/gateway/pool"
	"weir/gateway/verdict"
	"weir/internal/base/mono"
	"weir/internal/net/grpc"
	"weir/internal/net/http1"
)

// refuseCall starts the head that refuses a gRPC call.
func (x *exchange) refuseCall(v verdict.Verdict, contentType string) *http1.Head {
	h := x.begin(http.StatusOK)
	x.relay.Code = v.GRPCStatus()
	contentType, _, _ = strings.Cut(contentType, ";")
	h.Add("Content-Type", contentType)
	h.AddInt("Grpc-Status", int64(x.relay.Code.Number()))
	b := append(x.body[:0], x.title(v)...)
	if v.Limit != nil {
		b = x.bill.Shortfall.AppendText(appendAllowance(append(b, ": "...), v.Limit))
	} else if v.Detail != "" {
		b = appendAll(b, ": ", v.Detail)
	}
	x.body = b
	h.End(grpc.AppendMessage(h.Open("Grpc-Message"), http1.View(b)))
	x.addRetryDelay(h, v, http1.View(b))
	x.addReason(h, v)
	return h
}

// addRetryDelay tells the client when to retry. gRPC's own retries read the pushback. Applications that make a new call, such as
// OTLP exporters, read RetryInfo, so this call's deadline doesn't matter to it.
func (x *exchange) addRetryDelay(h *http1.Head, v verdict.Verdict, message string) {
	delay, ok := retryDelay(v)
	if !ok {
		return
	}
	left := pool.ClientDeadline(&x.request).Sub(mono.Now())
	h.AddInt("Grpc-Retry-Pushback-Ms", pushback(delay, left))
	if delay != grpc.Never {
		message = strings.ToValidUTF8(message, "?")
		h.End(grpc.AppendRetryInfo(h.Open("Grpc-Status-Details-Bin"), x.relay.Code, message, delay))
	}
}

// retryDelay returns when a refused call may be retried, with jitter, or grpc.Never. Not ok leaves the decision to the client.
func retryDelay(v verdict.Verdict) (delay time.Duration, ok bool) {
	wait, spread, ok := v.RetryWait()
	if wait < 0 {
		return grpc.Never, ok
	}
	return wait + rand.N(max(1, spread)), ok
}

// pushback returns a retry delay in milliseconds (gRFC A6). The client waits within the call, so if it has less time left than
// that, it is told never, and sees the reason now.
func pushback(delay, left time.Duration) int64 {
	if delay < 0 || delay > grpc.MaxPushback || delay >= left {
		return grpc.Never
	}
	return verdict.RoundUp(delay, time.Millisecond)
}
