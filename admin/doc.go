// Package admin serves the operator's HTTP interface: /api/v1, /metrics, /livez and /readyz. It sees the gateway only as a
// [Controller]. Responses are JSON, and errors are application/problem+json (RFC 9457).
//
// Every request passes these gates in order:
//
//  1. Without tokens, the peer must be on loopback, and Host must be an IP address or localhost (403). This stops DNS rebinding.
//  2. Cross-site browser requests are refused, by Sec-Fetch-Site or Origin (403).
//  3. With tokens, all but /livez, /readyz and the console's files need a bearer token (401). Token hashes are compared in constant time.
//  4. The path (404) and the method (405) must exist.
//  5. The role must suffice (403). Validating needs an admin, because it reads the files that the body names.
//  6. The body needs the right media type (415), size (413), syntax (400) and values (422).
//
// Changes, role refusals and panics are logged. A panic gives 500, and the gateway keeps running.
//
// # Policies
//
// A policy's text goes unchanged to the configuration decoder, so its faults have lines and columns. ETags are strong. PUT and
// DELETE take If-Match; without it the last write wins. GET takes If-None-Match.
//
// # Checks
//
// POST /api/v1/check lets a service without a gateway in front spend against the limits. Spending needs the role checker or admin,
// so that a dashboard's token cannot use up a client's limit. A viewer may send checks of zero tokens, so here gate 5 follows gate 6.
//
// A single check gets 200 or 429. A batch gets 200, and its checks are charged one by one, in order. Checks are counted in metrics
// and not logged. Their keys are not secret: they appear in URLs and logs.
//
// # What this package does not do
//
// It does not listen, speak TLS or keep state. It does not redact what a Controller returns.
package admin
