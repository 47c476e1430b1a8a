package policy

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"weir/gateway/request"
	"weir/gateway/request/cost"
	"weir/gateway/verdict"
	"weir/internal/base/mono"
	"weir/internal/customer"
)

// This file charges the messages of a WebSocket or a gRPC call while it is open. See ADR 022 for the design.

// refreshEvery is how often a stream looks for new numbers, and pays the limits that only report.
const refreshEvery = time.Second

// Stream charges each message before it is forwarded, at the policies whose settle expression counts messages.
// Each of its flows belongs to one goroutine. They share no state with the bill, which learns the costs at Progress and at the end.
type Stream struct {
	In, Out Flow // from the client, and to it

	request *request.Request // read-only

	mu        sync.Mutex
	set       *Set // lean copy of the configuration that the limits last followed
	limits    []messageLimit
	progress  cost.Progress
	refreshed mono.Time
	isOver    bool
	outcome   StreamOutcome
}

// StreamOutcome says how the limits have held a stream back.
type StreamOutcome struct {
	Pauses   int64
	Paused   time.Duration  // sum of both directions
	PausedBy string         // policy of the last pause
	ClosedBy *verdict.Limit // nil unless a limit has ended the stream
}

// Flow is one direction of a Stream.
type Flow struct {
	stream    *Stream
	direction cost.Direction
	counter   *cost.MessageCounter
	bill      *Bill // for one take at a time; allocated on first use
	steps     []int // index in stream.limits of each of the bill's uses
	spacing   spacing
	probed    mono.Time // last look at the limits in shadow mode
}

// CountsMessages reports whether the request is a gRPC call whose messages some cost depends on.
func (b *Bill) CountsMessages() bool { return b.resp.Counting }

// BeginWebSocket follows Begin for a WebSocket. It returns nil unless some cost depends on the messages.
func (b *Bill) BeginWebSocket() *Stream {
	b.resp.Counting = b.wantsMessages
	return b.Stream()
}

// Stream returns the stream that all messages must pass, or nil if no cost depends on them.
func (b *Bill) Stream() *Stream {
	if b.stream == nil && b.resp.Counting {
		b.stream = b.openStream(mono.Now())
	}
	return b.stream
}

func (b *Bill) openStream(now mono.Time) *Stream {
	s := &Stream{request: b.req, set: b.set, refreshed: now}
	s.In = Flow{stream: s, direction: cost.FromClient, counter: &b.resp.In, probed: now}
	s.Out = Flow{stream: s, direction: cost.ToClient, counter: &b.resp.Out, probed: now}
	s.progress = b.resp.Progress()
	for i := range b.uses {
		if u := &b.uses[i]; u.p.countsMessages() && u.p.distinct == nil {
			s.limits = append(s.limits, b.newMessageLimit(i))

			// An open reservation would tell the key's other streams for hours that units may come back in a moment.
			b.correctStep(i, u.n, now)
		}
	}
	return s
}

// StreamOutcome returns how the limits have held the request's messages back. Call it after the stream has ended.
func (b *Bill) StreamOutcome() StreamOutcome {
	if b.stream == nil {
		return StreamOutcome{}
	}
	return b.stream.outcome
}

// begin takes the head of the response.
func (s *Stream) begin(status int, fields Fields) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.progress.Begin(status, fields)
}

// noteSent takes the number of body bytes that the client has got.
func (s *Stream) noteSent(bytes int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.progress.Sent = bytes
}

// report takes the bytes so far, and raises the costs of the bill's uses to what the messages are sure to cost.
func (s *Stream) report(uses []use, tunneledIn, bytesOut int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.progress.Tunneled = tunneledIn
	s.progress.Sent = bytesOut
	for i := range s.limits {
		l := &s.limits[i]
		uses[l.at].raiseCost(l.certainCost)
	}
}

func (u *use) raiseCost(n int64) {
	if n > u.n {
		u.n = n
		u.repriced = true
	}
}

// setOver ends or resumes the charging of messages.
func (s *Stream) setOver(isOver bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.isOver = isOver
}

