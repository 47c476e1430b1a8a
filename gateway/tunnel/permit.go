package tunnel

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"weir/gateway/conn"
	"weir/gateway/request"
	"weir/internal/customer"
	"weir/internal/http1"
	"weir/internal/mono"
)

// Permit is a customer's right to keep a tunnel or a stream open. [Registry.Recheck] ends what has lost it. The zero value is
// ready, and it can be reused after Release. Its methods belong to the relaying goroutine.
type Permit struct {
	registry *Registry // nil unless it is held
	revoked  atomic.Bool

	mu       sync.Mutex
	customer string
	existed  bool       // the customer, when the permit began; a token may name one that doesn't
	key      []byte     // empty if the proof was no API key
	tunnel   member     // what Recheck ends: this,
	endpoint *conn.Conn // or else the read from this
}

// Hold starts watching a response that is read from endpoint, or the tunnel whose Options get p. The caller has a name.
func (p *Permit) Hold(r *Registry, req *request.Request, endpoint *conn.Conn) {
	p.mu.Lock()
	p.customer, p.existed = req.Caller.Name, req.Caller.Customer != nil
	p.key = append(p.key[:0], req.Credentials.Key...)
	p.endpoint = endpoint
	p.mu.Unlock()

	p.registry = r
	r.permitsMu.Lock()
	defer r.permitsMu.Unlock()
	if r.permits == nil {
		r.permits = map[*Permit]struct{}{}
	}
	r.permits[p] = struct{}{}
}

// attach makes p end a tunnel.
func (p *Permit) attach(t member) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.tunnel = t
}

// Held reports whether Hold was called, and Release not yet.
func (p *Permit) Held() bool { return p.registry != nil }

// Revoked reports whether the caller has lost its right.
func (p *Permit) Revoked() bool { return p.revoked.Load() }

// Release stops watching, before the endpoint's connection is released. If p was revoked, that connection can't be reused.
func (p *Permit) Release() (revoked bool) {
	r := p.registry
	p.registry = nil
	r.permitsMu.Lock()
	delete(r.permits, p)
	r.permitsMu.Unlock()

	p.mu.Lock()
	defer p.mu.Unlock()
	clear(p.key)
	p.customer = ""
	p.tunnel, p.endpoint = nil, nil
	return p.revoked.Swap(false)
}

// Recheck ends the tunnels and streams whose key is no longer valid, or whose customer is suspended or deleted.
func (r *Registry) Recheck(d *customer.Directory, now time.Time) {
	r.permitsMu.Lock()
	held := slices.Collect(maps.Keys(r.permits))
	r.permitsMu.Unlock()
	for _, p := range held {
		p.recheck(d, now)
	}
}

func (p *Permit) recheck(d *customer.Directory, now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.customer == "" || p.validLocked(d, now) {
		return
	}
	p.revoked.Store(true)
	if p.tunnel != nil {
		p.tunnel.leaveBy(mono.Now(), Revoked)
	} else if p.endpoint != nil {
		p.endpoint.Abort()
	}
}

func (p *Permit) validLocked(d *customer.Directory, now time.Time) bool {
	if len(p.key) == 0 {
		c := d.Customer(p.customer)
		if c == nil {
			return !p.existed
		}
		return !c.Suspended
	}
	key, result := d.Verify(http1.View(p.key), now)
	return result == customer.Valid && !key.Customer.Suspended
}
