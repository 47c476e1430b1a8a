package proxy

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"weir/internal/base/lane"
	"weir/tests/fixtures"
	"weir/tests/harness"
)

// withOpenFiles returns a command for weir with a limit on open files. The number holds for one lane, and each further lane
// gets the three files that it needs for itself.
func withOpenFiles(files int) []string {
	files += 3 * (lane.Count() - 1)
	return []string{"sh", "-c", fmt.Sprintf(`ulimit -n %d; exec "$0" "$@"`, files), harness.Bin}
}

// TestDefaultConnectionsPerIP has open files for 2,400 connections. One address gets half of them.
func TestDefaultConnectionsPerIP(t *testing.T) {
	t.Parallel()
	config := harness.Base + "\nlisteners: [{name: web, address: \"@web\"}]" + fixtures.FixedRoute
	w := harness.StartAs(t, config, nil, withOpenFiles(3296)...)
	if _, n := held(t, w.Addr("web"), 1210, "127.0.0.1"); n != 1200 {
		t.Errorf("%d connections of one address are served, want 1200", n)
	}
	if _, n := held(t, w.Addr("web"), 10, "127.0.0.2"); n != 10 {
		t.Errorf("%d of 10 connections of a second address are served", n)
	}
}

// TestDefaultHeaderLimits stalls in the middle of a large head. Its long header must still be visible to a route's condition.
func TestDefaultHeaderLimits(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, harness.Base+`
listeners:
  - {name: web, address: "@web"}
  - {name: fast, address: "@fast", engine: fasthttp}
  - {name: crowded, address: "@crowded", limits: {connections: 1}}
  - {name: strict, address: "@strict", limits: {header_timeout: 5s}}
routes: [{name: long, match: {when: 'request.headers["x-long"].startsWith("x")'}, respond: {body: ok}}]
`, nil)
	begin := func(listener string) *harness.Raw {
		c := harness.Dial(t, w.Addr(listener))
		c.Send("GET / HTTP/1.1\r\nHost: a.test\r\nX-Long: " + strings.Repeat("x", 32000))
		return c
	}
	lenient := []*harness.Raw{begin("web"), begin("fast")}
	time.Sleep(200 * time.Millisecond) // Without their extra time, these two would time out first.
	for i, c := range []*harness.Raw{begin("crowded"), begin("strict")} {
		if r := c.Read(20*time.Second, false); r.Status != 408 {
			t.Errorf("strict connection %d: status %d, %v", i, r.Status, r.Err)
		}
	}
	for i, c := range lenient {
		c.Send("\r\n\r\n")
		if r := c.Read(10*time.Second, false); r.Status != 200 {
			t.Errorf("lenient connection %d: status %d, %v", i, r.Status, r.Err)
		}
	}
}

// A head that comes a byte at a time gets the strict timeout even on an idle listener.
func TestTrickledHead(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, harness.Base+`
listeners:
  - {name: web, address: "@web"}
  - {name: fast, address: "@fast", engine: fasthttp}
routes: [{name: all, respond: {body: ok}}]
`, nil)
	clients := []*harness.Raw{harness.Dial(t, w.Addr("web")), harness.Dial(t, w.Addr("fast"))}
	for _, letter := range "GET / HTTP/1.1\r\nHost: a" {
		for _, c := range clients {
			c.Send(string(letter))
		}
		time.Sleep(100 * time.Millisecond)
	}
	for i, c := range clients {
		if r := c.Read(20*time.Second, false); r.Status != 408 {
			t.Errorf("connection %d: status %d, %v", i, r.Status, r.Err)
		}
	}
}
