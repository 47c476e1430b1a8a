package cost

import "testing"

func TestShortfall(t *testing.T) {
	f := func(s Shortfall, text, members string) {
		t.Helper()
		if got := string(s.AppendText(nil)); got != text {
			t.Errorf("the text is %q, want %q", got, text)
		}
		if got := string(s.AppendMembers(nil)); got != members {
			t.Errorf("the members are %s, want %s", got, members)
		}
	}
	f(Shortfall{}, "", "")
	f(Shortfall{Cause: Spent, Cost: 5, Left: 4}, "; this request costs 5, with 4 left", `,"cost":5,"remaining":4`)
	f(Shortfall{Cause: Spent, IsEstimate: true}, "; this request is charged afterwards, with 0 left", `,"cost":0,"remaining":0`)
	f(Shortfall{Cause: OnlyReserved, IsEstimate: true, Cost: 5},
		"; this request costs an estimated 5, with 0 left, but more may be free soon because running requests have reserved units",
		`,"cost":5,"remaining":0`)
	f(Shortfall{Cause: OnlyReserved, Cost: 5, Left: 5},
		"; this request costs 5, with 5 left, but other gateways hold those units for the moment", `,"cost":5,"remaining":5`)
	f(Shortfall{Cause: Spent, Cost: 1_500_000, Left: 42, Currency: "EUR"},
		"; this request costs 1.50 EUR, with 0.000042 EUR left", `,"cost":1500000,"remaining":42,"currency":"EUR"`)
	f(Shortfall{Cause: TooLarge, Cost: 11, Left: 3, Capacity: 10},
		"; this request costs 11, with 3 left, and waiting will not help because no request may cost more than 10",
		`,"cost":11,"remaining":3`)
}
