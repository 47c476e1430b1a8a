package cluster

import (
	"bytes"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/memberlist"
)

// Bounds on names. A node's meta has to fit into 512 bytes, and an announcement of it into one datagram.
const (
	maxName = 128
	maxWord = 64 // cluster, zone, version
)

// Config configures a node. A Cluster keeps its own copy.
type Config struct {
	Name    string // of this node, unique in the cluster, at most 128 bytes
	Zone    string // sent to peers; at most 64 bytes
	Version string // program version, sent to peers; at most 64 bytes
	Cluster string // nodes of another cluster name are refused; at most 64 bytes

	// Bind is the IP:port for TCP and UDP; port 0 picks a free one. The host may be "localhost", or empty for all addresses. Anything
	// but loopback requires Keys.
	Bind string
	// Advertise is the IP[:port] that peers dial. It defaults to Bind. If that is a wildcard, it is the address on the route
	// to Join, or else the first private one.
	Advertise string

	// Join lists seed nodes as host[:port]; the port defaults to Bind's. Names are resolved to all their addresses on each attempt.
	// Without seeds the node waits for others to join it.
	Join []string
	// Keys are AES keys of 16, 24 or 32 bytes. The first encrypts, all of them decrypt. None: cleartext.
	Keys [][]byte
	// RejoinEvery is how often missing seeds are dialed; 0 means a second. Shorter heals splits faster, longer saves dials and lookups.
	RejoinEvery time.Duration

	// Handler returns what answers [Cluster.Ask] for a topic, or nil. It may be nil.
	Handler func(topic string) Handler
	// Streams does the same for Open. It may be nil, and needs Handler.
	Streams func(topic string) StreamHandler

	Log *slog.Logger // nil discards
}

// Check returns every error that can be found without the network.
func (c Config) Check() error {
	var errs []error
	no := func(format string, args ...any) { errs = append(errs, fmt.Errorf(format, args...)) }
	if c.Name == "" || len(c.Name) > maxName || strings.ContainsFunc(c.Name, func(r rune) bool { return r <= ' ' || r == 0x7f || r == '/' }) {
		no("gateway name %q: use 1 to %d bytes with no spaces, control characters or slashes", c.Name, maxName)
	}
	for what, word := range map[string]string{"zone": c.Zone, "version": c.Version, "cluster name": c.Cluster} {
		if len(word) > maxWord {
			no("%s is %d bytes long; the maximum is %d", what, len(word), maxWord)
		}
	}
	bind, err := parseBind(c.Bind)
	switch {
	case err != nil:
		errs = append(errs, err)
	case !bind.Addr().IsLoopback() && len(c.Keys) == 0:
		no("the bind address %s is not a loopback address: set a key (weir keygen), or anyone on the network could join", c.Bind)
	}
	if _, err := parseAdvertise(c.Advertise, 1); err != nil {
		errs = append(errs, err)
	}
	for i, k := range c.Keys {
		if !goodKey(k) {
			no("key %d is %d bytes long; it must be 16, 24 or 32 bytes", i+1, len(k))
		}
	}
	for _, s := range c.Join {
		if _, _, err := splitSeed(s, 1); err != nil {
			errs = append(errs, err)
		}
	}
	if c.RejoinEvery < 0 {
		no("rejoin interval %v must not be negative", c.RejoinEvery)
	}
	return errors.Join(errs...)
}

func (c Config) clone() Config {
	c.Join = slices.Clone(c.Join)
	c.Keys = slices.Clone(c.Keys)
	for i := range c.Keys {
		c.Keys[i] = slices.Clone(c.Keys[i])
	}
	if c.RejoinEvery == 0 {
		c.RejoinEvery = time.Second
	}
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	return c
}

func parseBind(s string) (netip.AddrPort, error) {
	fail := fmt.Errorf("bind %q: use IP:port, such as 10.0.0.5:7946", s)
	host, port, err := splitHostPort(s)
	if err != nil || port < 0 {
		return netip.AddrPort{}, fail
	}
	switch host {
	case "":
		host = "0.0.0.0"
	case "localhost":
		host = "127.0.0.1"
	}
	ip, err := netip.ParseAddr(host)
	if err != nil {
		return netip.AddrPort{}, fail
	}
	return netip.AddrPortFrom(ip.Unmap(), uint16(port)), nil
}

