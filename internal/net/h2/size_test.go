package h2

import (
	"strings"
	"testing"

	"weir/internal/net/http1"
)

func TestSizeBoundIsNeverBelowTheSize(t *testing.T) {
	long := strings.Repeat("x", 2000)
	for _, text := range []string{
		"GET / HTTP/1.0\r\n\r\n",
		"POST /" + long + " HTTP/1.1\r\nHost: " + long[:200] + "\r\nContent-Length: 123456789\r\n" + strings.Repeat("A: b\r\n", 90) + "Z: " + long + "\r\n\r\n",
	} {
		h := new(http1.Head)
		h.Reset()
		if n, fault := h.ParseRequest([]byte(text), http1.Limits{Bytes: len(text), Fields: 100}); n == 0 {
			t.Fatal(fault)
		}
		for _, r := range []*Request{{Head: h, Secure: true, TE: true}, {Head: h, Protocol: []byte(long)}} {
			if bound, size := r.sizeBound(), new(encoder).requestSize(r); bound < size {
				t.Errorf("the bound is %d for a size of %d", bound, size)
			}
		}
	}
}
