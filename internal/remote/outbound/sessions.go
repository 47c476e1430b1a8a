package outbound

import (
	"crypto/tls"
	"crypto/x509"
	"sync"
	"time"

	"weir/internal/files/filewatch"
)

// maxSessions is how many TLS sessions a configuration and its clones remember.
const maxSessions = 128

// staleTickets is how long after a renewal a new session may still come from a handshake with the previous certificate.
const staleTickets = 10 * time.Second

// sessionCache forgets its sessions when the roots or the client certificate change. A resumed session would show
// both sides the certificates of its first handshake.
type sessionCache struct {
	roots *filewatch.Value[x509.CertPool]   // nil for the system's
	pair  *filewatch.Value[tls.Certificate] // nil without a client certificate

	mu       sync.Mutex
	madeWith credentials
	renewed  time.Time
	sessions tls.ClientSessionCache
}

type credentials struct {
	roots *x509.CertPool
	pair  *tls.Certificate
}

func (c *sessionCache) Get(key string) (*tls.ClientSessionState, bool) {
	var now credentials
	if c.roots != nil {
		now.roots = c.roots.Get()
	}
	if c.pair != nil {
		now.pair = c.pair.Get()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.sessions != nil && now.pair != c.madeWith.pair {
		c.renewed = time.Now()
	}
	if c.sessions == nil || now != c.madeWith {
		c.sessions = tls.NewLRUClientSessionCache(maxSessions)
		c.madeWith = now
	}
	return c.sessions.Get(key)
}

// Put leaves the files alone: it runs on a connection's read path, and each handshake has called Get before.
func (c *sessionCache) Put(key string, session *tls.ClientSessionState) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.sessions != nil && time.Since(c.renewed) > staleTickets {
		c.sessions.Put(key, session)
	}
}
