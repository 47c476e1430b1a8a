package need

import "testing"

// With this many probes, Linux offers dozens of ports twice.
func TestFreePortDoesNotRepeat(t *testing.T) {
	seen := map[int]bool{}
	for range 1000 {
		port := FreePort(t)
		if seen[port] {
			t.Fatalf("got port %d twice", port)
		}
		seen[port] = true
	}
}
