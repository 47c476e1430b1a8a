package harness

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"weir/internal/base/need"
)

// Network joins spaces that have nothing else in common. It is a switch in this process: a packet that one space sends is handed to the
// other, late, or not at all, as the rules say at that moment. Unlike tc netem it needs nothing of the kernel but network namespaces and
// TUN devices, and all of it is gone when this process is.
type Network struct {
	Spaces []*Space

	mu    sync.Mutex
	rules map[link]Rule
	rng   *rand.Rand
	sent  []traffic // by sender: what was handed over or lost
	wg    sync.WaitGroup
}

// link is one direction between two spaces.
type link struct{ from, to int }

// Rule is what happens to the packets of a link.
type Rule struct {
	Loss  float64 // 0 to 1
	Delay time.Duration
	Block byte // IP protocol that is dropped, or 0
}

type traffic struct{ Packets, Bytes int }

// Space is a network namespace of its own, with a loopback and one device.
type Space struct {
	number int // address: 10.77.0.number+1
	ns     *os.File
	tun    *os.File
	Client *http.Client
}

// NewNetwork makes n spaces. Where that is not allowed it skips the test.
func NewNetwork(t testing.TB, n int) *Network {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Skip("network namespaces need root")
	}
	need.Program(t, "ip")
	nw := &Network{rules: map[link]Rule{}, rng: rand.New(rand.NewPCG(1, 2)), sent: make([]traffic, n)}
	t.Cleanup(nw.close)
	for i := range n {
		s, err := newSpace(i)
		if err != nil {
			t.Skipf("no network namespace with a TUN device here: %v", err)
		}
		nw.Spaces = append(nw.Spaces, s)
	}
	for _, s := range nw.Spaces {
		lines := make([]chan Parcel, n)
		for to := range lines {
			lines[to] = make(chan Parcel, 4096)
			nw.wg.Go(func() { nw.deliver(lines[to], nw.Spaces[to]) })
		}
		nw.wg.Go(func() { nw.forward(s, lines) })
	}
	return nw
}

func newSpace(number int) (*Space, error) {
	s := &Space{number: number}
	err := elsewhere(func() error { return unix.Unshare(unix.CLONE_NEWNET) }, func() (err error) {
		if s.ns, err = os.Open("/proc/thread-self/ns/net"); err != nil {
			return err
		}
		if s.tun, err = openTUN("weir0"); err != nil {
			return err
		}
		for _, args := range [][]string{{"addr", "add", s.Addr() + "/24", "dev", "weir0"}, {"link", "set", "weir0", "up"}, {"link", "set", "lo", "up"}} {
			if out, err := exec.Command("ip", args...).CombinedOutput(); err != nil {
				return fmt.Errorf("ip %v: %w: %s", args, err, out)
			}
		}
		return nil
	})
	if err != nil {
		s.close()
		return nil, err
	}
	s.Client = &http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{DisableKeepAlives: true, DialContext: func(_ context.Context, network, addr string) (net.Conn, error) {
		return s.Dial(network, addr, 5*time.Second)
	}}}
	return s, nil
}

func (s *Space) Addr() string { return "10.77.0." + strconv.Itoa(s.number+1) }

func (s *Space) close() {
	if s.tun != nil {
		s.tun.Close()
	}
	if s.ns != nil {
		s.ns.Close()
	}
}

// Do runs f on a thread that is in the space: sockets that it opens and processes that it starts are there for good. A nil space is
// where this process is.
func (s *Space) Do(f func() error) error {
	if s == nil {
		return f()
	}
	return elsewhere(func() error { return unix.Setns(int(s.ns.Fd()), unix.CLONE_NEWNET) }, f)
}

// elsewhere runs f on a thread that enter has moved, and moves it back.
func elsewhere(enter, f func() error) error {
	runtime.LockOSThread()
	home, err := os.Open("/proc/thread-self/ns/net")
	if err == nil {
		defer home.Close()
		err = enter()
	}
	if err == nil {
		err = f()
		if back := unix.Setns(int(home.Fd()), unix.CLONE_NEWNET); back != nil {
			return errors.Join(err, back) // still locked: the thread ends with its goroutine
		}
	}
	runtime.UnlockOSThread()
	return err
}

// Dial connects from within the space.
func (s *Space) Dial(network, addr string, timeout time.Duration) (c net.Conn, err error) {
	err = s.Do(func() (err error) {
		c, err = net.DialTimeout(network, addr, timeout)
		return err
	})
	return c, err
}

func openTUN(name string) (*os.File, error) {
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	if err != nil {
		return nil, fmt.Errorf("/dev/net/tun: %w", err)
	}
	req, err := unix.NewIfreq(name)
	if err == nil {
		req.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
		err = unix.IoctlIfreq(fd, unix.TUNSETIFF, req)
	}
	if err != nil {
		unix.Close(fd)
		return nil, fmt.Errorf("TUN device: %w", err)
	}
	return os.NewFile(uintptr(fd), name), nil
}

// Parcel is a packet on its way.
type Parcel struct {
	Due    time.Time // zero: at once
	Packet []byte
}

// forward takes what s sends and gives it to the line of its receiver.
func (nw *Network) forward(s *Space, lines []chan Parcel) {
	defer func() {
		for _, l := range lines {
			close(l)
		}
	}()
	buf := make([]byte, 4096)
	for {
		n, err := s.tun.Read(buf)
		if err != nil {
			return
		}
		if n < 20 || buf[0]>>4 != 4 {
			continue // IPv6 looks for routers
		}
		to := int(buf[19]) - 1
		if to < 0 || to >= len(lines) {
			continue
		}
		r, lost := nw.fate(link{s.number, to}, n)
		if lost || (r.Block != 0 && buf[9] == r.Block) {
			continue
		}
		p := Parcel{Packet: append([]byte(nil), buf[:n]...)}
		if r.Delay > 0 {
			p.Due = time.Now().Add(r.Delay)
		}
		select {
		case lines[to] <- p:
		default: // a full queue loses, as a router's does
		}
	}
}

func (nw *Network) fate(l link, bytes int) (r Rule, lost bool) {
	nw.mu.Lock()
	defer nw.mu.Unlock()
	nw.sent[l.from].Packets++
	nw.sent[l.from].Bytes += bytes
	r = nw.rules[l]
	return r, r.Loss > 0 && nw.rng.Float64() < r.Loss
}

func (nw *Network) deliver(line chan Parcel, to *Space) {
	for p := range line {
		if !p.Due.IsZero() {
			time.Sleep(time.Until(p.Due))
		}
		to.tun.Write(p.Packet) // its queue is full, or the network is closed
	}
}

// Rule sets what happens on both directions between two spaces; -1 stands for every space.
func (nw *Network) Rule(a, b int, r Rule) {
	nw.OneWay(a, b, r)
	nw.OneWay(b, a, r)
}

func (nw *Network) OneWay(from, to int, r Rule) {
	nw.mu.Lock()
	defer nw.mu.Unlock()
	for i := range nw.Spaces {
		for j := range nw.Spaces {
			if i != j && (from < 0 || from == i) && (to < 0 || to == j) {
				nw.rules[link{i, j}] = r
			}
		}
	}
}

// Traffic is what the spaces have sent so far, IP packets with their headers.
func (nw *Network) Traffic() []traffic {
	nw.mu.Lock()
	defer nw.mu.Unlock()
	return append([]traffic(nil), nw.sent...)
}

func (nw *Network) close() {
	for _, s := range nw.Spaces {
		s.tun.Close() // ends forward, which ends its lines
	}
	nw.wg.Wait()
	for _, s := range nw.Spaces {
		s.close()
	}
}
