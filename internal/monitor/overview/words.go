package overview

import (
	"fmt"
	"math"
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
	return printable.Number(int64(math.RoundToEven(x)))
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

// sentences joins the parts that are not empty, and ends each with a period unless it is a question.
func sentences(parts ...string) (text string) {
	for _, p := range parts {
		switch {
		case strings.HasSuffix(p, "?"):
			text += " " + p
		case p != "":
			text += " " + strings.TrimSuffix(p, ".") + "."
		}
	}
	return printable.Text(strings.TrimSpace(text))
}
