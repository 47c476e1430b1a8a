// Package h2 implements both ends of an HTTP/2 connection (RFC 9113): frames, header compression, flow control and streams.
//
// [Conn.Serve] is the server. It reads in its caller's goroutine, and passes each request to Options.Handle in another. A [Stream]
// offers plain blocking calls to read the request and write the response. [Client.Serve] is the client. Reserve a stream and
// begin a [Call], which works the same way, except that sending its head never blocks. Heads and trailers are [http1.Head] values
// in both directions, so callers need only one header type.
//
// The types base and stream hold what both ends share. The interface side is where they differ.
//
// Writers append whole frames to the connection's output, and one goroutine sends what has gathered. It yields before its first
// write, so that ready streams share a system call. A stream writes directly only as much as the socket accepts at once. No stream
// therefore blocks in a system call, and every wait can be cancelled. Output is bounded: streams take turns for room, one frame each.
// A peer that provokes more control frames than it reads loses its connection.
//
// Useless work that a peer causes is counted (see floodgate), and too much of it ends the connection.
//
// The package interprets fields only as far as framing and tunnels require. It has no server push and no priorities.
package h2
