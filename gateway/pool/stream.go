package pool

import (
	"net/http"

	"weir/internal/base/mono"
)

// This file tells two kinds of streams apart. A subscription is mostly idle, so it must not use up a concurrency limit that nobody
// has chosen. A generated response, such as a model's, keeps the server working until it ends.

// generation is the progress of a generated response. Only a pool with an adaptive limit follows it.
type generation uint8

const (
	notGenerated generation = iota
	generating
	generated // the whole response has arrived
)

// NoteStream notes that the response is a stream of events or JSON lines. method is the one that the endpoint got.
// Call it before BecomeStream.
func (v *Visit) NoteStream(method string) {
	if method == http.MethodPost || v.Overrides.HoldsBody() {
		v.beginGeneration()
	}
}

// BecomeStream notes that the attempt is an event stream or a gRPC stream. Unless the file sets connections.max, a subscription
// trades its permit for a slow reader's slot, if one is free. The stream still counts as its tenant's work.
func (v *Visit) BecomeStream(now mono.Time) {
	switch {
	case v.Overrides.HoldsBody():
		v.beginGeneration()
	case !v.Pool.behavior.CountsStreams && v.generation == notGenerated:
		v.tradePermit(now)
	}
}

func (v *Visit) beginGeneration() {
	if v.Pool.tuning != nil {
		v.generation = generating
	}
}
