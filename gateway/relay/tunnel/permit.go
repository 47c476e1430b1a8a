package tunnel

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"weir/gateway/request"
	"weir/gateway/request/jwt"
	"weir/internal/base/lane"
	"weir/internal/base/mono"
	"weir/internal/net/conn"
)

// Permit is a request's right to keep a tunnel or a stream open. [Registry.Review] ends what has lost it. The zero value is
// ready, and it can be reused after Release. Its methods belong to the relaying goroutine.
type Permit struct {
	set  *permitSet    // nil unless it is held
	lost atomic.Uint32 // an Ending

	mu sync.Mutex
	holder
}

// permitSet is one lane of a Registry's permits.
type permitSet struct {
	mu   sync.Mutex
	held map[*Permit]struct{}
	_    lane.Pad
}

// permitLanes is how many of a Registry's sets are in use.
var permitLanes = lane.Count()

// holder is what a Permit knows while it is held.
type holder struct {
	active   bool
	listener string
	request  request.Saved

	// The request's credentials. Its scopes are left out, because the key or token has them.
	key, password string
	service       *request.ServiceResponse
	spare         *jwt.Token
	spareName     string

	tunnel   member     // what Review ends: this,
	endpoint *conn.Conn // or else the read from this
}

// HoldAt starts watching a response that is read from endpoint, or the tunnel whose Options get p. The request came in at
// listener. Its views must stay valid until Release, or until the next HoldAt.
func (p *Permit) HoldAt(r *Registry, listener string, req *request.Request, endpoint *conn.Conn) {
	p.mu.Lock()
	p.active = true
	p.listener = listener
	p.save(req)
	p.endpoint = endpoint
	p.mu.Unlock()
	if p.Held() {
		return
	}

	set := &r.permits[lane.Pick(permitLanes)]
	p.set = set
	set.mu.Lock()
	defer set.mu.Unlock()
	if set.held == nil {
		set.held = map[*Permit]struct{}{}
	}
	set.held[p] = struct{}{}
}

func (h *holder) save(r *request.Request) {
	h.request.Save(r)
	h.key = r.Credentials.Key
	h.password = r.Credentials.Password
	h.service = r.Credentials.Service
	h.spare, h.spareName = r.Credentials.Spare, r.Credentials.SpareName
}

func (h *holder) restore(r *request.Request, rules *request.Rules) {
	r.Restore(&h.request, rules)
	r.Credentials.Key = h.key
	r.Credentials.Password = h.password
	r.Credentials.Service = h.service
	r.Credentials.Spare, r.Credentials.SpareName = h.spare, h.spareName
}

// attach makes p end a tunnel.
func (p *Permit) attach(t member) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.tunnel = t
}

// Held reports whether HoldAt was called, and Release not yet.
func (p *Permit) Held() bool { return p.set != nil }

// Lost returns why the request has lost its right: Revoked or Blocked. It is NotEnded while the request has it.
func (p *Permit) Lost() Ending { return Ending(p.lost.Load()) }

// Release stops watching, before the endpoint's connection is released. If p was lost, that connection can't be reused.
func (p *Permit) Release() (lost Ending) {
	set := p.set
	p.set = nil
	set.mu.Lock()
	delete(set.held, p)
	set.mu.Unlock()

	p.mu.Lock()
	defer p.mu.Unlock()
	p.holder = holder{}
	return Ending(p.lost.Swap(uint32(NotEnded)))
}

// Judge says why the tunnel or stream of a request that came in at a listener must end, or returns NotEnded. The request can't
// end while it is judged, so a Judge must not wait.
type Judge func(r *request.Request, listener string) Ending

// Review ends the tunnels and streams that have lost their right. judge gets a copy of each request, as rules read it. The
// caller and the token that it gives the copy are kept for the next Review.
func (r *Registry) Review(rules *request.Rules, judge Judge) {
	again := request.Blank(rules, "GET", 0)
	for _, p := range r.heldPermits() {
		p.review(again, rules, judge)
	}
}

func (r *Registry) heldPermits() (all []*Permit) {
	for i := range r.permits {
		set := &r.permits[i]
		set.mu.Lock()
		all = slices.AppendSeq(all, maps.Keys(set.held))
		set.mu.Unlock()
	}
	return all
}

// review holds the lock while it judges, since the views die after Release.
func (p *Permit) review(again *request.Request, rules *request.Rules, judge Judge) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.active {
		return
	}
	p.restore(again, rules)
	why := judge(again, p.listener)
	if why == NotEnded {
		p.save(again)
		return
	}
	p.lost.Store(uint32(why))
	if p.tunnel != nil {
		p.tunnel.leaveBy(mono.Now(), why)
	} else if p.endpoint != nil {
		p.endpoint.Abort()
	}
}
