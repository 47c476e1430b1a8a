package overload

import (
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"weir/tests/fixtures"
	"weir/tests/harness"
)

func seatConfig(action string) string {
	return harness.OnePool + `
dimensions: [{name: key, from: "header:x-key", default: one}]
policies: [{name: seats, algorithm: concurrency, dimensions: [key], limit: 2, ` + action + `}]
`
}

// inUse is what explain says is taken of two seats.
func inUse(w *harness.Weir) int {
	_, body := w.Admin("POST", "/api/v1/explain", `{"method":"GET","url":"http://a.test/"}`)
	return 2 - harness.Number(body, `"remaining":\s*(\d+)`)
}

func sit(t *testing.T, w *harness.Weir, n int) *harness.Raw {
	c := harness.Dial(t, w.Addr("web"))
	c.Send("GET / HTTP/1.1\r\nHost: a.test\r\nX-N: " + strconv.Itoa(n) + "\r\n\r\n")
	return c
}

// TestSeatsFIFO checks that waiters get seats in the order in which they came, each as soon as one is free.
func TestSeatsFIFO(t *testing.T) {
	t.Parallel()
	h := fixtures.ServeHeld(t)
	w := harness.Start(t, seatConfig("action: queue, max_wait: 30s"), map[string]string{"up": h.Addr})
	var conns []*harness.Raw
	for i := range 12 {
		conns = append(conns, sit(t, w, i))
		if i < 2 {
			h.WaitIn(i + 1)
		} else {
			harness.Eventually(t, 10*time.Second, "the gateway has the connection", func() bool {
				return w.Metric("weir_connections_accepted_total") > float64(i)
			})
			time.Sleep(harness.Patience(50 * time.Millisecond)) // No metric shows that the request has joined the queue.
		}
	}
	for i := range 10 {
		h.Free <- struct{}{}
		harness.Eventually(t, 10*time.Second, "the next arrives", func() bool { _, _, all := h.Now(); return len(all) == i+3 })
	}
	for range 2 {
		h.Free <- struct{}{}
	}
	for i, c := range conns {
		if r := c.Read(3*time.Second, false); r.Status != 200 {
			t.Errorf("request %d: %s %v", i, r.Line, r.Err)
		}
	}
	_, most, arrived := h.Now()
	if want := "0 1 2 3 4 5 6 7 8 9 10 11"; strings.Join(arrived, " ") != want {
		t.Errorf("they arrived as %v", arrived)
	}
	if most != 2 {
		t.Errorf("%d were at the endpoint at once", most)
	}
	harness.Eventually(t, 10*time.Second, "all seats are free", func() bool { return inUse(w) == 0 })
}

// TestSeatsGivenBack checks that a seat comes back however a request ends.
func TestSeatsGivenBack(t *testing.T) {
	t.Parallel()
	h := fixtures.ServeHeld(t)
	w := harness.Start(t, seatConfig("action: reject"), map[string]string{"up": h.Addr})
	full := func() {
		t.Helper()
		if resp, _ := harness.Fetch(t, "GET", w.URL("/"), ""); resp.StatusCode != 429 || harness.Violated(resp) != "seats" {
			t.Errorf("with all seats in use: %d %v", resp.StatusCode, resp.Header)
		}
	}
	empty := func(what string) {
		t.Helper()
		harness.Eventually(t, 4*time.Second, what+": all seats come back", func() bool { return inUse(w) == 0 })
	}
	t.Run("done", func(t *testing.T) {
		a, b := sit(t, w, 0), sit(t, w, 1)
		h.WaitIn(2)
		full()
		h.Free <- struct{}{}
		h.Free <- struct{}{}
		if x, y := a.Read(3*time.Second, false), b.Read(3*time.Second, false); x.Status != 200 || y.Status != 200 {
			t.Errorf("%s, %s", x.Line, y.Line)
		}
		empty("done")
	})
	t.Run("clients-abort", func(t *testing.T) {
		for range 3 {
			a, b := sit(t, w, 0), sit(t, w, 1)
			h.WaitIn(2)
			full()
			a.C.Close()
			harness.Reset(b.C)
			empty("clients gone")
			h.WaitIn(0)
		}
	})
	t.Run("another-key", func(t *testing.T) {
		sit(t, w, 0)
		sit(t, w, 1)
		h.WaitIn(2)
		full()
		for range 3 {
			h.Free <- struct{}{}
		}
		if resp, _ := harness.Fetch(t, "GET", w.URL("/"), "", "X-Key: two"); resp.StatusCode != 200 {
			t.Errorf("another key: %d", resp.StatusCode)
		}
		empty("at the end")
	})
	t.Run("endpoint-dies", func(t *testing.T) {
		a, b := sit(t, w, 0), sit(t, w, 1)
		h.WaitIn(2)
		h.Kill()
		if x, y := a.Read(5*time.Second, false), b.Read(5*time.Second, false); x.Status < 502 || y.Status < 502 {
			t.Errorf("%s, %s", x.Line, y.Line)
		}
		empty("endpoint dead")
		for range 5 { // refused connections hold none either
			harness.Fetch(t, "GET", w.URL("/"), "")
		}
		empty("endpoint refuses")
	})
}

