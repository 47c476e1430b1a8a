package limits

import (
	"net"
	"testing"
	"time"

	"weir/tests/harness"
)

// TestNetwork: a rule holds in its direction and only there, and processes can be started in a space.
func TestNetwork(t *testing.T) {
	nw := harness.NewNetwork(t, 3)
	ping := func(from, to int) bool {
		var in, out net.PacketConn
		harness.NoError(t, nw.Spaces[to].Do(func() (err error) {
			in, err = net.ListenPacket("udp4", nw.Spaces[to].Addr()+":5000")
			return err
		}))
		defer in.Close()
		harness.NoError(t, nw.Spaces[from].Do(func() (err error) {
			out, err = net.ListenPacket("udp4", nw.Spaces[from].Addr()+":0")
			return err
		}))
		defer out.Close()
		_, err := out.WriteTo([]byte("ping"), in.LocalAddr())
		harness.NoError(t, err)
		in.SetReadDeadline(time.Now().Add(200 * time.Millisecond))
		n, _, err := in.ReadFrom(make([]byte, 10))
		return err == nil && n == 4
	}
	f := func(from, to int, want bool) {
		t.Helper()
		if got := ping(from, to); got != want {
			t.Errorf("%d to %d: arrives %v, want %v", from, to, got, want)
		}
	}
	f(0, 1, true)
	f(1, 2, true)
	nw.OneWay(0, 1, harness.Rule{Loss: 1})
	f(0, 1, false)
	f(1, 0, true)
	f(0, 2, true)
	nw.Rule(-1, -1, harness.Rule{Delay: 50 * time.Millisecond})
	start := time.Now()
	f(0, 1, true)
	if d := time.Since(start); d < 50*time.Millisecond || d > 150*time.Millisecond {
		t.Errorf("delay of 50 ms took %v", d)
	}
}
