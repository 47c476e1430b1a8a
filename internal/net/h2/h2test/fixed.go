// Package h2test has an HTTP/2 server for tests that count allocations, and a client that can send extended CONNECT.
package h2test

import (
	"io"
	"net"

	"golang.org/x/net/http2"
)

// ServeFixed sends the same gRPC response to every request on c, until c fails. It allocates nothing per request.
func ServeFixed(c net.Conn) {
	io.ReadFull(c, make([]byte, len(http2.ClientPreface)))    //nolint:errcheck // the next read tells
	io.WriteString(c, "\x00\x00\x00\x04\x00\x00\x00\x00\x00") //nolint:errcheck // as above
	head, trailers := "\x88\x5f\x10application/grpc", "\x40\x0bgrpc-status\x010"
	in, out := make([]byte, 1<<15), make([]byte, 0, 200)
	frame := func(kind http2.FrameType, flags byte, id []byte, payload string) {
		out = append(out, 0, 0, byte(len(payload)), byte(kind), flags)
		out = append(append(out, id...), payload...)
	}
	for have := 0; ; {
		n, err := c.Read(in[have:])
		if err != nil {
			return
		}
		have += n
		for have >= 9 && have >= 9+int(in[1])<<8+int(in[2]) {
			size := 9 + int(in[1])<<8 + int(in[2])
			if in[3] == byte(http2.FrameHeaders) {
				out = out[:0]
				frame(http2.FrameHeaders, 4, in[5:9], head)
				frame(http2.FrameData, 0, in[5:9], "hello")
				frame(http2.FrameHeaders, 5, in[5:9], trailers)
				c.Write(out) //nolint:errcheck // the read tells
				head, trailers = "\x88\xbf", "\xbe"
			}
			have = copy(in, in[size:have])
		}
	}
}
