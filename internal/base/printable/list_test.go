package printable

import "testing"

func TestCount(t *testing.T) {
	for _, c := range []struct {
		n          int
		noun, want string
	}{
		{0, "route", "0 routes"}, {1, "listener", "1 listener"}, {1, "policy", "1 policy"}, {2, "policy", "2 policies"},
		{2, "API key", "2 API keys"}, {3, "gateway", "3 gateways"},
	} {
		if got := Count(c.n, c.noun); got != c.want {
			t.Errorf("Count(%d, %q) = %q, want %q", c.n, c.noun, got, c.want)
		}
	}
}
