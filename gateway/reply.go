package gateway

import (
	"cmp"
	"net/http"
	"strconv"
	"strings"
	"time"
	"unsafe"

	"weir/gateway/relay"
	"weir/gateway/request"
	"weir/gateway/request/modelapi"
	"weir/gateway/verdict"
	"weir/internal/base/mono"
	"weir/internal/config"
	"weir/internal/net/grpc"
	"weir/internal/net/http1"
	"weir/limiter"
)

// begin starts the head of a response that the gateway makes itself.
func (x *exchange) begin(status int) *http1.Head {
	x.request.EnterNow(request.StageResponse)
	x.status = status
	sent := x.statusForProxy(status)
	x.head.BeginResponse(sent, http.StatusText(sent))
	if x.forNginx() && status >= http.StatusMultipleChoices {
		x.head.AddInt("Weir-Status", int64(status))
	}
	relay.AddDate(&x.head)
	return &x.head
}

// reply sends such a response, and returns Pass: the request is answered.
func (x *exchange) reply(h *http1.Head, body []byte) verdict.Verdict {
	out := &x.relay.Outcome
	out.Status = x.status
	x.relay.BillOwnReply(h, int64(len(body)))
	if out.Reason == verdict.Pass {
		x.bill.LeaveSeats()
	}
	out.BytesOut, _ = x.client.Reply(h, body, out.Reason)
	return verdict.Verdict{}
}

// refuse tells the client why it is refused, in the form that it reads: problem+json, a line of text, or a gRPC status.
func (x *exchange) refuse(v verdict.Verdict) {
	r, out := &x.request, &x.relay.Outcome
	out.Reason, x.limit = v.Reason, v.Limit
	out.Cause = v.Cause
	x.detail = v.Detail
	if x.owesNothing() { // now, so that the client's next request finds its units back
		x.bill.Refund(mono.Now())
	}
	if v.Reason == verdict.RequestTimeout {
		out.Failure = v.EndedBy()
	}
	if v.Reason == verdict.ClientGone && x.client.CutOff() {
		out.Failure = "gateway: the shutdown ended the request before its response"
	}
	if v.Close {
		x.client.CloseAfter()
	}

	var h *http1.Head
	var b []byte
	accept, _ := r.Known(http1.Accept)
	asked, _ := r.Header("content-type")
	isCall := r.HTTP2 && grpc.IsType(asked) || strings.HasPrefix(asked, "application/grpc-web")
	status, retryAfter := v.HTTPStatus(), v.RetryAfter()
	own := x.ownRefusal(status)
	page := x.errorPage(status)
	var fixedBody string
	switch {
	case isCall && !x.forwardAuth: // another proxy would take this 200 for consent
		h = x.refuseCall(v, asked)
	case r.Credentials.Service.Refuses():
		h = x.begin(r.Credentials.Service.Status)
		x.addReason(h, v)
		b = append(x.body[:0], r.Credentials.Service.Body...)
	case own != nil:
		h = x.beginOwnRefusal(own)
		x.addReason(h, v)
		fixedBody = own.Body
	case page != nil:
		h = x.begin(status)
		x.addReason(h, v)
		fixedBody = addPage(h, page)
	case strings.HasPrefix(accept, "text/plain") && !x.forNginx():
		h, b = x.refuseInText(v)
	case v.Reason == verdict.Limited && v.Limit != nil && !x.forNginx():
		h, b = x.refuseAtLimit(&v, retryAfter)
	default:
		h, b = x.beginProblem(v)
		b = x.appendViolation(b, &v)
		b = x.appendError(b, &v, retryAfter)
		b = x.endProblem(b)
		x.addBodyField(h, b)
	}

	x.relay.AddLimits(h)
	if retryAfter > 0 {
		h.AddInt("Retry-After", retryAfter)
		x.bill.DelayReset(h, retryAfter)
	}
	if x.sleepsInVain(&v) {
		h.Add("X-Should-Retry", "false")
	}
	if v.Reason != verdict.Limited || r.Credentials.Challenge != nil {
		x.addChallenge(h, v)
	}
	if r.Credentials.Service != nil && out.Code == grpc.NoCall {
		x.addServiceFields(h)
	}
	if x.Route != nil {
		x.addRouteFields(h)
	}
	if b != nil {
		x.body = b
	} else if fixedBody != "" {
		b = readOnly(fixedBody)
	}
	x.reply(h, b)
}

