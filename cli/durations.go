package cli

import (
	"time"

	"weir/internal/printable"
)

// readableMS formats a duration that the API gives in milliseconds.
func readableMS[N int64 | float64](ms N) string {
	return printable.Duration(time.Duration(ms * N(time.Millisecond)))
}

// readableDuration formats a duration that the API gives as text. A word such as "none" is returned as is.
func readableDuration(text string) string {
	d, err := time.ParseDuration(text)
	if err != nil {
		return text
	}
	return printable.Duration(d)
}
