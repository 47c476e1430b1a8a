package gateway

import (
	"time"

	"weir/gateway/request/modelapi"
	"weir/gateway/verdict"
	"weir/internal/base/mono"
	"weir/internal/net/http1"
)

// keepRefusalFor bounds how far the Date of a refusal may lag.
const keepRefusalFor = 100 * time.Millisecond

// preparedRefusal has the parts of a limit's refusal that are the same for all clients. In a flood, they are rendered once for
// many requests.
type preparedRefusal struct {
	of    refusalKind
	until mono.Time

	head        http1.Head
	common      http1.Mark // end of the head's common part
	body        []byte     // start of the body
	errorMember []byte     // see exchange.appendError
}

// refusalKind has all that a preparedRefusal depends on, except the time.
type refusalKind struct {
	limit        *verdict.Limit
	status       int
	showsReason  bool
	forModelAPI  bool
	hasShortfall bool
	dialect      modelapi.Dialect
}

// keep copies the start of a refusal.
func (p *preparedRefusal) keep(of refusalKind, now mono.Time, head *http1.Head, body []byte) {
	p.of = of
	p.until = now.Add(keepRefusalFor)
	buf, fields := append(p.head.Buf[:0], head.Buf...), append(p.head.Fields[:0], head.Fields...)
	p.head = *head
	p.head.Buf, p.head.Fields = buf, fields
	p.common = p.head.Mark()
	p.body = append(p.body[:0], body...)
}

// resume returns the head's common part for the caller to complete.
func (p *preparedRefusal) resume() *http1.Head {
	p.head.Rewind(p.common)
	return &p.head
}
