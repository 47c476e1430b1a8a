package outcome

import "math"

// Cause is why a client was not served.
type Cause struct {
	Reason string // a token of Weir-Reason, or one of the constants below
	Detail string // for people
	Pool   string // pool that has not responded, or ""
	Kind   Kind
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
	Unanswered    = "unanswered"
	Stalled       = "stalled"
	AppRefusal    = "application"
	FixedResponse = "fixed_response"
)

// refusalRule says what a reason for refusals means. Any reason counts without one.
type refusalRule struct {
	text, advice string
	isIntended   bool    // whether the operator has set it in order to refuse clients
	forProblem   float64 // fewest clients that make a problem
	forNotice    float64 // fewest clients that make a notice, if none were served before
}

var refusalRules = map[string]refusalRule{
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
}

// explain returns the cause in words, and what to do about it.
func (c Cause) explain() (text, advice string) {
	switch c.Reason {
	case ServerError:
		text = "the route's endpoints are returning server errors"
		if c.Detail != "" {
			text += " (" + c.Detail + ")"
		}
		return text, "See the application's log"
	case NoResponse:
		return "the route's endpoints are unreachable, too slow or dropping connections", "Check pool " + c.Pool + " and the access log"
	case Unanswered:
		if c.Detail != "" {
			return "clients gave up waiting for " + c.Detail, "Check whether the service behind that hangs or is overloaded"
		}
		return "clients gave up waiting for pool " + c.Pool, `Check whether it hangs, or set "hold: request" on a route for long polls`
	case Stalled:
		return "the responses of pool " + c.Pool + " stall after their headers",
			`Check whether the application hangs, or set "hold: headers" on a route for streams`
	}
	rule, ok := refusalRules[c.Reason]
	if !ok || c.Kind != Refusal {
		rule = refusalRule{text: "weir responds with " + c.Reason, advice: "See the access log"}
	}
	if c.Detail != "" {
		rule.text += " (" + shorten(c.Detail) + ")"
	}
	return rule.text, rule.advice
}

// shorten leaves room for the rest of an alert's summary.
func shorten(detail string) string {
	const longest = 100
	if letters := []rune(detail); len(letters) > longest {
		return string(letters[:longest]) + "…"
	}
	return detail
}
