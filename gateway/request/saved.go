package request

import "weir/internal/net/http1"

// Saved is enough of a request for another goroutine to work out its dimensions. It holds views, so it dies with the request.
type Saved struct {
	facts Facts
	head  http1.Head

	ofBody []Field // the dimensions from the body; saving a restored request keeps them
}

// Save copies r into s. It does not allocate.
func (s *Saved) Save(r *Request) {
	s.facts = r.Facts
	s.facts.Rules = nil // Restore gets the active ones.
	s.head = *r.Head
	if r.Body != nil {
		s.ofBody = r.Body.fixed
		s.facts.Body = nil // its text belongs to the request's goroutine
	}
}

// Restore makes r the saved request, as rules read it. r keeps its own Peer.
func (r *Request) Restore(s *Saved, rules *Rules) {
	peer := r.Peer
	r.Reset()
	r.Facts = s.facts
	r.Head = &s.head
	r.Peer = peer
	r.Rules = rules
	r.known, r.has = 0, 0
	for _, f := range s.ofBody {
		if i, ok := rules.Lookup(f.Name); ok && r.AwaitsBody(i) {
			r.SetDimension(i, f.Value)
		}
	}
	r.token.checked = true // a first check could wait for the issuer
}
