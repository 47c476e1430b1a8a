package discovery

import (
	"context"
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"weir/internal/base/backoff"
	"weir/internal/base/system"
)

const (
	// familyTimeout is how long an address family has to accept a connection.
	familyTimeout = time.Second
	// familyStagger is the head start of one address over the next, so that a test usually opens a single connection.
	familyStagger = 20 * time.Millisecond
)

// Hosts remembers the addresses of a pool's host names, and finds the address families that don't work. A family is omitted if
// none of its addresses accepts a connection, while an address of the other family does. Each name, which is host:port, is
// judged separately: two servers on one host may listen on different families.
//
// The zero value is ready to use. It is safe for concurrent use.
type Hosts struct {
	connect func(ctx context.Context, address string) error // replacement for connectTCP in tests

	mu        sync.Mutex
	addresses map[string][]netip.Addr // last answer, by host
	omitted   map[string]family       // by name, once it has been tested
}

// Addresses returns what was last recorded for host. The caller must not change it.
func (h *Hosts) Addresses(host string) []netip.Addr {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.addresses[host]
}

// Record notes the result of a look-up. A failure keeps the addresses, unless the host doesn't exist.
func (h *Hosts) Record(host string, addresses []netip.Addr, err error) {
	if err != nil && !isNotFound(err) {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.addresses == nil {
		h.addresses = map[string][]netip.Addr{}
		h.omitted = map[string]family{}
	}
	h.addresses[host] = addresses
}

// Retain forgets all other names and their hosts.
func (h *Hosts) Retain(names []string) {
	kept := map[string]bool{}
	for _, name := range names {
		host, _, _ := net.SplitHostPort(name)
		kept[name] = true
		kept[host] = true
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	maps.DeleteFunc(h.addresses, func(host string, _ []netip.Addr) bool { return !kept[host] })
	maps.DeleteFunc(h.omitted, func(name string, _ family) bool { return !kept[name] })
}

// Select returns a name's addresses without its omitted family, unless that would leave none.
func (h *Hosts) Select(name string, addresses []netip.Addr) []netip.Addr {
	h.mu.Lock()
	omitted := h.omitted[name]
	h.mu.Unlock()
	if rest := slices.DeleteFunc(slices.Clone(addresses), omitted.has); len(rest) > 0 {
		return rest
	}
	return addresses
}

// HasBothFamilies reports whether any host has IPv4 and IPv6 addresses. If not, there is nothing to test.
func (h *Hosts) HasBothFamilies() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, addresses := range h.addresses {
		if hasBothFamilies(addresses) {
			return true
		}
	}
	return false
}

func hasBothFamilies(addresses []netip.Addr) bool {
	return slices.ContainsFunc(addresses, ipv4.has) && slices.ContainsFunc(addresses, ipv6.has)
}

// TestNew tests the names that have both families for the first time. It takes a second at most, and reports whether the result
// of Select has changed.
func (h *Hosts) TestNew(ctx context.Context, names []string) (changed bool) {
	return h.Retest(ctx, names, nil)
}

// Retest is TestNew, but also tests a name whose omitted family accepts a connection, and a failing name that omits none.
// isFailing must be safe for concurrent use.
func (h *Hosts) Retest(ctx context.Context, names []string, isFailing func(name string) bool) (changed bool) {
	var tests sync.WaitGroup
	var anyChanged atomic.Bool
	for _, name := range names {
		host, port, _ := net.SplitHostPort(name)
		h.mu.Lock()
		addresses := h.addresses[host]
		omitted, isTested := h.omitted[name]
		h.mu.Unlock()
		if !hasBothFamilies(addresses) || (isTested && isFailing == nil) {
			continue
		}
		tests.Go(func() {
			if isTested && omitted == noFamily && !isFailing(name) {
				return
			}
			test := familyTest{connect: h.connect, port: port}
			if omitted != noFamily && !test.accepts(ctx, omitted.among(addresses)) {
				return
			}
			broken := test.brokenFamily(ctx, addresses)
			if test.lackedFiles.Load() {
				return
			}
			h.mu.Lock()
			defer h.mu.Unlock()
			if h.omitted[name] != broken {
				anyChanged.Store(true)
			}
			h.omitted[name] = broken
		})
	}
	tests.Wait()
	return anyChanged.Load()
}

// familyTest is one test of a name's address families.
type familyTest struct {
	connect     func(ctx context.Context, address string) error // nil for connectTCP
	port        string
	lackedFiles atomic.Bool // whether the gateway had no file for a connect, which voids the result
}

// brokenFamily returns the family that accepts no connection while the other one does, or noFamily.
func (t *familyTest) brokenFamily(ctx context.Context, addresses []netip.Addr) family {
	result := make(chan bool)
	go func() { result <- t.accepts(ctx, ipv6.among(addresses)) }()
	ipv4Works := t.accepts(ctx, ipv4.among(addresses))
	ipv6Works := <-result
	switch {
	case ipv4Works == ipv6Works:
		return noFamily
	case ipv4Works:
		return ipv6
	}
	return ipv4
}

// accepts reports whether any of the addresses accepts a connection.
func (t *familyTest) accepts(ctx context.Context, addresses []netip.Addr) bool {
	connect := t.connect
	if connect == nil {
		connect = connectTCP
	}
	ctx, cancel := context.WithTimeout(ctx, familyTimeout)
	defer cancel()
	stagger := min(familyStagger, familyTimeout/time.Duration(2*len(addresses)))
	var connects sync.WaitGroup
	var accepted atomic.Bool
	for i, a := range addresses {
		if i > 0 && !backoff.Sleep(ctx, stagger) {
			break
		}
		connects.Go(func() {
			switch err := connect(ctx, net.JoinHostPort(a.String(), t.port)); {
			case system.IsOutOfFiles(err):
				t.lackedFiles.Store(true)
			case err == nil:
				accepted.Store(true)
				cancel()
			}
		})
	}
	connects.Wait()
	return accepted.Load()
}

func connectTCP(ctx context.Context, address string) error {
	c, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err == nil {
		c.Close()
	}
	return err
}
