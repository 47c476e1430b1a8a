package proxy

import (
	"bytes"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"weir/tests/harness"
)

// wireConfig is what the corpus runs against: no retries, and nothing that stops asking an upstream that misbehaves.
const wireConfig = harness.Base + `
listeners:
  - name: web
    address: "@web"
    limits: {header_bytes: 8KiB, headers: 50, header_timeout: 1s, idle_timeout: 10s, body: 64KiB}
dimensions:
  - {name: tenant, from: "header:x-tenant"}
  - {name: q, from: "query:qk"}
  - {name: sid, from: "cookie:sid"}
pools:
  - name: up
    endpoints: [{address: "@up"}]
    health: {passive: {consecutive_failures: 0, error_rate: 0%}, panic: 0%}
    breaker: {failure_threshold: 0}
    retry: {attempts: 1}
routes:
  - {name: spent, match: {path: "/spent/*"}, pool: up}
  - {name: fixed, match: {path: "/fixed"}, respond: {status: 200, body: fixed}}
  - name: set
    match: {path: "/set/*"}
    pool: up
    request: {set: [{name: x-set, value: "tenant ${tenant}"}]}
  - {name: up, match: {path: "/up/*"}, pool: up, timeout: 1s}
policies:
  - {name: one-an-hour, limit: 1, window: 1h, routes: [spent]}
  - {name: reads-all, limit: 1, window: 1h, routes: [up], when: '"nobody" in [tenant, q, sid]'}
`

// TestWire runs the corpus. Each file has a gateway and an upstream of its own, and its cases run one after the other.
func TestWire(t *testing.T) {
	paths, err := filepath.Glob("testdata/wire/*.txtar")
	if err != nil {
		t.Fatal(err)
	}
	total := 0
	for _, path := range paths {
		cases := readCases(t, path)
		total += len(cases)
		t.Run(strings.TrimSuffix(filepath.Base(path), ".txtar"), func(t *testing.T) {
			t.Parallel()
			u := harness.NewUpstream(t)
			w := harness.Start(t, wireConfig, map[string]string{"up": u.Addr})
			harness.Dial(t, w.Addr("web")).Ask("GET /spent/ HTTP/1.1\r\nHost: a.test\r\n\r\n")
			for _, c := range cases {
				t.Run(c.name, func(t *testing.T) { c.run(t, w.Addr("web"), u) })
			}
			if bytes.Contains(u.Everything(), []byte("smuggled HTTP")) {
				t.Errorf("a request inside another's body reached the upstream")
			}
		})
	}
	if total < 200 {
		t.Errorf("the corpus has %d cases, want at least 200", total)
	}
}

// run plays the case against a gateway at addr whose upstream is u.
func (c *wireCase) run(t *testing.T, addr string, u *harness.Upstream) {
	u.Begin(func(r *harness.UpRequest) harness.Answer {
		if r.N < len(c.answers) && !strings.HasPrefix(r.Target, "/up/after") {
			return harness.Answer{Early: c.early[r.N], Steps: c.answers[r.N]}
		}
		return harness.EchoAnswer(r)
	})
	cl := harness.Dial(t, addr)
	answered := make(chan struct{}, 100) // a token per response read, for >await
	sent := make(chan struct{})
	go func() { defer close(sent); c.send(cl, answered) }()
	last := c.readAll(t, cl, answered)
	if last == nil {
		return
	}
	if c.cut && !c.mayCut && last.Status < 500 && (last.Err == nil || harness.IsTimeout(last.Err)) {
		t.Errorf("the response %q ends as if it were whole: %v", cl.Got.String(), last.Err)
	}
	if c.reason != nil && !slices.Contains(c.reason, last.Reason()) {
		t.Errorf("Weir-Reason %q, want %q", last.Get("Weir-Reason"), c.reason)
	}
	if c.body != nil && string(last.Body) != *c.body {
		t.Errorf("body %q, want %q", last.Body, *c.body)
	}
	c.follow(t, cl, addr, u)
	<-sent
	if c.upstream[0] < c.upstream[1] {
		time.Sleep(20 * time.Millisecond) // a head that was sent on may still be under way
	}
	c.verify(t, cl, u)
}

