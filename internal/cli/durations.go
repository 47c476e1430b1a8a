package cli

import (
	"time"

	"weir/internal/base/duration"
	"weir/internal/base/printable"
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

// durationValue is the value of a flag. Unlike pflag's own durations, it accepts days.
type durationValue time.Duration

// durationFlag gives d its default, and returns it as a flag's value.
func durationFlag(d *time.Duration, byDefault time.Duration) *durationValue {
	*d = byDefault
	return (*durationValue)(d)
}

func (d *durationValue) Set(text string) error {
	parsed, err := duration.Parse(text)
	*d = durationValue(parsed)
	return err
}

// String returns "0" for zero, which pflag omits from the help.
func (d *durationValue) String() string {
	if *d == 0 {
		return "0"
	}
	return printable.ExactDuration(time.Duration(*d))
}

func (d *durationValue) Type() string { return "duration" }
