package client

// Leave asks clients to reconnect, which takes them to another gateway, and keeps serving them. HTTP/1 responses get
// Connection: close, and HTTP/2 and HTTP/3 connections get GOAWAY. Idle HTTP/1 connections stay open, because closing one can
// cross its next request.
func (s *Server) Leave() {
	s.table.lock()
	defer s.table.unlock()
	s.leaving.Store(true)
	for c := range s.table.channelsLocked {
		c.last.Store(true)
	}
}

// Leaving reports whether Leave was called.
func (s *Server) Leaving() bool { return s.leaving.Load() }

// sweepsBeforeGoAway gives a new connection time for its first requests. Its client would otherwise reconnect in a loop
// while its load balancer still chooses this gateway.
const sweepsBeforeGoAway = 3

func (s *Server) dismissSessions() {
	if !s.Leaving() {
		return
	}
	var due []*session
	s.table.lock()
	for sess := range s.table.sessionsLocked {
		sess.sweeps++
		if sess.sweeps == sweepsBeforeGoAway {
			due = append(due, sess)
		}
	}
	s.table.unlock()
	for _, sess := range due {
		sess.Drain()
	}
}
