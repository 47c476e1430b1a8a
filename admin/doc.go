// Package admin serves the admin API of release c28d375 for a caller's own [Controller]: /api/v1, /metrics, /livez and /readyz.
// Responses are JSON, and errors are application/problem+json (RFC 9457).
//
// Controller is frozen. The gateway itself does not use it: its components bring their own routes to the same server, which
// internal/api/server describes. Endpoints that were added later are therefore not served here.
//
// The package does not listen, speak TLS or keep state. It does not redact what a Controller returns.
package admin
