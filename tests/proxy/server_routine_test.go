package proxy

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/net/http2"

	"weir/tests/harness"
)

const oneH2CPool = harness.Base + `
listeners: [{name: web, address: "@web"}]
pools: [{name: up, protocol: h2c, endpoints: [{address: "@up"}]}]
routes: [{name: all, pool: up}]
`

// TestPostsArriveOnceThroughGoAways sends bursts of POSTs to an nginx that retires each connection after ten requests.
func TestPostsArriveOnceThroughGoAways(t *testing.T) {
	t.Parallel()
	var arrived sync.Map
	app := harness.Serve(t, func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if _, again := arrived.LoadOrStore(r.URL.Path, true); again {
			t.Errorf("wrong count: %s arrived twice", r.URL.Path)
		}
		w.Write(body)
	})
	addr := harness.FreeAddr(t)
	harness.StartNginx(t, addr, `server { listen `+addr+` http2; keepalive_requests 10; client_body_buffer_size 128k;
		location / { proxy_pass http://`+app.Addr+`; proxy_buffering off; } }`)
	w := harness.Start(t, oneH2CPool, map[string]string{"up": addr})
	for burst, client := range []*http.Client{harness.PlainClient, harness.H2(t), harness.PlainClient, harness.H2(t)} {
		var posts sync.WaitGroup
		for i := range 40 {
			posts.Go(func() {
				body := strings.Repeat(fmt.Sprintf("%4d", i), (16<<10)>>(i%3))
				_, got, err := harness.TryFetch(client, "POST", w.URL(fmt.Sprint("/", burst, "/", i)), body)
				if got != body {
					t.Errorf("a POST of %d bytes gets %.200q (%v), want its body", len(body), got, err)
				}
			})
		}
		posts.Wait()
	}
}

// TestSlowPostIsSentAgain has a GOAWAY arrive while the client is still sending.
func TestSlowPostIsSentAgain(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		name        string
		size        int
		lastStream  uint32 // of the GOAWAY
		wantStatus  int
		wantArrived int64
	}{
		{name: "unprocessed", size: 64 << 10, wantStatus: 200, wantArrived: 2},
		{name: "too long", size: 64<<10 + 1, wantStatus: 502, wantArrived: 1},
		{name: "perhaps processed", size: 30_000, lastStream: 1, wantStatus: 502, wantArrived: 1},
	} {
		addr, arrived := goingAway(t, func(f *http2.Framer, conn int, id uint32) {
			if conn == 0 {
				f.WriteGoAway(test.lastStream, http2.ErrCodeNo, nil)
				f.WriteRSTStream(id, http2.ErrCodeInternal)
				return
			}
			const status200 = 0x88 // in HPACK's static table
			f.WriteHeaders(http2.HeadersFrameParam{StreamID: id, BlockFragment: []byte{status200}, EndHeaders: true, EndStream: true})
		})
		config := strings.Replace(oneH2CPool, "pool: up}", "pool: up, timeout: 1s}", 1)
		w := harness.Start(t, config, map[string]string{"up": addr})
		c := harness.Dial(t, w.Addr("web"))
		harness.NoError(t, c.Send(fmt.Sprintf("POST / HTTP/1.1\r\nHost: a\r\nContent-Length: %d\r\n\r\nx", test.size)))
		time.Sleep(1200 * time.Millisecond) // The upload doesn't count against the timeout.
		got := c.Ask(strings.Repeat("x", test.size-1))
		if got.Status != test.wantStatus || arrived.Load() != test.wantArrived {
			t.Errorf("%s: status %d after %d streams, want %d after %d", test.name, got.Status, arrived.Load(), test.wantStatus, test.wantArrived)
		}
	}
}

func TestOutlivesTheReaderOfItsLog(t *testing.T) {
	t.Parallel()
	const config = `
node: {name: test, data_dir: ""}
admin: {address: "@admin"}
listeners: [{name: web, address: "@web"}]
routes: [{name: all, respond: {body: ok}}]
`
	w := harness.StartAs(t, config, nil, "bash", "-c", `exec "$@" > >(head -n 1) 2>&1`, "bash", harness.Bin)
	harness.Eventually(t, 10*time.Second, "weir serves requests, and counts their lost log lines", func() bool {
		_, body := harness.Fetch(t, "GET", w.URL("/"), "")
		return body == "ok" && w.Metric("weir_access_log_dropped_total") > 0
	})
}
