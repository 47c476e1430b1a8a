// Package http1 is a strict HTTP/1.x codec: message heads, body framing, chunks and trailers (RFC 9112).
//
// A gateway stands between two parsers that may disagree, so any leniency here can smuggle a request. Nothing is repaired.
// If RFC 9112 allows a recipient to reject a message, it is rejected. Forwarded messages are always rebuilt from parsed parts.
//
// A [Head] is parsed in one pass over the connection's read buffer, and parsing resumes when more bytes arrive. It holds offsets
// rather than copies, so it doesn't allocate in steady state. A [Body] returns views of the same buffer.
// HTTP/2 uses both types too: see [Decoded] and [Body.FromStream].
//
// Beyond grammar errors, it rejects:
//   - Content-Length with Transfer-Encoding, and a repeated Content-Length even if the values are equal
//   - any transfer coding but a single chunked, and Transfer-Encoding in HTTP/1.0
//   - bare CR or LF, folded lines, space around a field name, and control bytes in values
//   - versions other than 1.0 and 1.1, and status codes outside 100 to 599
//
// Deadlines, connection reuse and routing are up to the caller. Only framing and hop-by-hop fields are interpreted.
package http1
