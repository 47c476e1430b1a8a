//go:build !portable

package shaping

import (
	"net"
	"testing"
)

func TestLoopbackCountsADatagram(t *testing.T) {
	receiver, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer receiver.Close()
	loopback := func() linkBytes {
		totals, err := readInterfaces()
		if err != nil || !totals["lo"].loopback {
			t.Fatalf("readInterfaces() = %v, %v; want a loopback interface", totals, err)
		}
		return totals["lo"]
	}

	const size = 1000
	before := loopback()
	receiver.WriteTo(make([]byte, size), receiver.LocalAddr())
	receiver.ReadFrom(make([]byte, size))
	if after := loopback(); after.sent < before.sent+size || after.received < before.received+size {
		t.Errorf("%d bytes took the totals from %+v to %+v", size, before, after)
	}
}
