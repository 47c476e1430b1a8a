package printable

import "testing"

func TestCount(t *testing.T) {
	for _, c := range []struct {
		n          int
		noun, want string
	}{
		{0, "route", "0 routes"}, {1, "listener", "1 listener"}, {1, "policy", "1 policy"}, {2, "policy", "2 policies"},
		{2, "API key", "2 API keys"}, {3, "gateway", "3 gateways"}, {2000, "day", "2,000 days"},
	} {
		if got := Count(c.n, c.noun); got != c.want {
			t.Errorf("Count(%d, %q) = %q, want %q", c.n, c.noun, got, c.want)
		}
	}
}

func TestNumber(t *testing.T) {
	for n, want := range map[int]string{0: "0", 999: "999", 1000: "1,000", -100: "-100", -100_000: "-100,000", 1_234_567: "1,234,567"} {
		if got := Number(n); got != want {
			t.Errorf("Number(%d) = %q, want %q", n, got, want)
		}
	}
}

func TestClause(t *testing.T) {
	for n, want := range map[int]string{0: "", 1: "1 key is limited", 1200: "1,200 keys are limited"} {
		if got := Clause(n, "key is limited", "keys are limited"); got != want {
			t.Errorf("Clause(%d) = %q, want %q", n, got, want)
		}
	}
}
