package limits

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"weir/tests/fixtures"
	"weir/tests/harness"
)

const settleConfig = harness.OnePool + `
dimensions: [{name: key, from: "header:x-key"}]
policies:
  - {name: header, dimensions: [key], algorithm: fixed_window, limit: 1000, window: 8760h, cost: "10", when: "request.path == '/header'", settle: "response.headers['x-cost']"}
  - {name: kilo, dimensions: [key], algorithm: fixed_window, limit: 1000000, window: 8760h, cost: "10", when: "request.path.startsWith('/bytes')", settle: "response.bytes / 1000"}
  - {name: json, dimensions: [key], algorithm: fixed_window, limit: 1000, window: 8760h, cost: "10", when: "request.path.startsWith('/json')", settle: "response.json.usage.total_tokens"}
  - {name: parent, dimensions: [], algorithm: fixed_window, limit: 100000, window: 8760h, when: "request.path == '/family'", cost: "3", settle: "response.status == 200 ? 50 : 0"}
  - {name: child, parent: parent, dimensions: [key], limit: 1000}
`

// TestSettle corrects what a request cost by its answer; the next request sees it.
func TestSettle(t *testing.T) {
	t.Parallel()
	up := harness.Serve(t, fixtures.Costly)
	w := harness.Start(t, settleConfig, map[string]string{"up": up.Addr})
	errors := 0
	// f sends a request of its own key and checks what the next one, that takes 10 as well, finds.
	f := func(path, policy string, spent int, fault bool, fields ...string) {
		t.Helper()
		fields = append(fields, fmt.Sprintf("X-Key: %s %q", path, fields))
		resp, _, err := harness.TryFetch(harness.PlainClient, "GET", w.URL(path), "", fields...)
		if err == nil && resp.StatusCode >= 300 {
			t.Errorf("%s %q: %d", path, fields, resp.StatusCode)
		}
		limit := map[string]int{"header": 1000, "kilo": 1000000, "json": 1000}[policy]
		resp, _, err = harness.TryFetch(harness.PlainClient, "HEAD", w.URL(path), "", fields...)
		if err != nil {
			t.Fatalf("%s: %v", path, err)
		}
		if got := limit - harness.Left(resp, policy) - 10; got != spent {
			t.Errorf("%s %q: %d spent, want %d", path, fields, got, spent)
		}
		if fault {
			errors++
		}
	}
	seen := func() int { return int(w.Metric("weir_expression_errors_total")) }
	t.Run("header", func(t *testing.T) {
		before := seen()
		f("/header", "header", 3, false, "Want-Cost: 3")
		f("/header", "header", 25, false, "Want-Cost: 25")
		f("/header", "header", 0, false, "Want-Cost: 0")
		f("/header", "header", 900, false, "Want-Cost: 900")
		if n := seen() - before; n != 0 {
			t.Errorf("%d errors of expressions", n)
		}
		f("/header", "header", 10, true)
		f("/header", "header", 10, true, "Want-Cost: much")
		f("/header", "header", 10, true, "Want-Cost: -1")
		if n := seen() - before; n != 6 { // the HEADs are settled, and fail, too
			t.Errorf("%d errors of expressions, want 6", n)
		}
	})
	t.Run("debt", func(t *testing.T) { // costs more than there is: the next one is refused
		fields := []string{"X-Key: debt", "Want-Cost: 5000"}
		harness.Fetch(t, "GET", w.URL("/header"), "", fields...)
		if resp, _ := harness.Fetch(t, "GET", w.URL("/header"), "", fields...); resp.StatusCode != 429 || harness.Left(resp, "header") != 0 {
			t.Errorf("%d %v", resp.StatusCode, resp.Header)
		}
	})
	t.Run("bytes", func(t *testing.T) {
		f("/bytes", "kilo", 123, false)
		f("/bytes/chunked", "kilo", 40, false)
	})
	t.Run("json", func(t *testing.T) {
		before := seen()
		for _, path := range []string{"/json", "/json/chunked", "/json/long", "/json/long-chunked"} {
			f(path, "json", 77, false)
		}
		if n := seen() - before; n != 4 { // of the HEADs
			t.Errorf("%d errors of expressions, want 4", n)
		}
	})
	t.Run("no-json", func(t *testing.T) {
		for _, path := range []string{"/json/broken", "/json/text", "/json/other", "/json/none"} {
			before := seen()
			f(path, "json", 10, true)
			if n := seen() - before; n != 2 {
				t.Errorf("%s: %d errors of expressions, want 2", path, n)
			}
		}
	})
	t.Run("broken off", func(t *testing.T) { f("/json/cut", "json", 0, false) })
	t.Run("hierarchy", func(t *testing.T) { // each by its own expression, inherited here
		harness.Fetch(t, "GET", w.URL("/family"), "", "X-Key: k")
		resp, _ := harness.Fetch(t, "GET", w.URL("/family"), "", "X-Key: k")
		if harness.Left(resp, "child") != 1000-50-3 || harness.Left(resp, "parent") != 100000-50-3 {
			t.Errorf("%v", resp.Header)
		}
	})
}

