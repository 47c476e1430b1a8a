package books_test

import (
	"slices"
	"testing"

	"weir/internal/usage/books"
)

// Each set of the numbers 1 to 7 is a bit mask, which is its own model.
func TestNumbers(t *testing.T) {
	numbers := func(mask int) (n books.Numbers) {
		for i := range uint64(7) {
			switch {
			case mask>>i&1 == 0:
			case len(n) > 0 && n.Last() == i:
				n[len(n)-1][1]++
			default:
				n = append(n, [2]uint64{i + 1, i + 1})
			}
		}
		return n
	}
	for a := range 1 << 7 {
		for b := range 1 << 7 {
			if got := numbers(a).Plus(numbers(b)); !slices.Equal(got, numbers(a|b)) {
				t.Fatalf("%v plus %v gives %v", numbers(a), numbers(b), got)
			}
			if got := numbers(a).Minus(numbers(b)); !slices.Equal(got, numbers(a&^b)) {
				t.Fatalf("%v minus %v gives %v", numbers(a), numbers(b), got)
			}
		}
	}
}
