package alerts

import (
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"weir/internal/base/credential"
	"weir/internal/base/duration"
	"weir/internal/telemetry/finding"
)

const maxSilence = 366 * 24 * time.Hour

// SilenceLease is how long a receiver's copy of a silence may last without being renewed.
const SilenceLease = time.Hour

var labelNames = []string{
	"kind", "severity", "anomaly", "cause", "certificate", "endpoint", "gateway", "journal", "key", "overflow", "peer",
	"plan", "policy", "pool", "route", "secret", "sink", "source", "tenant",
}

// Silence holds back the first message of the alerts that have all its labels.
type Silence struct {
	ID    string    `json:"id" doc:"The silence's ID."`
	Match Labels    `json:"match" doc:"The labels that an alert must have to be silenced. A value ending in * matches by prefix."`
	Until time.Time `json:"until" doc:"When the silence expires."`
	Who   string    `json:"who" doc:"The name of the admin token that created the silence."`
	Note  string    `json:"note,omitempty" doc:"The reason for the silence."`
}

// SilenceRequest asks for a silence. It has either For or Until.
type SilenceRequest struct {
	Match Labels    `json:"match" doc:"The labels that an alert must have to be silenced. A value ending in * matches by prefix."`
	For   string    `json:"for,omitempty" doc:"How long the silence lasts, such as 30m, 2h or 7d, up to one year. Required unless the 'until' field is set."`
	Until time.Time `json:"until,omitzero" doc:"When the silence expires, at most one year from now. Can't be combined with a duration."`
	Note  string    `json:"note,omitempty" doc:"The reason for the silence."`
}

// Silence validates r and returns a silence with a new ID.
func (r SilenceRequest) Silence(now time.Time) (s Silence, err error) {
	if len(r.Match) == 0 {
		return s, errors.New(`the "match" field is empty: specify a label such as {"pool": "api"}, or use {"kind": "*"} to match every alert`)
	}
	for name, value := range r.Match {
		switch {
		case !slices.Contains(labelNames, name):
			err = fmt.Errorf("unknown alert label %.60q: use one of %s", name, strings.Join(labelNames, ", "))
		case value == "" || value != bounded(value):
			err = fmt.Errorf("%s needs a value of 1 to %d printable characters", name, maxText)
		case name == "kind" && !strings.HasSuffix(value, "*"):
			err = finding.CheckAlertKind(value)
		case name == "severity" && !matches(value, Warning) && !matches(value, Critical):
			err = errors.New("severity must be warning or critical")
		}
		if err != nil {
			return s, fmt.Errorf("match: %w", err)
		}
	}
	if (r.For == "") == r.Until.IsZero() {
		return s, errors.New(`a silence needs an expiry: set either "for" (such as 2h) or "until", but not both`)
	}
	if r.For != "" {
		length, err := duration.Parse(r.For)
		if err != nil {
			return s, fmt.Errorf("for: %w", err)
		}
		r.Until = now.Add(length)
	}
	if left := r.Until.Sub(now); left <= 0 || left > maxSilence {
		return s, errors.New("a silence must expire in the future, at most one year from now")
	}
	return Silence{ID: newID(), Match: r.Match, Until: r.Until.UTC()}, nil
}

func newID() string { return strings.ToLower(rand.Text()[:12]) }

func matches(pattern, value string) bool {
	pattern, value = credential.Shorten(pattern), credential.Shorten(value)
	prefix, wild := strings.CutSuffix(pattern, "*")
	return value == pattern || wild && value != "" && strings.HasPrefix(value, prefix)
}

// silencedBy returns the ID of a silence that covers c, or "".
func silencedBy(silences []Silence, c Condition, now time.Time) string {
	labels := c.AllLabels()
	for _, s := range silences {
		covers := now.Before(s.Until)
		for name, pattern := range s.Match {
			covers = covers && matches(pattern, labels[name])
		}
		if covers {
			return s.ID
		}
	}
	return ""
}
