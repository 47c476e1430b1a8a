package pool

import "weir/internal/mono"

// This file keeps event streams and gRPC streams from using up a concurrency limit that nobody has chosen.

// countsStreams reports whether the pool's limit stands for what its servers can take, so that streams keep their permits.
func (p *Pool) countsStreams() bool { return !p.hasDefaultMax || p.tuning != nil }

// BecomeStream notes that the attempt is an event stream or a gRPC stream. Unless the pool or the route counts streams, the request
// trades its permit for a slow reader's slot, if one is free. The stream still counts as its tenant's work.
func (v *Visit) BecomeStream(now mono.Time) {
	if v.Pool.countsStreams() || v.Overrides.holdsBody() {
		return
	}
	if v.slot != nil || v.takeSlot(&v.Pool.readers) {
		v.lease.Tunnel()
		v.returnPermit(now)
	}
}
