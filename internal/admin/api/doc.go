// Package api is the admin API's contract: one typed [Endpoint] for each method and path. The same value routes and decodes
// a request in the gateway ([Handle]), sends it from a command ([Endpoint.Call]) and describes it ([OpenAPI]).
//
// To add an endpoint, declare it here with its request and response types, and return Handle(endpoint, handler) from the
// Routes method of the component that owns the feature.
//
// # Request types
//
// A request is a struct. Tags say where each field travels, and doc describes it in the OpenAPI document:
//
//	Name  string     `path:"name"`                       // a string or a uint64
//	Limit uint64     `query:"limit" default:"100" min:"1"` // also string, []string and bool; enum:"a,b" lists the values
//	Rest  url.Values `query:"*"`                         // all parameters, unchecked
//	Tag   string     `header:"If-Match"`
//	Body  T          `body:"json"`                       // strict JSON; body:"text" is a []byte in UTF-8, and body:"file" one as it was sent
//
// An endpoint with query fields refuses unknown parameters, so that a misspelled dry_run commits nothing. Every endpoint
// takes note. A request without a body field accepts only an empty body or {}.
//
// Every parameter, and every JSON field of a request or response, needs a doc tag. A test in package app checks this.
//
// Responses are JSON, and errors are application/problem+json (RFC 9457). [ProblemOf] maps an error to its status.
package api
