package request

import "weir/internal/http1"

// Saved is enough of a request for another goroutine to work out its dimensions. It holds views, so it dies with the request.
type Saved struct {
	facts Facts
	head  http1.Head
}

// Save copies r into s. It does not allocate.
func (s *Saved) Save(r *Request) {
	s.facts = r.Facts
	s.head = *r.Head
}

// Caller returns the saved request's caller.
func (s *Saved) Caller() *Caller { return &s.facts.Caller }

// Restore makes r the saved request, as rules read it. r keeps its own Peer.
func (r *Request) Restore(s *Saved, rules *Rules) {
	peer := r.Peer
	r.Reset()
	r.Facts = s.facts
	r.Head = &s.head
	r.Peer = peer
	r.Rules = rules
	r.known, r.has = 0, 0
	r.token.checked = true // a first check could wait for the issuer
}
