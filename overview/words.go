package overview

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"weir/internal/base/printable"
)

// number has a decimal below 10, and never shows a small value as 0.
func number(x float64) string {
	switch {
	case x > 0 && x < 0.05:
		return "<0.1"
	case x < 10:
		return strings.TrimSuffix(strconv.FormatFloat(x, 'f', 1, 64), ".0")
	}
	s := strconv.FormatFloat(x, 'f', 0, 64)
	for i := len(s) - 3; i > 0; i -= 3 {
		s = s[:i] + "," + s[i:]
	}
	return s
}

func span(d time.Duration) string {
	switch {
	case d < 90*time.Second:
		return fmt.Sprintf("%.0f s", max(1, d.Seconds()))
	case d < 90*time.Minute:
		return fmt.Sprintf("%.0f min", d.Minutes())
	case d < 48*time.Hour:
		return fmt.Sprintf("%.0f h", d.Hours())
	}
	return fmt.Sprintf("%.0f days", d.Hours()/24)
}

// count puts n before the words that fit it. It returns "" for 0.
func count(n int, one, many string) string {
	switch n {
	case 0:
		return ""
	case 1:
		return "1 " + one
	}
	return number(float64(n)) + " " + many
}

// sentences joins the parts that are not empty, and ends each with a period.
func sentences(parts ...string) (text string) {
	for _, p := range parts {
		if p != "" {
			text += " " + strings.TrimSuffix(p, ".") + "."
		}
	}
	return printable.Text(strings.TrimSpace(text))
}
