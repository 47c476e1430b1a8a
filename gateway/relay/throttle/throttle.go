// Package throttle cuts the bytes of a stream at the boundaries of its messages, so that a limit can hold back whole messages.
package throttle

import (
	"weir/gateway/policy"
	"weir/gateway/verdict"
)

// maxBatch is the most messages that are admitted at once. It bounds the bytes that are scanned again after each pause.
const maxBatch = 1024

// Framing follows one direction of a protocol with messages.
type Framing interface {
	// CountMessages returns how many messages begin in p, up to most. It consumes nothing.
	CountMessages(p []byte, most int64) int64
	// ScanMessages consumes p, but stops before the message that follows the first most.
	ScanMessages(p []byte, most int64) (consumed int, begun int64)
}

// Limit admits the messages of one direction. *policy.Flow implements it.
type Limit interface {
	Admit(messages int64, sender policy.Sender) (int64, verdict.Verdict)
	IsEnforced() bool
}

// Next returns how many bytes of p may be forwarded now, which is at least one unless it refuses or p is empty. The rest of a
// message that has begun never waits.
func Next(p []byte, framing Framing, limit Limit, sender policy.Sender) (int, verdict.Verdict) {
	if n, _ := framing.ScanMessages(p, 0); n > 0 || len(p) == 0 {
		return n, verdict.Verdict{}
	}
	admitted, v := limit.Admit(framing.CountMessages(p, maxBatch), sender)
	if v.Refuses() {
		return 0, v
	}
	n, _ := framing.ScanMessages(p, admitted)
	return n, v
}
