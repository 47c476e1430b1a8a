package tunnel

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"weir/gateway/conn"
	"weir/gateway/request"
	"weir/internal/blocklist"
	"weir/internal/customer"
	"weir/internal/mono"
)

// Permit is a request's right to keep a tunnel or a stream open. [Registry.Recheck] ends what has lost it. The zero value is
// ready, and it can be reused after Release. Its methods belong to the relaying goroutine.
type Permit struct {
	registry *Registry     // nil unless it is held
	lost     atomic.Uint32 // an Ending

	mu sync.Mutex
	holder
}

// holder is what a Permit knows while it is held.
type holder struct {
	active   bool
	request  request.Saved
	key      string     // a view; "" if the proof was no API key
	tunnel   member     // what Recheck ends: this,
	endpoint *conn.Conn // or else the read from this
}

// Hold starts watching a response that is read from endpoint, or the tunnel whose Options get p. The request's views must stay
// valid until Release, or until the next Hold.
func (p *Permit) Hold(r *Registry, req *request.Request, endpoint *conn.Conn) {
	p.mu.Lock()
	p.active = true
	p.request.Save(req)
	p.key = req.Credentials.Key
	p.endpoint = endpoint
	p.mu.Unlock()
	if p.Held() {
		return
	}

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

// Lost returns why the request has lost its right: Revoked or Blocked. It is NotEnded while the request has it.
func (p *Permit) Lost() Ending { return Ending(p.lost.Load()) }

// Release stops watching, before the endpoint's connection is released. If p was lost, that connection can't be reused.
func (p *Permit) Release() (lost Ending) {
	r := p.registry
	p.registry = nil
	r.permitsMu.Lock()
	delete(r.permits, p)
	r.permitsMu.Unlock()

	p.mu.Lock()
	defer p.mu.Unlock()
	p.holder = holder{}
	return Ending(p.lost.Swap(uint32(NotEnded)))
}

// Recheck ends the tunnels and streams that are blocked, whose key is no longer valid, or whose customer is suspended or deleted.
func (r *Registry) Recheck(customers *customer.Directory, blocks *blocklist.List, rules *request.Rules, now time.Time) {
	r.permitsMu.Lock()
	held := slices.Collect(maps.Keys(r.permits))
	r.permitsMu.Unlock()

	again := request.Blank(rules, "GET", 0)
	judge := func(h *holder) Ending {
		if !h.hasValidCaller(customers, now) {
			return Revoked
		}
		if len(blocks.All()) == 0 {
			return NotEnded
		}
		again.Restore(&h.request, rules)
		if blocks.OfAddress(again) != nil || blocks.OfValues(again) != nil {
			return Blocked
		}
		return NotEnded
	}
	for _, p := range held {
		p.recheck(judge)
	}
}

// recheck holds the lock while it judges, since the views die after Release.
func (p *Permit) recheck(judge func(*holder) Ending) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.active {
		return
	}
	why := judge(&p.holder)
	if why == NotEnded {
		return
	}
	p.lost.Store(uint32(why))
	if p.tunnel != nil {
		p.tunnel.leaveBy(mono.Now(), why)
	} else if p.endpoint != nil {
		p.endpoint.Abort()
	}
}

func (h *holder) hasValidCaller(d *customer.Directory, now time.Time) bool {
	caller := h.request.Caller()
	if caller.Name == "" {
		return true
	}
	if h.key != "" {
		key, result := d.Verify(h.key, now)
		return result == customer.Valid && !key.Customer.Suspended
	}
	if c := d.Customer(caller.Name); c != nil {
		return !c.Suspended
	}
	return caller.Customer == nil // a token may name a customer that never existed
}
