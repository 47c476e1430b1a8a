package customer

import (
	"testing"

	"pgregory.net/rapid"
)

// The model has two purses: the limit, which is spent first, and the top-ups.
func TestCreditEqualsTwoPurses(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var c Credit
		var count, base, ofLimit, wallet int64
		left := func() int64 { return max(base-ofLimit, 0) + wallet }
		t.Repeat(map[string]func(*rapid.T){
			"spend": func(t *rapid.T) {
				units := rapid.Int64Range(0, left()).Draw(t, "units")
				covered := min(units, max(base-ofLimit, 0))
				count += units
				ofLimit += covered
				wallet -= units - covered
			},
			"top up": func(t *rapid.T) {
				units := rapid.Int64Range(1, 50).Draw(t, "units")
				c = c.Plus(Credit{Units: units, Checkpoint: c.Next(count, base, true)})
				wallet += units
			},
			"change the limit": func(t *rapid.T) {
				base = rapid.Int64Range(0, 200).Draw(t, "limit")
				if c.Number > 0 {
					c.Checkpoint = c.Next(count, base, true)
				}
			},
			"reset": func(*rapid.T) {
				if c.Number > 0 {
					c.Checkpoint = c.Next(count, base, true).Reset()
				}
				count, ofLimit = 0, 0
			},
			"": func(t *rapid.T) {
				if got := max(c.Raise(base)-count, 0); got != left() {
					t.Fatalf("%+v leaves %d at the count %d, want %d", c, got, count, left())
				}
			},
		})
	})
}

func TestOnlyOverdraftsAndCanceledTopUpsAreOwed(t *testing.T) {
	for _, x := range []struct {
		name           string
		canceled, base int64
		overdraws      bool
		want           int64
	}{
		{name: "an excess in shadow mode", base: 10},
		{name: "settle", base: 10, overdraws: true, want: 5},
		{name: "calls just after an upgrade", base: 100, overdraws: true},
		{name: "a canceled top-up", base: 10, canceled: 3, want: 3},
	} {
		c := Credit{Units: 5, Canceled: x.canceled, Checkpoint: Checkpoint{Number: 1, Base: 10}}
		c.Checkpoint = c.Next(20, x.base, x.overdraws)
		if got := c.Owed(); got != x.want {
			t.Errorf("%s: %d units are owed, want %d", x.name, got, x.want)
		}
	}
}