func (c *wireCase) send(cl *harness.Raw, answered chan struct{}) {
	for _, s := range c.sends {
		switch s.Kind {
		case "write":
			if cl.Send(string(s.Data)) != nil {
				return
			}
		case "drip":
			for i := range s.Data {
				time.Sleep(s.Wait)
				cl.Send(string(s.Data[i : i+1]))
			}
		case "wait":
			time.Sleep(s.Wait)
		case "await":
			select {
			case <-answered:
			case <-time.After(5 * time.Second):
				return
			}
		case "fin":
			cl.C.(*net.TCPConn).CloseWrite()
		}
	}
}

// readAll reads the responses that are expected and returns the last, or nil after a failure that makes the rest moot.
func (c *wireCase) readAll(t *testing.T, cl *harness.Raw, answered chan struct{}) *harness.Response {
	var last *harness.Response
	for i, want := range c.statuses {
		last = cl.Read(4*time.Second, c.head)
		for c.interim && last.Status/100 == 1 {
			last = cl.Read(4*time.Second, c.head)
		}
		answered <- struct{}{}
		is := strconv.Itoa(last.Status)
		if last.Err == harness.ErrHeadless {
			is = "none"
		}
		if !slices.Contains(want, is) {
			t.Errorf("response %d is %s (%v), want %v; received %q", i, is, last.Err, want, cl.Got.String())
			return nil
		}
		if last.Err != nil && is != "none" && !c.cut {
			t.Errorf("response %d: %v; received %q", i, last.Err, cl.Got.String())
			return nil
		}
	}
	return last
}

// follow checks what became of the connection, and that a further request is answered as it should be, exactly once.
func (c *wireCase) follow(t *testing.T, cl *harness.Raw, addr string, u *harness.Upstream) {
	if c.conn == "close" {
		if err := cl.ClosedWithin(3 * time.Second); err != nil {
			t.Errorf("the connection is not closed: %v", err)
		}
	}
	next := cl
	if c.conn != "keep" {
		next = harness.Dial(t, addr)
	}
	received := cl.Got.Len()
	next.Send("GET " + c.after() + " HTTP/1.1\r\nHost: a.test\r\n\r\n")
	resp := next.Read(4*time.Second, false)
	if resp.Err != nil || resp.Status != 200 || string(resp.Body) != "GET "+c.after() {
		t.Errorf("the request after it is answered %d %q: %v", resp.Status, resp.Body, resp.Err)
	}
	cl.Got.Truncate(received)
	next.C.Close()
}

// after is the target of the request that follows the case.
func (c *wireCase) after() string { return "/up/after-" + c.name }

// verify holds what the upstream received, and the bytes on both sides, against the case.
func (c *wireCase) verify(t *testing.T, cl *harness.Raw, u *harness.Upstream) {
	reqs, faults := u.Got()
	if len(faults) > 0 {
		t.Errorf("the upstream cannot parse what it received: %s", faults)
	}
	var sent []byte
	n, after, conns := 0, 0, map[int]bool{}
	for _, r := range reqs {
		conns[r.Conn.ID] = true
		if r.Target == c.after() {
			after++
			continue
		}
		n++
		sent = append(sent, r.Raw...)
	}
	if n < c.upstream[0] || n > c.upstream[1] || after != 1 {
		t.Errorf("the upstream received %s, want %v and %s once", targets(reqs), c.upstream, c.after())
	}
	if c.conns > 0 && len(conns) != c.conns {
		t.Errorf("%d upstream connections were used, want %d", len(conns), c.conns)
	}
	for _, k := range c.checks {
		bytes := sent
		if strings.HasSuffix(k.verb, "got") {
			bytes = cl.Got.Bytes()
		}
		if k.re.Match(bytes) != (k.verb == "saw" || k.verb == "got") {
			t.Errorf("%s %s: it is %q", k.verb, k.re, bytes)
		}
	}
}

func targets(reqs []*harness.UpRequest) string {
	var s []string
	for _, r := range reqs {
		s = append(s, r.Method+" "+r.Target)
	}
	return fmt.Sprintf("%q", s)
}
