package gateway

import (
	"cmp"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"time"

	"weir/gateway/request"
	"weir/gateway/verdict"
	"weir/internal/base/mono"
	"weir/internal/net/grpc"
	"weir/internal/net/socket"
	"weir/internal/telemetry"
	"weir/internal/telemetry/otlp"
)

// briefStage is the time below which a stage gets no span. Attempts always get one.
const briefStage = time.Millisecond

var spanBuffers = sync.Pool{New: func() any { return new(otlp.Spans) }}

// errorType names the failure of a request, or returns "" if it did not fail on the server's side.
func (x *exchange) errorType() string {
	switch out := &x.relay.Outcome; {
	case out.Reason == verdict.ClientGone:
	case out.Status >= 500:
		return strconv.Itoa(out.Status)
	case out.CallFailed():
		return grpcErrorType(out.Code)
	case out.Failure != "" && x.broke():
		return out.Reason.String()
	}
	return ""
}

func grpcErrorType(c grpc.Code) string { return "grpc_" + strconv.Itoa(c.Number()) }

// exportSpans makes the spans of an ended request, with the attributes of OpenTelemetry's HTTP conventions.
func (x *exchange) exportSpans(to *otlp.Exporter, e *telemetry.Entry, end mono.Time) {
	r, s := &x.request, spanBuffers.Get().(*otlp.Spans)
	defer spanBuffers.Put(s)
	s.Reset()

	// Other machines' spans go by the wall clock as it is now, which may have been set since the gateway started.
	wall, now := time.Now(), mono.Now()
	span := otlp.Span{Trace: r.Trace.ID, Flags: r.Trace.Flags | telemetry.FlagSampled, State: r.Tracestate(),
		Start: wall.Add(r.Start.Sub(now)), End: wall.Add(end.Sub(now))}
	x.addRequestSpan(s, span, e)

	span.Parent = r.Trace.Span
	attempts := 0
	for i := range r.Stages {
		stage, until := &r.Stages[i], end
		if i+1 < len(r.Stages) {
			until = r.Stages[i+1].Start
		}
		span.Start, span.End = wall.Add(stage.Start.Sub(now)), wall.Add(until.Sub(now))
		if stage.Name == request.StageAttempt {
			x.addAttemptSpan(s, span, stage, attempts)
			attempts++
		} else if until.Sub(stage.Start) >= briefStage {
			span.ID, span.Name, span.Kind = telemetry.NewSpanID(), stage.Name, otlp.Internal
			s.Begin(&span)
			if stage.Name == request.StageLimits {
				s.Text("weir.policy", cmp.Or(e.DelayedBy, e.Policy))
			}
			s.End()
		}
	}
	to.Export(s)
}

func (x *exchange) addRequestSpan(s *otlp.Spans, span otlp.Span, e *telemetry.Entry) {
	r, pattern, failure := &x.request, "", x.errorType()
	if x.Route != nil {
		pattern = cmp.Or(x.Route.Conf.Match.Path, "/*")
	}
	span.ID, span.Parent, span.RemoteParent = r.Trace.Span, r.Trace.Parent, r.Trace.Parent != [8]byte{}
	span.Kind, span.Failed, span.Error = otlp.Server, failure != "", cmp.Or(e.Error, e.Reason)
	beginHTTPSpan(s, &span, e.Method, pattern)
	addResponse(s, e.Status, x.relay.Code, failure)
	addServer(s, r.Authority, r.HTTPS)
	s.Text("http.route", pattern)
	s.Text("url.scheme", x.relay.Scheme())
	s.Text("url.path", e.Path)
	s.Text("url.query", withoutValues(e.Query))
	version := strings.TrimPrefix(e.Proto, "HTTP/")
	if version != "1.0" {
		version = strings.TrimSuffix(version, ".0")
	}
	s.Text("network.protocol.version", version)
	if !r.Rules.HidesClient {
		s.Text("client.address", r.ClientText())
	}
	s.Text("user_agent.original", e.UserAgent)
	s.Int("http.request.body.size", e.BytesIn)
	s.Int("http.response.body.size", e.BytesOut)

	s.Text("weir.request_id", e.RequestID)
	s.Text("weir.route", e.Route)
	s.Text("weir.auth", e.Auth)
	s.Text("weir.customer", e.Customer)
	s.Text("weir.plan", e.Plan)
	s.Text("weir.key_id", e.KeyID)
	s.Text("weir.pool", e.Pool)
	s.Text("weir.endpoint", e.Endpoint)
	s.Text("weir.cache", e.Cache)
	s.Text("weir.priority", e.Priority)
	s.Text("weir.policy", cmp.Or(e.Policy, e.DelayedBy))
	s.Text("weir.reason", e.Reason)
	s.Millis("weir.queue_ms", e.Queue)
	s.Millis("weir.limit_wait_ms", e.Limit)
	s.Int("weir.cost", e.Cost)
	for _, c := range e.Charges {
		s.Int("weir.charge."+c.Policy, c.Units)
	}
	for _, d := range e.Dimensions {
		s.Text("weir.dimension."+d.Name, d.Value)
	}
	s.End()
}

