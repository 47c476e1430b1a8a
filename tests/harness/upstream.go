package harness

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"time"
)

// Upstream is a TCP server that records every byte it is sent and answers each request with scripted bytes. It parses what
// comes more strictly than any server must: what it cannot parse is kept as a fault, which fails the test.
type Upstream struct {
	t    testing.TB
	l    net.Listener
	Addr string
	wg   sync.WaitGroup

	mu       sync.Mutex
	script   func(r *UpRequest) Answer // nil: EchoAnswer
	conns    []*upConn
	requests []*UpRequest // in order of arrival
	faults   []string
	closed   bool
}

// upConn is one connection that was accepted.
type upConn struct {
	ID int
	C  net.Conn

	mu   sync.Mutex
	seen bytes.Buffer // every byte received
	gone bool         // the peer has closed it
}

// UpRequest is one request as it arrived.
type UpRequest struct {
	Conn    *upConn
	N       int // 0 is the first since the last reset
	Method  string
	Target  string
	Fields  [][2]string
	Raw     []byte // head, body and trailers as received; complete once the body was read
	Body    []byte
	trailer [][2]string
}

// Get is the value of the first field of that name, in any case.
func (r *UpRequest) Get(name string) string {
	for _, f := range r.Fields {
		if strings.EqualFold(f[0], name) {
			return f[1]
		}
	}
	return ""
}

// Answer is what the upstream does with a request.
type Answer struct {
	Early bool   // before the body was read
	Steps []Step // in order
}

// Step is one thing the upstream does.
type Step struct {
	Kind string // write, wait, hang, close, reset, drip, call
	Data []byte // write, drip
	Wait time.Duration
	Call func(br io.Reader) bool // is given what follows; says whether the connection goes on
}

// NewUpstream listens on a free loopback address until the test ends.
func NewUpstream(t testing.TB) *Upstream {
	t.Helper()
	l := ListenFree(t)
	u := &Upstream{t: t, l: l, Addr: l.Addr().String()}
	u.wg.Go(u.accept)
	t.Cleanup(u.stop)
	return u
}

// stop closes the listener and every connection with a reset.
func (u *Upstream) stop() {
	u.mu.Lock()
	u.closed = true
	conns := u.conns
	u.mu.Unlock()
	u.l.Close()
	for _, c := range conns {
		Reset(c.C)
	}
	u.wg.Wait()
}

// Reset closes a connection so that the peer sees ECONNRESET.
func Reset(c net.Conn) {
	if tc, ok := c.(*net.TCPConn); ok {
		tc.SetLinger(0)
	}
	c.Close()
}

func (u *Upstream) accept() {
	for {
		c, err := u.l.Accept()
		if err != nil {
			return
		}
		u.mu.Lock()
		if u.closed {
			u.mu.Unlock()
			c.Close()
			return
		}
		uc := &upConn{ID: len(u.conns), C: c}
		u.conns = append(u.conns, uc)
		u.mu.Unlock()
		u.wg.Go(func() { u.serve(uc) })
	}
}

// Begin forgets the requests and faults so far and sets the script of what follows.
func (u *Upstream) Begin(script func(r *UpRequest) Answer) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.script, u.requests, u.faults = script, nil, nil
}

// Got is the requests that have arrived since begin, and what was wrong with them.
func (u *Upstream) Got() (reqs []*UpRequest, faults []string) {
	u.mu.Lock()
	defer u.mu.Unlock()
	return append([]*UpRequest(nil), u.requests...), append([]string(nil), u.faults...)
}

// Open is the number of connections that the peer has not closed.
func (u *Upstream) Open() int {
	u.mu.Lock()
	defer u.mu.Unlock()
	n := 0
	for _, c := range u.conns {
		c.mu.Lock()
		if !c.gone {
			n++
		}
		c.mu.Unlock()
	}
	return n
}

// Everything is all bytes received on all connections.
func (u *Upstream) Everything() []byte {
	u.mu.Lock()
	defer u.mu.Unlock()
	var all []byte
	for _, c := range u.conns {
		c.mu.Lock()
		all = append(all, c.seen.Bytes()...)
		c.mu.Unlock()
	}
	return all
}

// Read keeps a copy of what the connection gives.
func (c *upConn) Read(p []byte) (int, error) {
	n, err := c.C.Read(p)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.seen.Write(p[:n])
	if err != nil {
		c.gone = true
	}
	return n, err
}

func (u *Upstream) serve(c *upConn) {
	defer c.C.Close()
	br := bufio.NewReader(c)
	for {
		r, err := readHead(br)
		if err != nil {
			if !errors.Is(err, errNothing) {
				u.fault(fmt.Sprintf("conn %d: %v", c.ID, err))
			}
			return
		}
		r.Conn = c
		u.mu.Lock()
		r.N = len(u.requests)
		started := *r // readers see the head until the body is whole
		u.requests = append(u.requests, &started)
		a := EchoAnswer(r)
		if u.script != nil {
			a = u.script(r)
		}
		u.mu.Unlock()
		if a.Early {
			if !u.play(c, br, a.Steps) {
				return
			}
		}
		if strings.EqualFold(r.Get("Expect"), "100-continue") {
			io.WriteString(c.C, "HTTP/1.1 100 Continue\r\n\r\n")
		}
		if err := r.readBody(br); err != nil {
			if !isGone(err) {
				u.fault(fmt.Sprintf("conn %d: body of %s %s: %v", c.ID, r.Method, r.Target, err))
			}
			return
		}
		u.mu.Lock()
		if r.N < len(u.requests) && u.requests[r.N] == &started {
			u.requests[r.N] = r
		}
		u.mu.Unlock()
		if !a.Early && !u.play(c, br, a.Steps) {
			return
		}
	}
}

func (u *Upstream) fault(s string) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.faults = append(u.faults, s)
}

// play does the steps and tells whether the connection may go on.
func (u *Upstream) play(c *upConn, br *bufio.Reader, steps []Step) bool {
	for _, s := range steps {
		switch s.Kind {
		case "write":
			if _, err := c.C.Write(s.Data); err != nil {
				return false
			}
		case "drip":
			for i := range s.Data {
				time.Sleep(s.Wait)
				if _, err := c.C.Write(s.Data[i : i+1]); err != nil {
					return false
				}
			}
		case "wait":
			time.Sleep(s.Wait)
		case "hang": // until the peer has had enough
			io.Copy(io.Discard, c)
			return false
		case "close":
			return false
		case "call":
			if !s.Call(br) {
				return false
			}
		case "reset":
			time.Sleep(20 * time.Millisecond) // let what was written arrive before the reset overtakes it
			Reset(c.C)
			return false
		}
	}
	return true
}

// EchoAnswer tells the client which request this is the answer of.
func EchoAnswer(r *UpRequest) Answer {
	body := r.Method + " " + r.Target
	head := fmt.Sprintf("HTTP/1.1 200 OK\r\nContent-Length: %d\r\nX-Conn: %d\r\n\r\n", len(body), r.Conn.ID)
	if r.Method == "HEAD" {
		body = ""
	}
	return Answer{Steps: []Step{{Kind: "write", Data: []byte(head + body)}}}
}
