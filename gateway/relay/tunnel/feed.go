package tunnel

import (
	"errors"
	"os"
	"sync"
	"time"

	"weir/internal/base/mono"
	"weir/internal/net/conn"
	"weir/internal/net/http1"
	"weir/internal/net/sse"
	"weir/internal/telemetry"
)

// Feed watches an event stream of unknown length while the caller relays it. The gateway may end a subscription anywhere,
// because its client drops an incomplete event and reconnects. Its methods belong to the relaying goroutine.
type Feed struct {
	registry *Registry
	endpoint *conn.Conn
	stats    *telemetry.Lasting
	answer   bool // see StartAnswer

	text, before bool // whether the current line, and the previous one, have any text
	cr           bool // the last byte was a CR

	mu      sync.Mutex
	leaveAt mono.Time
	because Ending
	over    bool
}

// IsEventStream reports whether a response's content type is text/event-stream.
func IsEventStream(response *http1.Head) bool {
	const typ = "text/event-stream"
	v, _ := response.Lookup("content-type")
	n := len(typ)
	return len(v) >= n && http1.EqualFold(v[:n], typ) && (len(v) == n || v[n] == ';' || v[n] == ' ')
}

// StartFeed starts watching the subscription that is read from endpoint. A lifetime of 0 is unlimited.
func (r *Registry) StartFeed(p Place, endpoint *conn.Conn, stats *telemetry.Lasting, began mono.Time, lifetime time.Duration) *Feed {
	f := r.StartAnswer(endpoint, stats, began, lifetime)
	f.answer = false
	r.add(feeds, f, p)
	return f
}

// StartAnswer is StartFeed for an event stream that its client can't resume, such as a model's answer to a POST. No shutdown
// or reload ends it early.
func (r *Registry) StartAnswer(endpoint *conn.Conn, stats *telemetry.Lasting, began mono.Time, lifetime time.Duration) *Feed {
	f := &Feed{registry: r, endpoint: endpoint, stats: stats, answer: true, leaveAt: mono.Never}
	if lifetime > 0 {
		f.leaveAt, f.because = began.Add(lifetime), Lifetime
	}
	stats.Begin()
	return f
}

// Resumable reports whether the client can pick the stream up again, so that an early end may look like the endpoint's own.
func (f *Feed) Resumable() bool { return !f.answer }

// End stops watching. Call it once, before the endpoint's connection is released.
func (f *Feed) End() {
	f.mu.Lock()
	f.over = true
	f.mu.Unlock()
	f.registry.remove(feeds, f)
	f.stats.End()
}

func (f *Feed) leaveBy(at mono.Time, why Ending) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.over || f.leaveAt <= at {
		return
	}
	f.leaveAt, f.because = at, why
	if due := f.endpoint.ReadDue(); due == 0 || due > at {
		f.endpoint.HastenRead(at)
	}
}

// ReadBy replaces the endpoint's ReadBy. It keeps the deadline from passing the feed's end.
func (f *Feed) ReadBy(due mono.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.leaveAt < due || due == 0 && f.leaveAt != mono.Never {
		due = f.leaveAt
	}
	f.endpoint.ReadBy(due)
}

// Ended returns why the gateway ended the feed, if that is what made a read fail with err. NotEnded means a real failure.
func (f *Feed) Ended(err error) Ending {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !errors.Is(err, os.ErrDeadlineExceeded) || mono.Now() < f.leaveAt {
		return NotEnded
	}
	return f.because
}

// Count adds a piece to the metrics, and returns how many events it completes.
func (f *Feed) Count(p []byte) (events int64) {
	for i := 0; i < len(p); i++ {
		c := p[i]
		switch {
		case c != '\n' && c != '\r':
			f.text = true
			i += sse.LineLength(p[i+1:])
		case c == '\n' && f.cr: // the second half of a CRLF
		default:
			if !f.text && f.before {
				events++
			}
			f.text, f.before = false, f.text
		}
		f.cr = c == '\r'
	}
	f.stats.Out.Bytes.Add(uint64(len(p)))
	f.stats.Out.Messages.Add(uint64(events))
	return events
}