// endStream ends the charging of messages, before the final costs are known.
func (b *Bill) endStream() {
	s := b.stream
	if s == nil {
		return
	}
	s.setOver(true)
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range s.limits {
		l := &s.limits[i]
		b.uses[l.at].raiseCost(l.cost) // This is the cost if settle fails.
		if l.wouldHaveRefused {
			b.req.NoteShadowRefusal(l.p.nameAsList)
		}
	}
}

// unpaid returns the part of a final cost that the stream has not paid for the bill's use at. It gives back what the stream has
// paid beyond that cost.
func (s *Stream) unpaid(at int, final int64, now mono.Time) int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	i := slices.IndexFunc(s.limits, func(l messageLimit) bool { return l.at == at })
	if i < 0 {
		return final
	}
	l := &s.limits[i]
	if l.spent > final {
		l.expire(now)
		l.credit(s.set, max(0, l.spent-max(final, l.expired)), now)
		l.spent = final
	}
	return final - l.spent
}

// refundStream gives back all that the messages have cost.
func (b *Bill) refundStream(now mono.Time) {
	b.endStream()
	for i := range b.stream.limits {
		b.stream.unpaid(b.stream.limits[i].at, 0, now)
	}
}

// catchUpLocked charges what has passed without being paid for, such as a first message or its bytes. Limits that only report
// are charged if withSoft is set.
func (s *Stream) catchUpLocked(withSoft bool, now mono.Time) {
	for i := range s.limits {
		l := &s.limits[i]
		l.updateCost(&s.progress)
		if owed := l.cost - l.paid(); owed > 0 && (withSoft || l.isEnforced()) {
			l.debit(s.set, owed, now)
			l.spent += owed
		}
	}
}

// refreshLocked gives the limits the numbers and modes that the configuration and the customer have now.
func (s *Stream) refreshLocked(now mono.Time) {
	s.refreshed = now
	current := s.set.registry.current.Load()
	lean := cmp.Or(current.lean, current)
	hasReloaded := lean != s.set
	s.set = lean
	e := s.entitlement(current)
	for i := range s.limits {
		l := &s.limits[i]
		if hasReloaded {
			l.follow(current)
		}
		l.v = current.variantFor(l.v.listed.inMode(l.v.shadow), e, now)
		l.toppedUp = e.hasTopUps(l.p, now)
	}
}

// entitlement returns what the stream's caller is entitled to by now.
func (s *Stream) entitlement(current *Set) entitlement {
	caller := &s.request.Caller
	var latest *customer.Customer
	if caller.Customer != nil && current.registry.Customers != nil {
		latest = current.registry.Customers.Customer(caller.Customer.Name)
	}
	if latest == nil {
		return current.entitlementOf(caller.Plan, caller.Customer)
	}
	if latest.Plan == caller.Customer.Plan { // The caller's plan may be its route's default.
		return current.entitlementOf(caller.Plan, latest)
	}
	return current.entitlementOf(cmp.Or(latest.Plan, caller.Plan), latest)
}

// IsEnforced reports whether some limit can hold back the flow's messages.
func (f *Flow) IsEnforced() bool {
	s := f.stream
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.ContainsFunc(s.limits, func(l messageLimit) bool { return l.isEnforced() && l.counts[f.direction] })
}

// Admit charges and counts the next messages, at least one and at most so many. It returns their number, and waits while a limit
// has no units for them. After a refusal, the flow must forward no more. The verdict is Gone if the stream has ended meanwhile.
func (f *Flow) Admit(messages int64, sender Sender) (int64, verdict.Verdict) {
	if f.counter.Count() == 0 {
		return f.admitFirst()
	}
	a := admission{Flow: f, sender: sender, messages: messages}
	defer a.end()
	if v := a.run(); v.Refuses() {
		return 0, v
	}
	return a.messages, verdict.Verdict{}
}

// admitFirst lets the first message pass in any case, so that an admitted unary call gets its response.
func (f *Flow) admitFirst() (int64, verdict.Verdict) {
	s := f.stream
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isOver {
		return 0, verdict.Gone
	}
	f.counter.Add(1)
	s.catchUpLocked(false, mono.Now())
	return 1, verdict.Verdict{}
}
