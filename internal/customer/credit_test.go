package customer

import (
	"testing"
	"time"

	"pgregory.net/rapid"
)

// The model has two purses: the limit, which is spent first, and the top-ups, which may be in debt.
func TestCreditEqualsTwoPurses(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var c Credit
		var count, base, ofLimit, wallet int64
		left := func() int64 { return max(base-ofLimit, 0) + max(wallet, 0) }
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
				c = c.Plus(Credit{Units: units, Checkpoint: c.Next(count, base)})
				wallet += units
			},
			"cancel a top-up": func(t *rapid.T) {
				units := rapid.Int64Range(0, c.Units).Draw(t, "units")
				c.Units -= units
				c.Canceled += units
				wallet -= units
			},
			"change the limit": func(t *rapid.T) {
				base = rapid.Int64Range(0, 200).Draw(t, "limit")
				if c.Number > 0 {
					c.Checkpoint = c.Next(count, base)
				}
			},
			"reset": func(*rapid.T) {
				if c.Number > 0 {
					c.Checkpoint = c.Next(count, base).Reset()
				}
				count, ofLimit = 0, 0
			},
			"": func(t *rapid.T) {
				if got := max(c.Raise(base)-count, 0); got != left() {
					t.Fatalf("%+v leaves %d at the count %d, want %d", c, got, count, left())
				}
				if got := c.Plus(Credit{Checkpoint: c.Next(count, base)}).Owed(); got != max(-wallet, 0) {
					t.Fatalf("%+v owes %d at the count %d, but the top-ups hold %d", c, got, count, wallet)
				}
			},
		})
	})
}

func TestWhatIsOwed(t *testing.T) {
	c := Credit{Units: 5, Canceled: 3, Checkpoint: Checkpoint{Number: 1, Base: 10}}
	for want, next := range map[int64]Checkpoint{5: c.Next(20, 10), 3: c.NextWithoutDebt(20, 10)} {
		if got := c.Plus(Credit{Checkpoint: next}).Owed(); got != want {
			t.Errorf("after %+v, %d units are owed, want %d", next, got, want)
		}
	}
}

func TestStaleCountCoversNothingTwice(t *testing.T) {
	c := Credit{Units: 5}
	for _, count := range []int64{600, 0, 600} {
		c.Checkpoint = c.Next(count, 1000)
	}
	if c.Covered != 600 {
		t.Errorf("the limit has covered %d of 600 units", c.Covered)
	}
}

func TestRefundAfterADowngradeCreatesNoCredit(t *testing.T) {
	for _, row := range []struct{ base, left, want int64 }{
		{base: 0, left: 10, want: 0},
		{base: 0, left: 7, want: 3},
		{base: 0, left: 0, want: 5},
		{base: 100, left: 70, want: 5},
	} {
		c := Credit{Units: 10, Checkpoint: Checkpoint{Number: 2, Base: row.base, Spent: 40, Covered: 40}}
		if got := c.Refundable(5, row.left); got != row.want {
			t.Errorf("%+v: %d units are refunded", row, got)
		}
	}
}

func TestRequestThroughAnUpgradeAndADowngrade(t *testing.T) {
	c := Credit{Units: 500}
	c.Checkpoint = c.Next(0, 1000)
	began := c.Checkpoint
	c.Checkpoint = c.Next(0, 5000)
	c.Checkpoint = c.Next(3000, 1000)
	if got := c.BaseSince(c.Checkpoint); got != 1000 {
		t.Errorf("a later request is covered up to %d", got)
	}
	c.Checkpoint = c.Cover(LateTally{Updated: time.Unix(1, 0), Base: c.BaseSince(began), Settled: 900})
	if left := c.Raise(1000) - 3900; left != 500 {
		t.Errorf("%d units are left, want the whole top-up", left)
	}
}