// readOnly returns the bytes of a fixed response without a copy.
func readOnly(body string) []byte { return unsafe.Slice(unsafe.StringData(body), len(body)) }

// addReason adds the fields that mark a response as a refusal.
func (x *exchange) addReason(h *http1.Head, v verdict.Verdict) {
	h.Add("Cache-Control", "no-store")
	if x.snapshot.Conf.Headers.Reason {
		reason := append(h.Open("Weir-Reason"), v.Reason.String()...)
		if v.Limit != nil {
			reason = appendAll(reason, "; policy=", v.Limit.Quoted)
		}
		h.End(reason)
	}
}

// refuseInText starts the head of a refusal in one line of text, and returns its body.
func (x *exchange) refuseInText(v verdict.Verdict) (*http1.Head, []byte) {
	h := x.begin(v.HTTPStatus())
	h.Add("Content-Type", "text/plain; charset=utf-8")
	x.addReason(h, v)
	b := append(x.body[:0], x.title(v)...)
	if v.Limit != nil {
		b = x.bill.Shortfall.AppendText(appendAll(b, " (policy ", v.Limit.Policy, ")"))
	} else if v.Detail != "" {
		b = appendAll(b, ": ", v.Detail)
	}
	return h, append(b, '\n')
}

// beginProblem starts the head and the body of a refusal by RFC 9457. A limit's has the type and the member that the RateLimit
// draft defines, and it ends inside the string of its detail.
func (x *exchange) beginProblem(v verdict.Verdict) (*http1.Head, []byte) {
	h := x.begin(v.HTTPStatus())
	if x.isForModelAPI() { // The Node SDKs of Gemini and Ollama parse no other type.
		h.Add("Content-Type", "application/json")
	} else {
		h.Add("Content-Type", "application/problem+json")
	}
	x.addReason(h, v)
	kind := "about:blank"
	if x.dialect() == modelapi.Anthropic { // Some clients of that API read no error with another type.
		kind = "error"
	} else if v.Reason == verdict.Limited {
		kind = "https://iana.org/assignments/http-problem-types#quota-exceeded"
	}
	b := appendAll(x.body[:0], `{"type":"`, kind, `","title":"`, x.title(v), `","status":`)
	b = strconv.AppendInt(b, int64(x.status), 10)
	b = appendAll(b, `,"reason":"`, v.Reason.String(), `"`)
	if v.Limit != nil {
		b = appendAllowance(append(b, `,"detail":"`...), v.Limit)
	} else if v.Detail != "" {
		b = strconv.AppendQuote(append(b, `,"detail":`...), v.Detail)
	}
	return h, b
}

// refuseAtLimit renders a limit's refusal by RFC 9457. In a flood, it reuses the parts that are the same for all clients.
func (x *exchange) refuseAtLimit(v *verdict.Verdict, retryAfter int64) (*http1.Head, []byte) {
	if x.refusal == nil {
		x.refusal = new(preparedRefusal)
	}
	p := x.refusal
	kind := refusalKind{
		limit:        v.Limit,
		status:       v.Status,
		showsReason:  x.snapshot.Conf.Headers.Reason,
		forModelAPI:  x.isForModelAPI(),
		dialect:      x.dialect(),
		hasShortfall: x.bill.Shortfall.Cause != 0,
	}
	now := x.request.Arrived().Add(x.bill.Waited())
	isOutdated := p.of != kind || now >= p.until
	if isOutdated {
		h, b := x.beginProblem(*v)
		p.keep(kind, now, h, b)
	}
	if isOutdated || kind.hasShortfall || kind.dialect == modelapi.Gemini { // Gemini's error has the retry delay.
		p.errorMember = x.appendError(p.errorMember[:0], v, retryAfter)
	}

	x.request.EnterNow(request.StageResponse)
	h := p.resume()
	x.status = h.Status
	b := x.appendViolation(append(x.body[:0], p.body...), v)
	return h, x.endProblem(append(b, p.errorMember...))
}

