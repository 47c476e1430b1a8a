package tests

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"weir/internal/base/lane"
)

// withOpenFiles returns a command for weir with a limit on open files. The number holds for one lane, and each further lane
// gets the three files that it needs for itself.
func withOpenFiles(files int) []string {
	files += 3 * (lane.Count() - 1)
	return []string{"sh", "-c", fmt.Sprintf(`ulimit -n %d; exec "$0" "$@"`, files), weirBin}
}

// TestDefaultConnectionsPerIP has open files for 2,400 connections. One address gets half of them.
func TestDefaultConnectionsPerIP(t *testing.T) {
	t.Parallel()
	config := base + "\nlisteners: [{name: web, address: \"@web\"}]" + fixedRoute
	w := startWeirAs(t, config, nil, withOpenFiles(3296)...)
	if _, n := held(t, w.addr("web"), 1210, "127.0.0.1"); n != 1200 {
		t.Errorf("%d connections of one address are served, want 1200", n)
	}
	if _, n := held(t, w.addr("web"), 10, "127.0.0.2"); n != 10 {
		t.Errorf("%d of 10 connections of a second address are served", n)
	}
}

// TestDefaultHeaderLimits stalls in the middle of a large head. Its long header must still be visible to a route's condition.
func TestDefaultHeaderLimits(t *testing.T) {
	t.Parallel()
	w := startWeir(t, base+`
listeners:
  - {name: web, address: "@web"}
  - {name: fast, address: "@fast", engine: fasthttp}
  - {name: crowded, address: "@crowded", limits: {connections: 1}}
  - {name: strict, address: "@strict", limits: {header_timeout: 5s}}
routes: [{name: long, match: {when: 'request.headers["x-long"].startsWith("x")'}, respond: {body: ok}}]
`, nil)
	begin := func(listener string) *raw {
		c := dial(t, w.addr(listener))
		c.send("GET / HTTP/1.1\r\nHost: a.test\r\nX-Long: " + strings.Repeat("x", 32000))
		return c
	}
	lenient := []*raw{begin("web"), begin("fast")}
	time.Sleep(200 * time.Millisecond) // Without their extra time, these two would time out first.
	for i, c := range []*raw{begin("crowded"), begin("strict")} {
		if r := c.read(20*time.Second, false); r.status != 408 {
			t.Errorf("strict connection %d: status %d, %v", i, r.status, r.err)
		}
	}
	for i, c := range lenient {
		c.send("\r\n\r\n")
		if r := c.read(10*time.Second, false); r.status != 200 {
			t.Errorf("lenient connection %d: status %d, %v", i, r.status, r.err)
		}
	}
}

// A head that comes a byte at a time gets the strict timeout even on an idle listener.
func TestTrickledHead(t *testing.T) {
	t.Parallel()
	w := startWeir(t, base+`
listeners:
  - {name: web, address: "@web"}
  - {name: fast, address: "@fast", engine: fasthttp}
routes: [{name: all, respond: {body: ok}}]
`, nil)
	clients := []*raw{dial(t, w.addr("web")), dial(t, w.addr("fast"))}
	for _, letter := range "GET / HTTP/1.1\r\nHost: a" {
		for _, c := range clients {
			c.send(string(letter))
		}
		time.Sleep(100 * time.Millisecond)
	}
	for i, c := range clients {
		if r := c.read(20*time.Second, false); r.status != 408 {
			t.Errorf("connection %d: status %d, %v", i, r.status, r.err)
		}
	}
}
