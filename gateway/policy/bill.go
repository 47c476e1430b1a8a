package policy

import (
	"cmp"
	"slices"
	"time"

	"weir/gateway/request"
	"weir/gateway/request/cost"
	"weir/gateway/verdict"
	"weir/internal/base/mono"
	"weir/limiter"
)

// Client is the sender of a request that may have to wait.
type Client interface {
	Gone() bool
}

// Fields are the header fields of a response. *http1.Head implements it.
type Fields = cost.Fields

// Bill is what one request spends. The calls come in this order:
//
//	Open                   once the route is known
//	Charge                 before the request is sent on; FindPayer replaces it if the request is refused earlier
//	Stream                 if the messages of a gRPC call or a WebSocket count
//	Begin, Piece..., End   as the response passes; Correct replaces End if the client doesn't get all of it
//	Settle or Refund       always
//	Record                 for the books
//	Reset                  before the next request
//
// The zero value is ready, and spends nothing without Charge. A Bill belongs to one goroutine unless a method says otherwise.
type Bill struct {
	onLeave func() // It leaves the customer's count, and is nil outside of it. See Registry.EnterCount.

	charged
	uses   []use
	local  limiter.Charge // a step for each use
	remote *remote        // allocated on first use

	resp cost.Response // used only if correctable

	reserved []cost.Reservation // The registry points into it until the request ends.

	values values
	hits   *hitBatch // allocated on first use

	summary []limiter.Decision // of the uses, after ChargeHits or refuseUnasked
}

// charged is the part of a Bill that Reset zeroes.
type charged struct {
	set     *Set
	req     *request.Request
	arrived mono.Time   // if some use is taped
	calls   []batchCall // of a batch; uses has their sums
	closing closing

	decision   // See decide.go.
	delay      // See wait.go.
	queueing   // See line.go.
	correction // See settle.go.
	entry      // See meter.go.
	penalties  penalties

	// If WantsServerTime is set after Charge, the caller keeps in ServerTime how long it has waited for the endpoint.
	WantsServerTime bool
	ServerTime      time.Duration

	// WantsAnswer is set by Charge if only the endpoint can tell some cost. The response should then be read even if the client leaves.
	WantsAnswer bool

	// Ending says why the response is incomplete. Set it before Correct, Failed or Unanswered. Begin clears it.
	Ending cost.Ending

	// Shortfall is set by Charge if a limit refuses a request whose cost is money, or is not 1.
	Shortfall cost.Shortfall
}

// closing says whether Settle or Refund came first.
type closing uint8

const (
	stillOpen closing = iota
	settled
	refunded
)

// Charge takes the request's cost from every policy that applies, or from none. It waits if a policy says so, and raises r.Priority
// to that of the policies. r must stay valid until the costs are corrected. After Refund, it may be called again.
func (b *Bill) Charge(route *Route, r *request.Request, c Client) verdict.Verdict {
	if b.closing == refunded {
		kept := charged{set: b.set, delay: delay{waited: b.waited, delayedBy: b.delayedBy}, entry: b.withoutPolicies()}
		b.Reset()
		b.charged = kept
	}
	b.onLeave = route.set.registry.beginCharge(r)
	v := b.admit(route, r, c)
	b.deadline = 0 // A value that is marked after the response gets its own wait.
	b.leaveCount()
	if !b.hasTurn {
		return v
	}
	return b.awaitTurns(c) // Buckets admit ahead of time.
}

// leaveCount leaves the customer's count, if the request has entered it.
func (b *Bill) leaveCount() {
	if b.onLeave != nil {
		b.onLeave()
		b.onLeave = nil
	}
}

// Settle keeps what was spent and frees the seats. Only the first Settle or Refund counts.
func (b *Bill) Settle(now mono.Time) {
	wasAdmitted := !b.gone && b.refusedBy == nil
	isOpen := b.closing == stillOpen
	b.countAdmission()
	if isOpen {
		b.markValues(true)
	}
	if b.correctable && wasAdmitted && isOpen && slices.ContainsFunc(b.uses, use.isEstimate) {
		leave, _ := b.set.registry.enterCount(b.req)
		defer leave()
		b.reportEstimates(now)
	}
	b.closing = cmp.Or(b.closing, settled)
	if b.seated || b.correctable {
		b.tapeEnd(now)
	}
	if b.places != nil {
		b.finishLines()
	}
	b.local.Settle(now)
	if b.usesStore() {
		b.remote.end(false, now)
	}
	b.release()
}

// Refund gives back everything.
func (b *Bill) Refund(now mono.Time) {
	isOpen := b.closing == stillOpen
	b.countAdmission()
	if isOpen && b.refusedBy == nil && slices.ContainsFunc(b.uses, use.isReported) {
		leave, _ := b.set.registry.enterCount(b.req)
		defer leave()
		b.reportRefunds(now)
	}
	b.closing = cmp.Or(b.closing, refunded)
	if b.closing == refunded {
		b.tapeEnd(now)
	}
	if isOpen && b.stream != nil {
		b.refundStream(now)
	}
	b.leaveLines(now)
	b.local.Refund(now)
	if b.usesStore() {
		b.remote.end(true, now)
	}
	b.release()
}

// LeaveSeats settles early if the request holds seats, so that the client's next request finds them free.
func (b *Bill) LeaveSeats() {
	if b.seated {
		b.Settle(mono.Now())
	}
}

// Reset makes b ready for another request.
func (b *Bill) Reset() {
	b.leaveCount() // A panic may have skipped it.
	if b.places != nil {
		b.leaveLines(mono.Now())
	}
	if b.usesStore() {
		b.remote.reset()
	}
	if b.correctable {
		b.release()
		b.dropBody()
		b.resp = cost.Response{}
	}
	if len(b.values.list) > 0 {
		b.values.reset()
	}
	b.local.Reset()
	b.summary = b.summary[:0]
	clear(b.uses)
	b.uses = b.uses[:0]
	b.charged = charged{}
}
