package client

import (
	"testing"
	"time"

	"weir/internal/config"
)

// TestAllowance moves so many bytes after each pause, for an hour or until the allowance ends.
func TestAllowance(t *testing.T) {
	const s, kib = time.Second, 1 << 10
	usual := bodyLimits{minRate: kib}
	for _, c := range []struct {
		name  string
		a     allowance
		pause time.Duration
		bytes int64
		end   time.Duration
		why   error
	}{
		{"long pauses", usual.forUpload(s), 59 * s, 60 * kib, 0, nil},
		{"silence", usual.forUpload(time.Hour), 61 * s, 1 << 30, 60 * s, ErrSilent},
		{"silent reader", usual.forDownload(false), 61 * s, 1 << 30, 60 * s, ErrSilent},
		{"silent reader over TLS", usual.forDownload(true), 70 * s, 1 << 30, 69 * s, ErrSilent},
		{"at the rate", usual.forUpload(s), s, kib, 0, nil},
		{"at half the rate", usual.forUpload(s), s, kib / 2, 239 * s, ErrTooSlow},
		{"drip", usual.forUpload(s), 10 * s, 1, 120 * s, ErrTooSlow},
		{"no minimum", bodyLimits{}.forUpload(s), 59 * s, 1, 0, nil},
		{"no minimum, long idle_timeout", bodyLimits{}.forUpload(600 * s), 599 * s, 1, 0, nil},
		{"high minimum", bodyLimits{minRate: 64 * kib}.forUpload(s), 6 * s, 1 << 30, 5 * s, ErrTooSlow},
		{"high minimum, stated timeout", bodyLimits{minRate: 64 * kib, timeout: 30 * s}.forUpload(s), 29 * s, 1 << 30, 0, nil},
		{"route's timeout", usual.overriddenBy(&config.Route{BodyTimeout: new(600 * s)}).forUpload(s), 599 * s, 1 << 20, 0, nil},
		{"route's rate", usual.overriddenBy(&config.Route{BodyMinRate: new(config.Size(0))}).forUpload(s), 59 * s, 1, 0, nil},
		{"route's grace", usual.overriddenBy(&config.Route{BodyGrace: new(3 * s)}).forUpload(s), s, 1, 3 * s, ErrTooSlow},
	} {
		c.a.spend(0, 1<<40) // a fast start earns nothing
		var end time.Duration
		var why error
		for now := time.Duration(0); now < time.Hour && why == nil; now += c.pause {
			if left, limit := c.a.left(); left < c.pause {
				end, why = (now + left).Truncate(s), limit
			}
			c.a.spend(c.pause, c.bytes)
		}
		if end != c.end || why != c.why {
			t.Errorf("%s: ended after %v by %v, want %v by %v", c.name, end, why, c.end, c.why)
		}
	}
}
