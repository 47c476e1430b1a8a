package influx

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"weir/internal/telemetry"
)

// appendLine appends a sample as one line, or nothing if the protocol cannot express it. A label wins over a tag of the same name.
// The last word of the name is the field, so that VictoriaMetrics joins measurement and field into the Prometheus name.
func appendLine(b []byte, s telemetry.Sample, tags []telemetry.Label, at time.Time) []byte {
	cut := strings.LastIndexByte(s.Name, '_')
	if cut <= 0 || math.IsNaN(s.Value) || math.IsInf(s.Value, 0) {
		return b
	}
	b = append(b, s.Name[:cut]...) // a Prometheus name needs no escapes
	tags = slices.Concat(s.Labels, tags)
	slices.SortStableFunc(tags, func(a, b telemetry.Label) int { return strings.Compare(a.Name, b.Name) })
	for i, tag := range tags {
		if tag.Value != "" && (i == 0 || tag.Name != tags[i-1].Name) {
			b = appendEscaped(append(b, ','), tag.Name)
			b = appendEscaped(append(b, '='), tag.Value)
		}
	}
	b = append(append(b, ' '), s.Name[cut+1:]...)
	b = strconv.AppendFloat(append(b, '='), s.Value, 'f', -1, 64) // a field's type must never change
	b = strconv.AppendInt(append(b, ' '), at.UnixMilli()*1e6, 10)
	return append(b, '\n')
}

// appendEscaped appends a tag's name or value. The protocol has no escape for line breaks, and servers disagree about a backslash that
// could be an escape. Those are percent-encoded, and so is a percent sign that looks like such a code: different names stay different.
func appendEscaped(b []byte, s string) []byte {
	for s != "" {
		r, size := utf8.DecodeRuneInString(s)
		rest := s[size:]
		switch {
		case r == ',', r == '=', r == ' ':
			b = append(b, '\\', s[0])
		case r < ' ', r == 0x7f, r == utf8.RuneError && size == 1,
			r == '\\' && (rest == "" || strings.ContainsAny(rest[:1], `\,= "`)),
			r == '%' && len(rest) >= 2 && strings.Trim(rest[:2], "0123456789ABCDEF") == "":
			b = fmt.Appendf(b, "%%%02X", s[0])
		default:
			b = append(b, s[:size]...)
		}
		s = rest
	}
	return b
}