// TestSettleInSequence asks again on another connection as soon as it has the last byte of an answer: what that did cost is known then.
func TestSettleInSequence(t *testing.T) {
	t.Parallel()
	up := harness.Serve(t, fixtures.Costly)
	w := harness.Start(t, settleConfig, map[string]string{"up": up.Addr})
	a, b := harness.Dial(t, w.Addr("web")), harness.Dial(t, w.Addr("web"))
	for path, want := range map[string]string{"/bytes": `"kilo";r=999867;`, "/bytes/chunked": `"kilo";r=999950;`, "/json/chunked": `"json";r=913;`} {
		wrong := 0
		for i := range 300 {
			request := fmt.Sprintf(" %s HTTP/1.1\r\nHost: a.test\r\nX-Key: %s%d\r\n\r\n", path, path, i)
			a.Ask("GET" + request)
			if got := b.Ask("HEAD" + request).Get("RateLimit"); !strings.HasPrefix(got, want) {
				wrong++
			}
		}
		if wrong > 0 {
			t.Errorf("%s: %d of 300 times the next request does not see the cost", path, wrong)
		}
	}
}

// TestSettleAborted checks that a client that leaves a download pays for what it was sent.
func TestSettleAborted(t *testing.T) {
	t.Parallel()
	up := harness.Serve(t, fixtures.Costly)
	w := harness.Start(t, settleConfig, map[string]string{"up": up.Addr})
	c := harness.Dial(t, w.Addr("web"))
	c.Send("GET /bytes/endless HTTP/1.1\r\nHost: a.test\r\nX-Key: leaver\r\n\r\n")
	got, err := io.CopyN(io.Discard, c.C, 3<<20)
	if err != nil {
		t.Fatal(err)
	}
	harness.Reset(c.C)
	spent := 0
	harness.Eventually(t, 5*time.Second, "the cost of what was sent", func() bool {
		resp, _ := harness.Fetch(t, "HEAD", w.URL("/bytes"), "", "X-Key: leaver")
		spent = 1000000 - harness.Left(resp, "kilo") - 10
		return spent >= int(got)/1000
	})
	if spent > 64<<20/1000 { // what lay in buffers, not all there was
		t.Errorf("%d kB were charged, %d received", spent, got/1000)
	}
	before, _ := harness.Fetch(t, "HEAD", w.URL("/bytes"), "", "X-Key: head")
	after, _ := harness.Fetch(t, "HEAD", w.URL("/bytes"), "", "X-Key: head")
	if harness.Left(before, "kilo") != harness.Left(after, "kilo") { // no body, no bytes
		t.Errorf("%v, then %v", before.Header, after.Header)
	}
}

// TestSettleIsNotDodged: neither asking for a compressed answer nor leaving before its end hides what it did cost.
func TestSettleIsNotDodged(t *testing.T) {
	t.Parallel()
	up := harness.Serve(t, fixtures.Costly)
	w := harness.Start(t, settleConfig, map[string]string{"up": up.Addr})
	spent := func(key string) int {
		_, body := w.Admin("POST", "/api/v1/explain", `{"url":"/json","headers":{"x-key":"`+key+`"}}`)
		return 1000 - harness.Number(body, `(?s)"policy":\s*"json".*?"remaining":\s*(\d+)`)
	}
	harness.Fetch(t, "GET", w.URL("/json/packed"), "", "X-Key: packer", "Accept-Encoding: gzip")
	if n := spent("packer"); n != 500 {
		t.Errorf("a compressed answer: %d charged, want 500", n)
	}
	c := harness.Dial(t, w.Addr("web"))
	c.Send("GET /json/slow HTTP/1.1\r\nHost: a.test\r\nX-Key: leaver\r\n\r\n")
	if _, err := io.CopyN(io.Discard, c.C, 1000); err != nil {
		t.Fatal(err)
	}
	harness.Reset(c.C)
	harness.Eventually(t, 5*time.Second, "the cost of an answer that was left", func() bool { return spent("leaver") == 500 })
}
