package upstream

import (
	"strconv"
	"strings"
	"time"

	"weir/internal/base/mono"
	"weir/internal/net/http1"
)

// keepAliveMargin covers the time that a response and the next request spend on the network.
const keepAliveMargin = time.Second

// announcedIdle returns how long a connection may safely stay idle, if a Keep-Alive value has a timeout.
func announcedIdle(value string) (idle time.Duration, ok bool) {
	for parameter := range strings.SplitSeq(value, ",") {
		name, text, _ := strings.Cut(parameter, "=")
		if !http1.EqualFold(strings.TrimSpace(name), "timeout") {
			continue
		}
		seconds, err := strconv.ParseUint(strings.Trim(text, " \t\""), 10, 31)
		timeout := time.Duration(seconds) * time.Second
		return max(timeout-keepAliveMargin, timeout/2), err == nil
	}
	return 0, false
}

// noteKeepAlive applies the timeout that a response announces. It also holds for later responses that announce none.
func (c *Conn) noteKeepAlive(h *http1.Head) {
	value, ok := h.Get(http1.KeepAlive)
	if !ok {
		return
	}
	if idle, ok := announcedIdle(http1.View(value)); ok {
		c.maxIdle = idle
		c.persistent = c.persistent && idle > 0
	}
}

// expiresAt returns when an idle connection reaches the pool's idle timeout, or its server's.
func (c *Conn) expiresAt(d *Dial) mono.Time {
	if c.maxIdle > 0 {
		return c.since.Add(min(c.maxIdle, d.idleTimeout))
	}
	return c.since.Add(d.idleTimeout)
}

func (c *Conn) hasExpired(now mono.Time, d *Dial) bool { return now > c.expiresAt(d) }