// parseAdvertise returns the zero AddrPort for "".
func parseAdvertise(s string, port uint16) (netip.AddrPort, error) {
	if s == "" {
		return netip.AddrPort{}, nil
	}
	host, p, err := splitHostPort(s)
	if err == nil && p < 0 {
		p = int(port)
	}
	ip, ipErr := netip.ParseAddr(host)
	if err != nil || ipErr != nil || p == 0 || ip.IsUnspecified() || ip.IsMulticast() {
		return netip.AddrPort{}, fmt.Errorf("advertise %q: use an IP address that other gateways can reach, "+
			"with :port if it differs from the bind port", s)
	}
	return netip.AddrPortFrom(ip.Unmap(), uint16(p)), nil
}

// splitSeed splits host[:port] of the join list.
func splitSeed(s string, port uint16) (string, uint16, error) {
	host, p, err := splitHostPort(s)
	if err == nil && p < 0 {
		p = int(port)
	}
	if err != nil || host == "" || p == 0 || strings.ContainsAny(host, " /") {
		return "", 0, fmt.Errorf("join %q: use host or host:port", s)
	}
	return host, uint16(p), nil
}

// splitHostPort splits host, host:port, IPv6 and [IPv6]:port. The port is -1 when there is none.
func splitHostPort(s string) (string, int, error) {
	if ip, err := netip.ParseAddr(strings.TrimSuffix(strings.TrimPrefix(s, "["), "]")); err == nil {
		return ip.String(), -1, nil
	}
	i := strings.LastIndexByte(s, ':')
	if i < 0 {
		return s, -1, nil
	}
	port, err := strconv.ParseUint(s[i+1:], 10, 16)
	if err != nil {
		return "", 0, fmt.Errorf("%q has no valid port", s)
	}
	host := s[:i]
	if strings.ContainsRune(host, ':') {
		if !strings.HasPrefix(host, "[") || !strings.HasSuffix(host, "]") {
			return "", 0, fmt.Errorf("%q: an IPv6 address with a port needs brackets", s)
		}
		host = host[1 : len(host)-1]
	}
	return host, int(port), nil
}

// NewKey returns a random 32-byte key in base64.
func NewKey() string {
	var k [32]byte
	_, _ = rand.Read(k[:]) // never fails
	return base64.StdEncoding.EncodeToString(k[:])
}

func goodKey(k []byte) bool { return len(k) == 16 || len(k) == 24 || len(k) == 32 }

// newKeyring returns one that encrypts with the first key. Without keys it is empty, and nothing is encrypted.
func newKeyring(keys [][]byte) (*memberlist.Keyring, error) {
	if len(keys) == 0 {
		return memberlist.NewKeyring(nil, nil)
	}
	return memberlist.NewKeyring(keys, keys[0])
}

// rotate makes the ring hold the keys, in use as it is. Every moment it encrypts with the first of the old keys or of the new.
//
// memberlist hands its slice of keys to readers without a lock, and RemoveKey moves the keys behind the one removed within it.
// So only the last one is ever removed; a key behind it that is kept is put back at once.
func rotate(ring *memberlist.Keyring, keys [][]byte) error {
	if len(keys) == 0 {
		return nil
	}
	has := func(in [][]byte, k []byte) bool {
		return slices.ContainsFunc(in, func(o []byte) bool { return bytes.Equal(o, k) })
	}
	add := func() error {
		for _, k := range keys {
			if err := ring.AddKey(k); err != nil {
				return err
			}
		}
		return nil
	}
	if err := add(); err != nil {
		return err
	}
	if err := ring.UseKey(keys[0]); err != nil {
		return err
	}
	for {
		now := ring.GetKeys()
		if !slices.ContainsFunc(now, func(k []byte) bool { return !has(keys, k) }) {
			return add()
		}
		if err := ring.RemoveKey(now[len(now)-1]); err != nil {
			return err
		}
	}
}
