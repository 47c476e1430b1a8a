// Package expr compiles and evaluates users' expressions in CEL (https://cel.dev). No other package imports the CEL library.
//
// An expression sees the request and the dimensions:
//
//	request.method, request.host, request.path     strings
//	request.headers["name"]                        first value of a field, its name in any case
//	request.query["name"]                          first value of a parameter, decoded
//	request.json, request.json_bytes               the JSON body and its size; see [Body]
//	request.tokens.total, …                        the estimate of a model API's call, only in a cost; see [Tokens]
//	request.price                                  what that estimate costs, only in a cost; see [Priced]
//	tenant, user_id, …                             the dimensions by name, as strings
//
// A missing header or parameter is an evaluation error. Guard it with "x-a" in request.headers, has(request.query.page), or
// request.headers[?"x-a"].orValue("none"). A missing dimension is "", so tenant == "acme" cannot fail. The standard functions, the
// strings extension and optional values are available.
//
// # Settle expressions
//
// A settle expression computes a request's final cost. It also sees the response:
//
//	response.status, response.bytes        ints; bytes counts the body sent to the client
//	request.bytes                          int; the request's body as it was received
//	response.server_ms                     int; how long the gateway waited for the endpoint, rounded up
//	response.headers["name"]               first value; the name is case-insensitive
//	response.trailers["name"]              likewise
//	response.json                          a JSON body or stream: response.json.usage.total_tokens
//	response.tokens.total, …               what a model API has reported
//	response.price                         what those tokens cost
//	request.messages, response.messages    message counts of a gRPC call
//
// The result is an int, a double (rounded up) or a string of digits. Whole JSON numbers are ints however they are written; use
// double(response.json.price) for one that may have a fraction. JSON lists can be iterated, objects only accessed by name, and
// neither compared as a whole. Guard missing values with has(response.json.usage) or response.json.?usage.?total_tokens.orValue(1).
//
// # Indexing
//
// Many conditions start like tenant == "acme" && …. [Program.Implies] extracts that equality, so callers can index conditions
// instead of evaluating them all.
//
// # Cost limits
//
// Expressions run on untrusted input for every request. CEL has no recursion or unbounded loops, and four limits cover the rest:
//
//   - Source length and nesting are limited.
//   - The estimated worst case, with 16 KiB strings, must be under 10 billion units of about ten bytes each. That allows a loop
//     over a split path, but not a nested one.
//   - One evaluation may spend 200,000 units. Only programs whose worst case is higher run with the library's meter. Tests compare
//     the estimate with the meter. The others take linear time, so they spend at most twice as much on strings of [MaxValue].
//   - The meter checks after each call, so no call may expand its input much. replace() takes a short literal, and join() and
//     format() are rejected. Regular expressions must be literals, and are compiled once.
//
// Settle expressions are always metered, because the JSON's shape is unknown. Any string over 32 KiB is an error. [Settle.Paths]
// says which values the caller must keep of the body.
//
// # What this package does not do
//
// It has no clock, randomness or state. Expressions cannot list headers or parameters, or see repeated values.
// The caller decides what an error means.
package expr
