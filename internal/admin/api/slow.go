package api

import (
	"context"
	"net/http"
	"time"
)

// The bounds of an endpoint that is Slow.
const (
	SlowTimeout     = 10 * time.Minute
	MaxSlowResponse = 2 << 30 // bytes
)

// allowSlow replaces the server's timeouts by SlowTimeout. The context still ends when the caller leaves.
func (c *Call) allowSlow() context.CancelFunc {
	ctx, cancel := context.WithTimeout(c.r.Context(), SlowTimeout)
	c.r = c.r.WithContext(ctx)
	connection := http.NewResponseController(c.w)
	deadline := time.Now().Add(SlowTimeout + writeTimeout)
	_ = connection.SetReadDeadline(deadline) // a writer without deadlines has none to extend
	_ = connection.SetWriteDeadline(deadline)
	return cancel
}
