package config

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
)

// calendar are the periods that a Window can be.
var calendar = []string{"hour", "day", "week", "month"}

// parseAmount reads 1000 or 5%.
func parseAmount(text string) (Amount, string) {
	if !strings.HasSuffix(text, "%") {
		n, err := strconv.ParseInt(text, 10, 64)
		if err != nil {
			return Amount{}, badAmount(text)
		}
		return Amount{Units: n}, ""
	}
	p, problem := parsePercent(text)
	if problem != "" {
		return Amount{}, strings.Replace(problem, "write 0% to 100%", "write more than 0%, up to 100%", 1)
	}
	p = Percent(math.Round(float64(p)*shareUnit) / shareUnit) // as it prints
	if p == 0 {
		return Amount{}, fmt.Sprintf("%s is out of range: write more than 0%%, up to 100%%", quote(text))
	}
	return Amount{Share: p}, ""
}

func badAmount(text string) string {
	if number := strings.TrimSuffix(text, "percent"); number != text && isNumber(strings.TrimSpace(number)) {
		return fmt.Sprintf("%s is neither a number nor a share: write %s%%", quote(text), strings.TrimSpace(number))
	}
	if count, per, ok := strings.Cut(text, "/"); ok {
		if n, err := strconv.ParseInt(strings.TrimRight(count, " req"), 10, 64); err == nil { // nginx writes 10r/s
			return fmt.Sprintf("%s is not a whole number: write limit: %d and window: %s", quote(text), min(max(n, 1), maxUnits),
				windowAdvice(cmp.Or(meantDuration(per), time.Second)))
		}
	}
	problem := badInteger(text)
	if strings.HasSuffix(problem, "write digits only") {
		problem += ", or a share such as 5%"
	}
	return problem
}

// parseWindow reads 1m, or hour, day, week or month.
func parseWindow(text string) (Window, string) {
	if slices.Contains(calendar, text) {
		return Window{Calendar: text}, ""
	}
	d, problem := parseDuration(text)
	if problem == "" {
		return Window{Every: d}, ""
	}
	if meant := cmp.Or(meantDuration(text), meantDuration(nearest(text, calendar))); meant > 0 {
		problem = fmt.Sprintf("%s is no window: write %s", quote(text), windowAdvice(meant))
	}
	return Window{}, problem
}

// windowAdvice says how to write a window of length d. Quotas take only calendar periods, other algorithms only durations.
func windowAdvice(d time.Duration) string {
	for _, period := range calendar {
		if meantDuration(period) == d {
			return fmt.Sprintf("%s, or %s with algorithm: quota", formatDuration(d), period)
		}
	}
	return formatDuration(d)
}

// String returns the amount as people write it: 1000 or 5%.
func (a Amount) String() string {
	if a.Share != 0 {
		return a.Share.String()
	}
	return strconv.FormatInt(a.Units, 10)
}

// String returns the window as people write it: 1m or month.
func (w Window) String() string {
	if w.Calendar != "" {
		return w.Calendar
	}
	return formatDuration(w.Every)
}
