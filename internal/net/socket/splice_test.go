//go:build linux && !portable

package socket

import (
	"bytes"
	"crypto/rand"
	"syscall"
	"testing"
)

func socketPair(t *testing.T) (a, b uintptr) {
	fds, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM|syscall.SOCK_NONBLOCK, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = syscall.Close(fds[0])
		_ = syscall.Close(fds[1])
	})
	return uintptr(fds[0]), uintptr(fds[1])
}

func TestSpliceLosesNothingAndLeavesNothingInItsPipe(t *testing.T) {
	endpoint, from := socketPair(t)
	to, client := socketPair(t)
	room := make([]byte, 50_000)
	spill := func() []byte { return room }
	if sent, spilled := Splice(from, to, len(room), spill); sent+spilled != 0 {
		t.Fatalf("nothing has arrived: %d, %d", sent, spilled)
	}

	// The client reads nothing, so its socket fills up.
	var all, rest []byte
	for len(rest) == 0 && len(all) < 64<<20 {
		piece := make([]byte, len(room))
		rand.Read(piece)
		n, _ := Send(endpoint, piece)
		all = append(all, piece[:n]...)
		sent, spilled := Splice(from, to, len(room), spill)
		if sent+spilled != n {
			t.Fatalf("%d and %d of %d bytes", sent, spilled, n)
		}
		rest = bytes.Clone(room[:spilled])
	}
	var got []byte
	for n, _ := Recv(client, room, 0); n > 0; n, _ = Recv(client, room, 0) {
		got = append(got, room[:n]...)
	}
	if len(rest) == 0 || !bytes.Equal(append(got, rest...), all) {
		t.Errorf("%d bytes came and %d were spilled, which are not the %d that were sent", len(got), len(rest), len(all))
	}

	// The client leaves.
	Disconnect(client, false)
	Send(endpoint, []byte("hello"))
	if sent, spilled := Splice(from, to, 4, spill); sent != 0 || string(room[:spilled]) != "hell" {
		t.Errorf("%d sent, and %q spilled", sent, room[:spilled])
	}
}
