//go:build !portable

package shaping

import "testing"

func TestParseNetDev(t *testing.T) {
	totals, err := parseNetDev("Inter-|   Receive\n face |bytes\n" +
		"    lo: 5 1 0 0 0 0 0 0 5 1 0 0 0 0 0 0\n" +
		"  eth0:12345678901 2 0 0 0 0 0 0 77 3 0 0 0 0 0 0\n")
	if err != nil || len(totals) != 2 || !totals["lo"].loopback || totals["eth0"] != (linkBytes{received: 12345678901, sent: 77}) {
		t.Error(totals, err)
	}
	for _, text := range []string{"eth0: 1 2", "eth0: x 0 0 0 0 0 0 0 1"} {
		if _, err := parseNetDev(text); err == nil {
			t.Errorf("%q was accepted", text)
		}
	}
}
