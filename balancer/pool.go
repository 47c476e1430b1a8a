package balancer

import (
	"context"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"weir/internal/base/mono"
)

// Pool is a set of endpoints that answer the same requests. All methods are safe for concurrent use.
type Pool struct {
	name   string
	hooks  Hooks
	budget Budget
	view   atomic.Pointer[view]
	seq    turnCounter
	wake   chan struct{} // tells Run that there may be something to start or stop

	outageEnd atomic.Int64 // mono.Time; see noteOutage

	failedPaths failedPaths
	served      servedPages

	update  sync.Mutex // one change of membership at a time; taken before mu. It guards:
	sites   []parsedEndpoint
	answers map[string]*resolution // by host

	mu      sync.Mutex // guards these and the conditions of endpoints:
	notes   []Event
	rebuilt bool            // the view was replaced since the last unlock
	cfg     Config          // written with update held too, as are:
	members []*Endpoint     // in the order of cfg; replaced, never changed in place
	drained map[string]bool // see SetDrains
	lookup  *lookup
	index   map[string]*Endpoint // members by address
	lookups []LookupStats        // of answers, by host; replaced, never changed in place
}

// resolution is what a host name stands for.
type resolution struct {
	host     string
	addrs    []netip.Addr // sorted
	first    bool         // the pool began with this host and has not resolved it yet: no slow start
	answered bool         // Run has got addresses, or has learned that there are none
	problem  string       // why the last look-up gave no addresses
	stale    bool         // it failed, so addrs is older
}

// nudge tells Run to look again.
func (p *Pool) nudge() {
	select {
	case p.wake <- struct{}{}:
	default:
	}
}

// Budget returns the pool's retry budget. It stays the same through Reconfigure.
func (p *Pool) Budget() *Budget { return &p.budget }

// Hooks connect a pool to the outside. Probe is required for active health and Resolve for host names; the rest may be nil. None
// runs under a lock that guards health or leases. Attach must not call Reconfigure or SetDrains. If Resolve fails, the name
// keeps its addresses, unless the error is a [net.DNSError] with IsNotFound.
type Hooks struct {
	Probe   func(ctx context.Context, e *Endpoint) error                                // nil is a good probe
	Resolve func(ctx context.Context, host string) ([]netip.Addr, time.Duration, error) // addresses and their time to live; 0 is 5 s
	Attach  func(e *Endpoint) any                                                       // once, before the first lease: becomes e.Value
	Detach  func(e *Endpoint)                                                           // once, after it left; leases may still hold it
	Event   func(Event)                                                                 // on the goroutine that caused it, so it must be quick
	Now     func() mono.Time                                                            // for Run only; nil is mono.Now

	UsableChanged func() // after Usable or Stranded may have changed, on the goroutine that caused it; it may call only those two

	SkipsProbes func() bool // reports whether the endpoints must be left alone for now; their health then stays as it is

	// Connect opens a connection as a request would, and closes it. It must time out by itself.
	Connect func(ctx context.Context, e *Endpoint) error
	// Select returns those addresses of a configured host:port that become endpoints. It is called by Reconfigure and when the
	// addresses change. It must neither change addrs nor call the pool.
	Select func(name string, addrs []netip.Addr) []netip.Addr
}

// turnCounter is the counter behind round robin, apart from what leases only read.
type turnCounter struct {
	_ [64]byte
	n atomic.Uint64
	_ [56]byte
}

func (t *turnCounter) next() uint64 { return t.n.Add(1) - 1 }

// noteLocked keeps an event until the lock is given back.
func (p *Pool) noteLocked(k EventKind, e *Endpoint, detail string) {
	if p.hooks.Event == nil {
		return
	}
	ev := Event{Pool: p.name, Kind: k, Detail: detail}
	if e != nil {
		ev.Name, ev.Address = e.Name(), e.address
	}
	p.notes = append(p.notes, ev)
}

// unlock gives the lock back and tells what was noted under it.
func (p *Pool) unlock() {
	notes := p.notes
	p.notes = nil
	rebuilt := p.rebuilt
	p.rebuilt = false
	p.mu.Unlock()
	if rebuilt {
		p.usableChanged()
	}
	for _, ev := range notes {
		p.hooks.Event(ev)
	}
}

func (p *Pool) tell(k EventKind, name, address, detail string) {
	if p.hooks.Event != nil {
		p.hooks.Event(Event{Pool: p.name, Name: name, Address: address, Kind: k, Detail: detail})
	}
}

func (p *Pool) inOutage(now mono.Time) bool { return now < mono.Time(p.outageEnd.Load()) }

// returnLocked ends e's ejection. What was reported before counts no more, and e is on trial until it responds well.
func (p *Pool) returnLocked(e *Endpoint, now mono.Time) {
	e.ejected, e.since = false, now
	if now < e.ejectEnd {
		e.ejectEnd = now
	}
	e.forgive(now)
	e.onTrial.Store(true)
	p.noteLocked(Returned, e, "")
}
