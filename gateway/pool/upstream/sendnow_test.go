//go:build linux && !portable

package upstream

import (
	"bytes"
	"io"
	"net"
	"testing"

	"weir/internal/net/http1"
)

// An endpoint that answers without reading is heard, although the body doesn't fit into the sockets.
func TestSendNowLeavesTheRest(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	nc, err := net.Dial("tcp", ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	far, err := ln.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer far.Close()
	c, err := new(Endpoint).newConn(new(Dial), nc)
	if err != nil || !c.CanSendNow() {
		t.Fatal(err)
	}
	body := bytes.Repeat([]byte("0123456789abcdef"), 4<<20)
	var head http1.Head
	head.EndTarget(append(head.BeginRequest("POST"), '/'), "a")
	head.Length = int64(len(body))
	rest, err := c.SendNow(&head, body)
	if err != nil || len(rest) == 0 {
		t.Fatalf("%d bytes are left, %v", len(rest), err)
	}
	_, _ = io.WriteString(far, "HTTP/1.1 413 \r\nContent-Length: 0\r\n\r\n")
	if h, err := c.ReadHead(); err != nil || h.Status != 413 {
		t.Errorf("%v, %v", h, err)
	}
	c.Release(false)
	got, _ := io.ReadAll(far)
	if _, sent, _ := bytes.Cut(got, []byte("\r\n\r\n")); !bytes.Equal(sent, body[:len(body)-len(rest)]) {
		t.Errorf("%d bytes arrived, and %d of %d were left", len(sent), len(rest), len(body))
	}
}
