package outcome

import (
	"cmp"
	"math"
	"strings"

	"weir/internal/base/printable"
)

// Cause is why a client was not served.
type Cause struct {
	Reason string // a token of Weir-Reason, or one of the constants below
	Detail string // for people
	Pool   string // pool that has not responded, or ""
	Kind   Kind

	CalledPool string // full pool that refuses the calls which the failing service makes, or ""
}

// Kind says how the judge counts a cause.
type Kind uint8

// The kinds. The zero value means that the client was served.
const (
	Error     Kind = iota + 1 // an error that nobody has intended
	Departure                 // a client that left while it was waiting
	Refusal                   // a deliberate refusal
)

// The reasons that Weir-Reason has no token for.
const (
	ServerError   = "server_error"
	NoResponse    = "no_response"
	TimedOut      = "timed_out"
	CutOff        = "cut_off"
	Unanswered    = "unanswered"
	Stalled       = "stalled"
	AppRefusal    = "application"
	FixedResponse = "fixed_response"

	CertificateRejected = "certificate_rejected"
)

// reasonRule says what a reason means. Any reason for refusals counts without one.
type reasonRule struct {
	text, advice string
	isIntended   bool    // whether the operator has set it in order to refuse clients
	forProblem   float64 // fewest clients that make a problem
	forNotice    float64 // fewest clients that make a notice, if none were served before
}

var reasonRules = map[string]reasonRule{
	"no_route":        {text: "no route matches their requests", advice: "Check the routes' hosts and paths with weir explain"},
	"unauthenticated": {text: "their credentials are refused", advice: "Check the route's auth, and the audience and keys of its issuer"},
	"forbidden":       {text: "their requests are forbidden", advice: "Check the allow and deny lists, scopes and plans with weir explain"},
	"too_large":       {text: "their requests are too large", advice: "Check the size limits of the listener and the route"},
	"bad_request":     {text: "their requests are malformed", advice: "Check the listener's tls and proxy_protocol against the load balancer"},
	"blocked":         {text: "a block refuses them", advice: "List the blocks with weir blocks", isIntended: true},
	FixedResponse:     {text: "they get a fixed response", advice: "Check the route's respond, and its match", isIntended: true},

	// A client at its own limit is routine.
	"limited": {text: "they are over a limit", advice: "Check the policy's limit and dimensions", forProblem: several, forNotice: several},

	// Some applications refuse most requests on every day.
	AppRefusal: {text: "the application refuses them", advice: "Check its log, and the route's pool, rewrite and headers",
		forProblem: several, forNotice: math.Inf(1)},

	// These come from package tls. A load balancer's TLS checks also leave their connections unused.
	"handshake":      {text: "their TLS handshakes fail", advice: "Check the listener's certificate, TLS settings and proxy_protocol"},
	"unused":         {text: "they disconnect once they have seen the certificate", advice: "Check its names and its chain", forNotice: many},
	"proxy_protocol": {text: "the PROXY header is refused or missing", advice: "Check the listener's proxy_protocol, and trusted_proxies"},
	"limit":          {text: "the listener is full", advice: "Raise its limits.connections"},
	"per_ip":         {text: "they have too many connections", advice: "Check the listener's limits.connections_per_ip, and trusted_proxies"},

	// These are failures of endpoints. POOL stands for the pool's name.
	ServerError: {text: "the route's endpoints are returning server errors", advice: "See the application's log"},
	NoResponse:  {text: "the route's endpoints are unreachable, drained or dropping connections", advice: "Check pool POOL and the access log"},
	TimedOut:    {text: "pool POOL is not responding in time", advice: "Check whether the application hangs, or raise the route's timeout"},
	CutOff:      {text: "the responses of pool POOL break off after their headers", advice: "Check whether the application crashes or restarts"},
	Unanswered:  {text: "clients gave up waiting for pool POOL", advice: `Check whether it hangs, or set "hold: request" on a route for long polls`},
	Stalled: {text: "the responses of pool POOL stall after their headers",
		advice: `Check whether the application hangs, or set "hold: headers" on a route for streams`},
	CertificateRejected: {text: "the endpoints of pool POOL reject weir's client certificate",
		advice: "Check that the pool's tls.cert is valid for client authentication, and that the endpoints trust its issuer"},
}

// explain returns the cause in words, and what to do about it.
func (c Cause) explain() (text, advice string) {
	if c.CalledPool != "" {
		return "pool " + c.CalledPool + " is too full to serve the application's own calls", "Check that pool with weir backpressure"
	}
	if c.Reason == Unanswered && c.Detail != "" {
		return "clients gave up waiting for " + c.Detail, "Check whether the service behind that hangs or is overloaded"
	}
	rule := cmp.Or(reasonRules[c.Reason], reasonRule{text: "weir responds with " + c.Reason, advice: "See the access log"})
	text = strings.Replace(rule.text, "POOL", c.Pool, 1)
	if c.Detail != "" {
		text += " (" + printable.Cut(c.Detail, 100) + ")" // The rest of an alert's summary needs room too.
	}
	return text, strings.Replace(rule.advice, "POOL", c.Pool, 1)
}
