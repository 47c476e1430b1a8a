package harness

import (
	"bytes"
	"crypto/sha1"
	"encoding/base64"
	"io"
	"net"
	"strings"
	"testing"
	"time"
)

const UpgradeRequest = "GET /ws HTTP/1.1\r\nHost: a.test\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n" +
	"Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n"

// TunnelServer takes one kind of upgrade and then hands the connection over, with what has come on it so far.
func TunnelServer(t *testing.T, serve func(c net.Conn, br io.Reader)) (addr string) {
	t.Helper()
	u := NewUpstream(t)
	u.Begin(func(r *UpRequest) Answer {
		sum := sha1.Sum([]byte(r.Get("Sec-WebSocket-Key") + "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"))
		head := "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: " + r.Get("Upgrade") +
			"\r\nSec-WebSocket-Accept: " + base64.StdEncoding.EncodeToString(sum[:]) + "\r\n\r\n"
		c := r.Conn
		return Answer{Steps: []Step{{Kind: "write", Data: []byte(head)}, {Kind: "call", Call: func(br io.Reader) bool { serve(c.C, br); return false }}}}
	})
	return u.Addr
}

// Frame is an RFC 6455 binary frame of up to 125 bytes, masked as a client must.
func Frame(payload string, masked bool) []byte {
	b := []byte{0x82, byte(len(payload))}
	if !masked {
		return append(b, payload...)
	}
	mask := [4]byte{1, 2, 3, 4}
	b[1] |= 0x80
	b = append(b, mask[:]...)
	for i := range len(payload) {
		b = append(b, payload[i]^mask[i%4])
	}
	return b
}

// EchoFrames answers each masked frame with its payload, unmasked.
func EchoFrames(c net.Conn, br io.Reader) {
	for {
		var head [6]byte
		if _, err := io.ReadFull(br, head[:]); err != nil {
			return
		}
		payload := make([]byte, head[1]&0x7f)
		if _, err := io.ReadFull(br, payload); err != nil {
			return
		}
		for i := range payload {
			payload[i] ^= head[2+i%4]
		}
		c.Write(Frame(string(payload), false))
	}
}

func OpenTunnel(t *testing.T, addr, extra string) *Raw {
	t.Helper()
	c := Dial(t, addr)
	c.Send(UpgradeRequest + extra)
	r := c.Read(3*time.Second, false)
	if r.Status != 101 || !strings.EqualFold(r.Get("Upgrade"), "websocket") || !strings.EqualFold(r.Get("Connection"), "upgrade") {
		t.Fatalf("%s %v %v", r.Line, r.Fields, r.Err)
	}
	if got := r.Get("Sec-WebSocket-Accept"); got != "s3pPLMBiTxaQ9kYGzzhZRbK+xOo=" {
		t.Fatalf("Sec-WebSocket-Accept %q", got)
	}
	return c
}

func ExpectBytes(t *testing.T, c *Raw, want []byte) {
	t.Helper()
	got := make([]byte, len(want))
	c.C.SetReadDeadline(time.Now().Add(3 * time.Second))
	if _, err := io.ReadFull(c.Br, got); err != nil || !bytes.Equal(got, want) {
		t.Fatalf("%q, %v; want %q", got, err, want)
	}
}

// ClosingServer is an endpoint of WebSockets that echoes messages, and answers a Close as a server does.
func ClosingServer(t *testing.T, closes chan<- string) string {
	return TunnelServer(t, func(c net.Conn, br io.Reader) {
		for {
			var head [6]byte
			if _, err := io.ReadFull(br, head[:]); err != nil {
				closes <- "cut"
				return
			}
			payload := make([]byte, head[1]&0x7f)
			if _, err := io.ReadFull(br, payload); err != nil {
				closes <- "cut"
				return
			}
			for i := range payload {
				payload[i] ^= head[2+i%4]
			}
			c.Write(append([]byte{head[0], byte(len(payload))}, payload...))
			if head[0] == 0x88 {
				closes <- string(payload)
				c.Close()
				return
			}
		}
	})
}
