package config

import (
	"fmt"
	"io"
	"log/slog"
)

// Secret is a string that is never printed: it marshals as "[redacted]". In the file it is the value itself, ${VAR}, or
// file:/path.
type Secret string

const redacted = "[redacted]"

// String returns "[redacted]", or nothing for an empty secret.
func (s Secret) String() string {
	if s == "" {
		return ""
	}
	return redacted
}

// GoString is String, quoted: %#v shows no more.
func (s Secret) GoString() string { return fmt.Sprintf("%q", s.String()) }

// MarshalText writes String, for JSON and YAML too.
func (s Secret) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

// LogValue is String.
func (s Secret) LogValue() slog.Value { return slog.StringValue(s.String()) }

// Format writes String for every verb, so that %x, %q and %d show no more.
func (s Secret) Format(w fmt.State, verb rune) {
	text := s.String()
	if verb == 'q' || w.Flag('#') {
		text = s.GoString()
	}
	_, _ = io.WriteString(w, text)
}
