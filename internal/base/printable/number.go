package printable

import (
	"fmt"
	"strings"
)

type integer interface {
	~int | ~int32 | ~int64 | ~uint64
}

// Number writes n with a comma between thousands.
func Number[N integer](n N) string { return Grouped(n, ",") }

// Grouped writes n with a separator between thousands.
func Grouped[N integer](n N, separator string) string {
	digits := fmt.Sprintf("%d", n)
	for i := len(digits) - 3; i > 0 && digits[i-1] != '-'; i -= 3 {
		digits = digits[:i] + separator + digits[i:]
	}
	return digits
}

// Plural returns the plural of a regular noun, such as "routes" or "policies".
func Plural(noun string) string {
	if stem, ok := strings.CutSuffix(noun, "y"); ok && !strings.HasSuffix(stem, "a") && !strings.HasSuffix(stem, "e") {
		return stem + "ies"
	}
	return noun + "s"
}

// Count puts a number before a regular singular noun, such as "1 route" or "2,000 policies".
func Count[N integer](n N, noun string) string {
	if n != 1 {
		noun = Plural(noun)
	}
	return Number(n) + " " + noun
}

// Clause puts a number before the words that agree with it, such as "1 key is limited" or "2 keys are limited".
// It returns "" for 0, so that a message can leave the clause out.
func Clause[N integer](n N, one, many string) string {
	switch n {
	case 0:
		return ""
	case 1:
		return "1 " + one
	}
	return Number(n) + " " + many
}
