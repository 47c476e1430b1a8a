package tests

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/net/http2"
)

const oneH2CPool = base + `
listeners: [{name: web, address: "@web"}]
pools: [{name: up, protocol: h2c, endpoints: [{address: "@up"}]}]
routes: [{name: all, pool: up}]
`

// TestPostsArriveOnceThroughGoAways sends bursts of POSTs to an nginx that retires each connection after ten requests.
func TestPostsArriveOnceThroughGoAways(t *testing.T) {
	t.Parallel()
	var arrived sync.Map
	app := serve(t, func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if _, again := arrived.LoadOrStore(r.URL.Path, true); again {
			t.Errorf("wrong count: %s arrived twice", r.URL.Path)
		}
		w.Write(body)
	})
	addr := freeAddr(t)
	startNginx(t, addr, `server { listen `+addr+` http2; keepalive_requests 10; client_body_buffer_size 128k;
		location / { proxy_pass http://`+app.addr+`; proxy_buffering off; } }`)
	w := startWeir(t, oneH2CPool, map[string]string{"up": addr})
	for burst, client := range []*http.Client{plainClient, h2(t), plainClient, h2(t)} {
		var posts sync.WaitGroup
		for i := range 40 {
			posts.Go(func() {
				body := strings.Repeat(fmt.Sprintf("%4d", i), (16<<10)>>(i%3))
				_, got, err := tryFetch(client, "POST", w.url(fmt.Sprint("/", burst, "/", i)), body)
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
		w := startWeir(t, config, map[string]string{"up": addr})
		c := dial(t, w.addr("web"))
		noError(t, c.send(fmt.Sprintf("POST / HTTP/1.1\r\nHost: a\r\nContent-Length: %d\r\n\r\nx", test.size)))
		time.Sleep(1200 * time.Millisecond) // The upload doesn't count against the timeout.
		got := c.ask(strings.Repeat("x", test.size-1))
		if got.status != test.wantStatus || arrived.Load() != test.wantArrived {
			t.Errorf("%s: status %d after %d streams, want %d after %d", test.name, got.status, arrived.Load(), test.wantStatus, test.wantArrived)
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
	w := startWeirAs(t, config, nil, "bash", "-c", `exec "$@" > >(head -n 1) 2>&1`, "bash", weirBin)
	eventually(t, 10*time.Second, "weir serves requests, and counts their lost log lines", func() bool {
		_, body := fetch(t, "GET", w.url("/"), "")
		return body == "ok" && w.metric("weir_access_log_dropped_total") > 0
	})
}