// appendViolation ends the detail of a limit's refusal, and appends the members that differ from request to request.
func (x *exchange) appendViolation(b []byte, v *verdict.Verdict) []byte {
	if v.Limit == nil {
		return b
	}
	b = append(x.bill.Shortfall.AppendText(b), `","violated-policies":[`...)
	b = append(x.bill.AppendViolated(b, v.Limit), ']')
	b = x.bill.Shortfall.AppendMembers(b)
	if v.Retry != limiter.Never && v.Retry != limiter.Unknown {
		b = strconv.AppendInt(append(b, `,"retry_after_ms":`...), verdict.RoundUp(v.Retry, time.Millisecond), 10)
	}
	return b
}

// endProblem appends the last member.
func (x *exchange) endProblem(b []byte) []byte {
	b = append(b, `,"request_id":"`...)
	b = append(b, x.request.ID()...)
	return append(b, "\"}\n"...)
}

// appendError appends the member error, which is all that some SDKs of model APIs show of a refusal.
// Stripe's SDK for Node takes a response without it for a success.
func (x *exchange) appendError(b []byte, v *verdict.Verdict, retryAfter int64) []byte {
	dialect := x.dialect()
	if dialect == modelapi.Ollama {
		return x.appendMessage(append(b, `,"error":`...), v)
	}
	b = x.appendMessage(append(b, `,"error":{"message":`...), v)
	b = dialect.AppendMembers(b, modelapi.Refusal{Status: v.HTTPStatus(), Reason: v.Reason.String(), RetrySeconds: retryAfter})
	return append(b, '}')
}

func (x *exchange) dialect() modelapi.Dialect {
	if !x.isForModelAPI() {
		return modelapi.OpenAI
	}
	return x.Route.apis.DialectOf(x.request.NormalPath, &x.request)
}

// appendMessage appends the whole reason for a refusal as one JSON string.
func (x *exchange) appendMessage(b []byte, v *verdict.Verdict) []byte {
	b = append(b, '"')
	switch {
	case v.Limit != nil:
		b = x.bill.Shortfall.AppendText(appendAllowance(b, v.Limit))
	case v.Detail == "":
		b = append(b, x.title(*v)...)
	default:
		b = appendAll(b, x.title(*v), ":")
		quote := len(b)
		b = strconv.AppendQuote(b, v.Detail)
		b[quote] = ' ' // The string is open already.
		return b
	}
	return append(b, '"')
}

func appendAllowance(b []byte, l *verdict.Limit) []byte {
	return appendAll(b, "policy ", l.Policy, " allows ", l.Allows)
}

// sleepsInVain reports whether the client is an SDK like OpenAI's or Anthropic's, and should not retry. Those sleep for all of
// Retry-After within the call, even until next month.
func (x *exchange) sleepsInVain(v *verdict.Verdict) bool {
	isLong := v.Retry == limiter.Never || v.Retry != limiter.Unknown && v.Retry > time.Minute
	isCertain := v.Reason == verdict.Limited || v.Reason == verdict.Paused || v.Reason == verdict.BreakerOpen
	return isCertain && isLong && x.isModelSDK()
}

func (x *exchange) isForModelAPI() bool { return x.Route != nil && x.Route.apis != nil }

// isModelSDK reports whether the client is OpenAI's or Anthropic's SDK. Gemini's and Ollama's show any body as it is.
func (x *exchange) isModelSDK() bool { return x.request.Next(modelapi.SDKHeader, 0) >= 0 }

func appendAll(b []byte, parts ...string) []byte {
	for _, s := range parts {
		b = append(b, s...)
	}
	return b
}

// addRouteFields adds the route's fields to a response that the configuration doesn't describe.
func (x *exchange) addRouteFields(h *http1.Head) {
	t := x.Route.Transform
	t.Refusal.AddTo(h, &x.request)
	if x.Preflight {
		t.CORS.AddPreflightFields(h, &x.request, x.relay.Reason == verdict.Pass)
	} else if t.CORS != nil {
		t.CORS.AddFields(h, &x.request)
	}
}

// abort ends a request after a panic: with a 500 if no response has begun, else by cutting it.
func (x *exchange) abort() {
	x.relay.Abort()
	if x.relay.Status == 0 {
		x.refuse(verdict.Verdict{Reason: verdict.Internal, Close: true})
		return
	}
	x.relay.Reason, x.relay.Failure = verdict.Internal, "panic"
	x.client.Cut()
}

