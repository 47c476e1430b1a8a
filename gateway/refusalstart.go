package gateway

import (
	"time"

	"weir/gateway/internal/modelapi"
	"weir/gateway/verdict"
	"weir/internal/base/mono"
	"weir/internal/net/http1"
)

// keepStartFor bounds how far the Date of a refusal may lag.
const keepStartFor = 100 * time.Millisecond

// refusalStart is the part of a limit's refusal that is the same for all clients. In a flood, it is rendered once for many requests.
type refusalStart struct {
	of    refusalKind
	until mono.Time

	head              http1.Head
	headBytes, fields int // The common part of the head ends here.
	body              []byte
}

// refusalKind has all that a refusalStart depends on, except the time.
type refusalKind struct {
	limit       *verdict.Limit
	status      int
	showsReason bool
	forModelAPI bool
	dialect     modelapi.Dialect
}

// keep copies the start of a refusal.
func (s *refusalStart) keep(of refusalKind, now mono.Time, head *http1.Head, body []byte) {
	s.of = of
	s.until = now.Add(keepStartFor)
	buf, fields := append(s.head.Buf[:0], head.Buf...), append(s.head.Fields[:0], head.Fields...)
	s.head = *head
	s.head.Buf, s.head.Fields = buf, fields
	s.headBytes, s.fields = len(buf), len(fields)
	s.body = append(s.body[:0], body...)
}

// resume returns the kept head for the caller to complete, or nil if it is of another kind or too old.
func (s *refusalStart) resume(of refusalKind, now mono.Time) *http1.Head {
	if s.of != of || now >= s.until {
		return nil
	}
	s.head.Buf, s.head.Fields = s.head.Buf[:s.headBytes], s.head.Fields[:s.fields]
	return &s.head
}
