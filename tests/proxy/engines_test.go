package proxy

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"weir/internal/base/need"
	"weir/tests/harness"
)

// The engines differ on the wire only in the order of headers: fasthttp puts Date first.
func TestEngineFollowsAReload(t *testing.T) {
	t.Parallel()
	config := harness.Base + `
listeners: [{name: web, address: "@web", engine: %s}]
routes: [{name: all, respond: {body: ok, headers: [{name: x-first, value: "1"}]}}]`
	w := harness.Start(t, fmt.Sprintf(config, "fasthttp"), nil)
	lengthLast := func() bool {
		c := harness.Dial(t, w.Addr("web"))
		c.Send("GET / HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n")
		all, _ := io.ReadAll(c.Br)
		return bytes.Index(all, []byte("Content-Length")) > bytes.Index(all, []byte("x-first"))
	}
	harness.Eventually(t, 5*time.Second, "a response that fasthttp has encoded", func() bool { return !lengthLast() })
	w.WriteConfig(fmt.Sprintf(config, "native"))
	if status, answer := w.Admin("POST", "/api/v1/config/reload", ""); status != 200 || !lengthLast() {
		t.Errorf("after the reload: %d %s", status, answer)
	}
}

// rawClient sends random requests over raw sockets, and checks that each response belongs to its request.
type rawClient struct {
	*rand.Rand
	address  string
	name     int
	sent     int
	answered *atomic.Int64
}

// rawRequest asks for size bytes that are made of its ID, and tells the checksum of its body.
type rawRequest struct {
	id   string
	size int
	sum  uint32
	text []byte
}

func filledWith(id string, size int) []byte { return bytes.Repeat([]byte(id), size/len(id)+1)[:size] }

func answerRaw(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return
	}
	size, _ := strconv.Atoi(r.URL.Query().Get("size"))
	w.Header().Set("X-Sum", fmt.Sprint(crc32.ChecksumIEEE(body)))
	if !r.URL.Query().Has("chunked") {
		w.Header().Set("Content-Length", strconv.Itoa(size))
	}
	w.Write(filledWith(r.URL.Path, size))
}

func (c *rawClient) size() int {
	return c.IntN([]int{100, 100, 100, 100, 5000, 40_000, 140_000, 400_000}[c.IntN(8)])
}

func (c *rawClient) request() rawRequest {
	c.sent++
	r := rawRequest{id: fmt.Sprintf("/%d-%d", c.name, c.sent), size: c.size()}
	target := fmt.Sprintf("%s?size=%d%s", r.id, r.size, []string{"", "", "&chunked"}[c.IntN(3)])
	body := filledWith(r.id, 1+c.size())
	switch c.IntN(5) {
	case 0:
		r.text = fmt.Appendf(nil, "POST %s HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n%x\r\n%s\r\n0\r\n\r\n", target, len(body), body)
	case 1, 2:
		r.text = fmt.Appendf(nil, "POST %s HTTP/1.1\r\nHost: a\r\nContent-Length: %d\r\n\r\n%s", target, len(body), body)
	default:
		body = nil
		r.text = fmt.Appendf(nil, "GET %s HTTP/1.1\r\nHost: a\r\n\r\n", target)
	}
	r.sum = crc32.ChecksumIEEE(body)
	return r
}

var errCrossed = errors.New("a response that is not the request's")

func (r rawRequest) check(from *bufio.Reader) error {
	resp, err := http.ReadResponse(from, nil)
	if err != nil {
		return fmt.Errorf("%s: %w", r.id, err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	switch {
	case err != nil:
		return fmt.Errorf("%s: %w", r.id, err)
	case resp.StatusCode != 200 || resp.Header.Get("X-Sum") != fmt.Sprint(r.sum) || !bytes.Equal(body, filledWith(r.id, r.size)):
		return fmt.Errorf("%s: %w: %d, %d bytes of %.40q", r.id, errCrossed, resp.StatusCode, len(body), body)
	}
	return nil
}

// exchange pipelines some requests, written in random pieces. A client that half-closes may count as gone.
func (c *rawClient) exchange(nc *net.TCPConn, from *bufio.Reader, halfClose bool) error {
	var requests []rawRequest
	var text []byte
	for range 1 + c.IntN(2)*c.IntN(6) {
		requests = append(requests, c.request())
		text = append(text, requests[len(requests)-1].text...)
	}
	cut := c.IntN(len(text) + 1)
	var writer sync.WaitGroup
	defer writer.Wait()
	writer.Go(func() {
		nc.Write(text[:cut])
		nc.Write(text[cut:])
		if halfClose {
			nc.CloseWrite()
		}
	})
	for _, r := range requests {
		if err := r.check(from); err != nil {
			nc.Close()
			if halfClose && !errors.Is(err, errCrossed) {
				return nil
			}
			return err
		}
		c.answered.Add(1)
	}
	return nil
}

// connection uses one connection, and ends it in one of the ways that clients have.
func (c *rawClient) connection() error {
	dialed, err := net.Dial("tcp", c.address)
	if err != nil {
		return err
	}
	nc := dialed.(*net.TCPConn)
	defer nc.Close()
	nc.SetDeadline(time.Now().Add(2 * time.Minute))
	from := bufio.NewReader(nc)
	for range c.IntN(6) {
		if c.IntN(4) == 0 {
			time.Sleep(time.Duration(c.IntN(900)) * time.Millisecond) // around the time when a connection is parked
		}
		if err := c.exchange(nc, from, false); err != nil {
			return err
		}
	}
	switch c.IntN(4) {
	case 0:
		return c.exchange(nc, from, true)
	case 1:
		nc.SetLinger(0)
	}
	text := c.request().text
	nc.Write(text[:min(len(text), c.IntN(2*len(text)))])
	return nil
}

// TestLongRawSockets runs for SOAK, or a few seconds.
func TestLongRawSockets(t *testing.T) {
	need.Long(t)
	t.Parallel()
	lasts, err := time.ParseDuration(os.Getenv("SOAK"))
	if err != nil {
		lasts = 4 * time.Second
	}
	for _, engine := range []string{"native", "fasthttp"} {
		t.Run(engine, func(t *testing.T) {
			t.Parallel()
			up := harness.Serve(t, answerRaw)
			w := harness.Start(t, harness.Base+`
listeners: [{name: web, address: "@web", engine: @engine}]
pools: [{name: up, endpoints: [{address: "@up"}]}]
routes: [{name: all, pool: up}]`, map[string]string{"up": up.Addr, "engine": engine})
			seed, end := rand.Uint64(), time.Now().Add(lasts)
			var answered atomic.Int64
			var clients sync.WaitGroup
			for i := range 32 {
				c := &rawClient{Rand: rand.New(rand.NewPCG(seed, uint64(i))), address: w.Addr("web"), name: i, answered: &answered}
				clients.Go(func() {
					for time.Now().Before(end) && !t.Failed() {
						if err := c.connection(); err != nil {
							t.Errorf("seed %d: %v", seed, err)
						}
					}
				})
			}
			clients.Wait()
			t.Logf("%d responses were their requests' own", answered.Load())
			if answered.Load() == 0 {
				t.Error("nothing was answered")
			}
			harness.Eventually(t, 10*time.Second, "the end of all connections", func() bool { return w.Metric("weir_connections") == 0 })
		})
	}
}