// answerItself answers a request that needs no pool.
func (x *exchange) answerItself() verdict.Verdict {
	switch c := x.Route.Conf; {
	case x.Preflight, x.LastHop:
		h := x.begin(http.StatusNoContent)
		x.relay.AddLimits(h)
		x.addRouteFields(h)
		return x.reply(h, nil)
	case c.Redirect != nil:
		h := x.begin(c.Redirect.Status)
		to, v := x.Route.Transform.AppendLocation(h.Open("Location"), &x.request)
		if v.Refuses() {
			return v
		}
		h.End(to)
		x.relay.AddFields(h)
		return x.reply(h, nil)
	default:
		return x.respond(c.Respond, 0)
	}
}

// answerByEntry sends the fixed response of a split entry.
func (x *exchange) answerByEntry(c *config.Respond) verdict.Verdict {
	if x.request.Caller.Proof == request.Preflight { // A preflight has no credentials, so it must not get the content.
		c = &config.Respond{Status: c.Status}
	}
	return x.respond(c, 0)
}

// answerByFallback sends the route's fixed fallback in place of a refusal, which is still what metrics and the log show.
func (x *exchange) answerByFallback(v verdict.Verdict) verdict.Verdict {
	x.relay.Reason, x.limit, x.substituted = v.Reason, v.Limit, true
	x.relay.Cause = v.Cause
	x.detail = v.Detail
	x.relay.Route = x.Route.Transform // A split entry's headers are meant for its own responses.
	fixed := *x.Route.Conf.Fallback.Respond
	fixed.Status = cmp.Or(fixed.Status, v.HTTPStatus())
	return x.respond(&fixed, v.RetryAfter())
}

// fallBackIfLimited sends the route's fixed fallback if that replaces a limit's refusal. Otherwise it returns v.
func (x *exchange) fallBackIfLimited(v verdict.Verdict) verdict.Verdict {
	if v.Reason == verdict.Limited && x.Route.FallsBack[v.Reason] && x.Route.fallback == nil {
		return x.answerByFallback(v)
	}
	return v
}

// beginFixed starts the head of a response that the configuration spells out.
func (x *exchange) beginFixed(c *config.Respond) *http1.Head {
	h := x.begin(c.Status)
	for _, f := range c.Headers {
		h.Add(f.Name, f.Value)
	}
	if c.Body != "" && h.Next("content-type", 0) < 0 {
		h.Add("Content-Type", c.ContentType())
	}
	return h
}

// respond sends a response that the configuration spells out. An error gets a Retry-After of retryAfter seconds, unless that
// is 0 or the route sets its own.
func (x *exchange) respond(c *config.Respond, retryAfter int64) verdict.Verdict {
	h := x.beginFixed(c)
	body := c.Body
	if body == "" && h.Next("content-type", 0) < 0 {
		if page := x.errorPage(c.Status); page != nil {
			body = addPage(h, page)
		}
	}
	x.relay.AddFields(h)
	if retryAfter > 0 && c.Status >= http.StatusBadRequest && h.Next("retry-after", 0) < 0 {
		h.AddInt("Retry-After", retryAfter)
		x.bill.DelayReset(h, retryAfter)
	}
	return x.reply(h, readOnly(body))
}

func (x *exchange) redirectToHTTPS() verdict.Verdict {
	r := &x.request
	if r.Host() == "" {
		return verdict.Bad("cannot redirect to HTTPS because the request has no Host header")
	}
	h := x.begin(http.StatusPermanentRedirect)
	to := appendAll(h.Open("Location"), "https://", r.Host())
	if port := x.client.Listener.RedirectPort; port != 443 {
		to = strconv.AppendInt(append(to, ':'), int64(port), 10)
	}
	path := strings.TrimPrefix(r.SentPath, "*")
	if r.Irregular != nil { // Its route may need it untouched.
		path = r.Irregular.Sent
	}
	to = append(to, path...)
	if r.RawQuery != "" {
		to = appendAll(to, "?", r.RawQuery)
	}
	h.End(to)
	return x.reply(h, nil)
}
