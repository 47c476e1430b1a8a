package balancer

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"time"

	"weir/internal/net/socket"
)

// Balance is a load-balancing algorithm.
type Balance uint8

const (
	RoundRobin    Balance = iota // each in turn, or Weighted if the weights differ
	Weighted                     // smooth weighted round robin
	LeastRequests                // lowest (in flight + 1) / weight; idle endpoints share by weight
	P2C                          // one by weight; if it is busy or slow, the better of two by peak-EWMA latency and load
	Random                       // by weight
	RingHash                     // consistent hashing with bounded load
	Maglev                       // consistent hashing by a table
)

var balanceNames = [...]string{"round_robin", "weighted", "least_requests", "p2c", "random", "ring_hash", "maglev"}

// String returns the name used in config files.
func (b Balance) String() string {
	if int(b) < len(balanceNames) {
		return balanceNames[b]
	}
	return "balance(" + strconv.Itoa(int(b)) + ")"
}

// ParseBalance returns the Balance of a name used in config files.
func ParseBalance(name string) (Balance, error) {
	for i, s := range balanceNames {
		if s == name {
			return Balance(i), nil
		}
	}
	return 0, fmt.Errorf("unknown load balancing algorithm %q", name)
}

// Config describes a pool. New and Reconfigure reject invalid values and fill in no defaults.
type Config struct {
	Balance        Balance
	Endpoints      []EndpointConfig
	Zone           string        // local zone, preferred while 70 % of its endpoints are healthy; "" prefers none
	SlowStart      time.Duration // new or returning endpoints ramp from 10 % to 100 % of their weight over this; 0 is off
	Active         ActiveConfig
	Passive        PassiveConfig
	Panic          float64 // healthy share below which panic mode begins; 0 is never
	Breaker        BreakerConfig
	Budget         BudgetConfig
	MaxConnections int // leases in flight per endpoint; 0 is unlimited

	// LenientBreakers keeps breakers from prolonging a hiccup. They refuse no request that has nowhere else to go, and count a
	// burst of failures once. It doesn't apply to LeaseWithFallback.
	LenientBreakers bool

	// These say which back-offs end early when Hooks.Connect succeeds after a failed connection.
	ReconnectEndsEjection bool
	ReconnectHalfOpens    bool

	// Overload is how far above its share an endpoint may be before RingHash passes it over. 0 is 0.25, and +Inf is no bound.
	Overload float64

	// Resolved holds addresses that the caller has looked up. A host name starts with them, until Run has resolved it.
	Resolved map[string][]netip.Addr
}

// EndpointConfig is an IP address, a Unix socket, or a host name that expands to one endpoint per address.
type EndpointConfig struct {
	Address string // host:port, or unix:/path
	Weight  int    // 1 to 1000; every address of a host name has it
	Zone    string

	Name     string // host:port that a discovered address stands for; "" is Address
	Priority int    // a higher number gets only the requests that no lower one can take
}

func (c *EndpointConfig) name() string { return cmp.Or(c.Name, c.Address) }

// ActiveConfig configures health probes.
type ActiveConfig struct {
	Enabled           bool
	Interval, Timeout time.Duration
	Rise, Fall        int    // consecutive successes to become healthy, and failures to become unhealthy
	Key               string // what a probe asks and expects; when it changes, the next probe alone decides
}

// PassiveConfig configures ejection after failed requests.
type PassiveConfig struct {
	ConsecutiveFailures int           // in a row; 0 is off
	ErrorRate           float64       // share of the reports of the last 10 s; 0 is off
	MinRequests         int           // reports needed before ErrorRate applies
	Eject               time.Duration // duration; doubles when repeated, up to 10 times
	MaxEject            float64       // largest share that may be ejected or resting; one endpoint always may, the last never
}

func (c *PassiveConfig) enabled() bool { return c.ConsecutiveFailures > 0 || c.ErrorRate > 0 }

// parsedEndpoint is a checked EndpointConfig.
type parsedEndpoint struct {
	EndpointConfig
	host    string // "" for a literal
	literal string // the address of an endpoint that needs no lookup
	port    uint16
}

func parseSite(c EndpointConfig) (parsedEndpoint, error) {
	if c.Weight < 1 || c.Weight > 1000 {
		return parsedEndpoint{}, fmt.Errorf("endpoint %q: weight %d must be between 1 and 1000", c.Address, c.Weight)
	}
	if _, ok := socket.UnixPath(c.Address); ok {
		return parsedEndpoint{EndpointConfig: c, literal: c.Address}, nil
	}
	host, portText, err := net.SplitHostPort(c.Address)
	if err != nil {
		return parsedEndpoint{}, fmt.Errorf("endpoint %q: expected host:port", c.Address)
	}
	port, err := strconv.ParseUint(portText, 10, 16)
	if err != nil || port == 0 {
		return parsedEndpoint{}, fmt.Errorf("endpoint %q: port %q must be between 1 and 65535", c.Address, portText)
	}
	if host == "" {
		return parsedEndpoint{}, fmt.Errorf("endpoint %q: the host is missing", c.Address)
	}
	s := parsedEndpoint{EndpointConfig: c, port: uint16(port)}
	if a, err := netip.ParseAddr(host); err == nil {
		s.literal = netip.AddrPortFrom(a.Unmap(), s.port).String()
	} else {
		s.host = host
	}
	return s, nil
}

// mostOut returns how many of n may be out at once.
func (c *PassiveConfig) mostOut(n int) int { return max(1, int(c.MaxEject*float64(n)+1e-9)) }
