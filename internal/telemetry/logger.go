package telemetry

import (
	"io"
	"log/slog"

	"weir/internal/base/printable"
)

// NewLogger returns the gateway's own log and a handle for changing its level. It panics unless level is debug, info, warn or error, and
// format is text or json.
func NewLogger(level, format string, w io.Writer) (*slog.Logger, *slog.LevelVar) {
	v := new(slog.LevelVar)
	if err := v.UnmarshalText([]byte(level)); err != nil {
		panic("BUG: log level: " + err.Error())
	}
	o := &slog.HandlerOptions{Level: v}
	switch format {
	case "text":
		o.ReplaceAttr = expandJSON
		return slog.New(slog.NewTextHandler(w, o)), v
	case "json":
		return slog.New(slog.NewJSONHandler(printable.JSONWriter{To: w}, o)), v
	}
	panic("BUG: log format: " + format)
}