// TestSeatsWaiterGone checks that a waiter that leaves does not take a seat with it, and that waiting ends after max_wait.
func TestSeatsWaiterGone(t *testing.T) {
	t.Parallel()
	h := fixtures.ServeHeld(t)
	w := harness.Start(t, seatConfig("action: queue, max_wait: 1500ms"), map[string]string{"up": h.Addr})
	sit(t, w, 0)
	h.WaitIn(1)
	sit(t, w, 1)
	h.WaitIn(2)
	var leavers []*harness.Raw
	for i := range 5 {
		leavers = append(leavers, sit(t, w, 10+i))
	}
	time.Sleep(50 * time.Millisecond)
	last := sit(t, w, 20)
	for _, c := range leavers {
		c.C.Close()
	}
	time.Sleep(20 * time.Millisecond) // some have not been seen to be gone: a seat offered to them must go on to the last
	h.Free <- struct{}{}
	harness.Eventually(t, time.Second+harness.Leeway(t), "the last has the seat", func() bool {
		_, _, all := h.Now()
		return slices.Contains(all, "20")
	})
	start := time.Now()
	resp, _ := harness.Fetch(t, "GET", w.URL("/"), "", "X-N: 30")
	if d := time.Since(start); resp.StatusCode != 429 || d < 1400*time.Millisecond || d > harness.Patience(1900*time.Millisecond)+harness.Leeway(t) {
		t.Errorf("nobody leaves: %d after %v, want 429 after 1.5 s", resp.StatusCode, d)
	}
	h.Free <- struct{}{}
	h.Free <- struct{}{}
	if r := last.Read(3*time.Second, false); r.Status != 200 {
		t.Errorf("the last: %s %v", r.Line, r.Err)
	}
	harness.Eventually(t, 3*time.Second, "all seats are free", func() bool { return inUse(w) == 0 })
	if _, most, all := h.Now(); most > 2 || strings.Join(all, " ") != "0 1 20" { // nobody's who had left
		t.Errorf("%d at once, arrived %v", most, all)
	}
}

// TestSeatsInSequence asks again on another connection as soon as it has an answer: one seat is enough for that.
func TestSeatsInSequence(t *testing.T) {
	t.Parallel()
	up := harness.Serve(t, func(w http.ResponseWriter, r *http.Request) {
		io.WriteString(w, "o")
		if r.URL.Path == "/chunked" {
			w.(http.Flusher).Flush()
		}
		io.WriteString(w, "k")
	})
	w := harness.Start(t, harness.Base+`
listeners: [{name: web, address: "@web"}]
pools: [{name: up, endpoints: [{address: "@up"}]}]
routes: [{name: self, match: {path: /self}, respond: {body: ok}}, {name: up, pool: up}]
policies: [{name: seats, algorithm: concurrency, limit: 1}]
`, map[string]string{"up": up.Addr})
	conns := []*harness.Raw{harness.Dial(t, w.Addr("web")), harness.Dial(t, w.Addr("web"))}
	for _, path := range []string{"/whole", "/chunked", "/self"} {
		refused := 0
		for i := range 1000 {
			if r := conns[i%2].Ask("GET " + path + " HTTP/1.1\r\nHost: a.test\r\n\r\n"); r.Status == 429 {
				refused++
			}
		}
		if refused > 0 {
			harness.WrongCount(t, "%s: %d of 1000 are refused", path, refused)
		}
	}
}

// TestSeatsOfTunnel checks that a tunnel holds its seat until it ends.
func TestSeatsOfTunnel(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, seatConfig("action: reject"), map[string]string{"up": harness.TunnelServer(t, harness.EchoFrames)})
	a := harness.OpenTunnel(t, w.Addr("web"), "")
	b := harness.OpenTunnel(t, w.Addr("web"), "")
	for range 3 {
		c := harness.Dial(t, w.Addr("web"))
		if r := c.Ask(harness.UpgradeRequest); r.Status != 429 {
			t.Errorf("a third tunnel: %s", r.Line)
		}
		time.Sleep(50 * time.Millisecond)
	}
	a.C.Write(harness.Frame("ping", true))
	harness.ExpectBytes(t, a, harness.Frame("ping", false))
	if n := inUse(w); n != 2 {
		t.Errorf("%d seats in use, want 2", n)
	}
	a.C.Close()
	harness.Eventually(t, 3*time.Second, "its seat comes back", func() bool { return inUse(w) == 1 })
	harness.OpenTunnel(t, w.Addr("web"), "")
	b.C.Write(harness.Frame("pong", true))
	harness.ExpectBytes(t, b, harness.Frame("pong", false))
}
