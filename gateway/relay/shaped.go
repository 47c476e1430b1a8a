package relay

import (
	"net/http"
	"time"

	"weir/internal/base/mono"
)

// This file sends a response as fast as its shaping rule allows.

// A rule delays a response once that has waited for leastDelay, and for 1/delayedPart of its time.
const (
	leastDelay  = 100 * time.Millisecond
	delayedPart = 10
)

// KeepsServerBusy reports whether the server works on the response until it ends: the route says so, or it is a model's stream.
// Under a shaping rule, such a response keeps its permit until the rule delays it.
func (r *Relay) KeepsServerBusy() bool {
	isGenerated := r.SentMethod() == http.MethodPost && r.conn.Body.Left() < 0 && hasType(r.Response, messageTypes)
	return isGenerated || r.Visit.Overrides.HoldsBody()
}

// releaseIfDelayed frees the permit of a response that waits for its rule, so that it doesn't keep others out.
func (r *Relay) releaseIfDelayed() {
	waited := r.Download.Waited
	if r.conn == nil || waited < leastDelay {
		return
	}
	if now := mono.Now(); waited >= now.Sub(r.Visit.HeadAt)/delayedPart {
		r.Visit.ReleasePermit(now)
	}
}

// write passes a piece to the client as fast as shaping allows. It reports false if the client is lost.
func (r *Relay) write(p []byte) bool {
	r.BytesOut += int64(len(p))
	if !r.Download.Paced() {
		return r.sent(r.Client.Write(p))
	}
	var err error
	flush := func() bool {
		err = r.Client.Flush()
		return err == nil
	}
	gone := func() bool { // One wait can be long.
		r.releaseIfDelayed()
		return r.Gone()
	}
	for len(p) > 0 && err == nil {
		if n := r.Download.Next(len(p), flush, gone); n > 0 {
			r.releaseIfDelayed()
			err, p = r.Client.Write(p[:n]), p[n:]
		} else if err == nil {
			err = errClientLeft
		}
	}
	return r.sent(err)
}