func (x *exchange) addAttemptSpan(s *otlp.Spans, span otlp.Span, a *request.Stage, earlier int) {
	failure, scheme := a.Fault, "http://"
	if a.Status >= 400 {
		failure = strconv.Itoa(a.Status)
	} else if a.Code.Known() && a.Code.Number() != 0 {
		failure = grpcErrorType(a.Code)
	}
	if a.TLS {
		scheme = "https://"
	}
	span.ID, span.Kind, span.Failed, span.Error = a.Span, otlp.Client, failure != "", a.Error
	beginHTTPSpan(s, &span, x.relay.SentMethod(), "")
	addResponse(s, a.Status, a.Code, failure)
	addServer(s, a.Address, a.TLS)
	x.request.Scratch = x.relay.AppendPath(x.request.Scratch[:0])
	s.Text("url.full", scheme+socket.Authority(a.Address)+string(x.request.Scratch))
	if earlier > 0 {
		s.Int("http.request.resend_count", int64(earlier))
	}
	s.Text("weir.pool", a.Pool)
	s.Text("weir.endpoint", a.Endpoint)
	s.End()
}

// beginHTTPSpan names a span and starts it. Clients can invent methods, so unknown ones share a name.
func beginHTTPSpan(s *otlp.Spans, span *otlp.Span, method, pattern string) {
	name, original := method, ""
	switch method {
	case "GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS", "CONNECT", "TRACE", "QUERY":
	default:
		name, method, original = "HTTP", "_OTHER", method
	}
	span.Name = strings.TrimSpace(name + " " + pattern)
	s.Begin(span)
	s.Text("http.request.method", method)
	s.Text("http.request.method_original", original)
}

func addResponse(s *otlp.Spans, status int, code grpc.Code, failure string) {
	if status != 0 {
		s.Int("http.response.status_code", int64(status))
	}
	if code.Known() {
		s.Int("rpc.grpc.status_code", int64(code.Number()))
	}
	s.Text("error.type", failure)
}

func addServer(s *otlp.Spans, authority string, secure bool) {
	if path, ok := socket.UnixPath(authority); ok {
		s.Text("server.address", path)
		return
	}
	u, usual := url.URL{Host: authority}, 80
	if secure {
		usual = 443
	}
	if port, _ := strconv.Atoi(cmp.Or(u.Port(), "0")); authority != "" {
		s.Text("server.address", u.Hostname())
		s.Int("server.port", int64(cmp.Or(port, usual)))
	}
}

// withoutValues keeps only the names in a query. Any value may be a credential, and traces often go to another company.
func withoutValues(query string) string {
	if query == "" {
		return ""
	}
	params := strings.SplitN(query, "&", 32)
	for i, p := range params {
		params[i] = "REDACTED"
		if name, _, ok := strings.Cut(strings.TrimRight(p, "="), "="); ok { // a trailing = may be base64 padding
			params[i] = name + "=REDACTED"
		}
	}
	return strings.Join(params, "&")
}
