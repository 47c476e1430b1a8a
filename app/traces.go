package app

import (
	"context"
	"time"
)

// tracesGrace is the longest that a silent collector can delay a stop.
const tracesGrace = 3 * time.Second

// flushTraces exports the last spans.
func (a *app) flushTraces(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, tracesGrace)
	defer cancel()
	a.gw.Traces.Close(ctx)
}
