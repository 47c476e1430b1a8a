package overload

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/quic-go/quic-go"
	"github.com/quic-go/quic-go/http3"

	"weir/internal/base/need"
	"weir/tests/harness"
)

const hungPoolConfig = harness.Base + `
listeners: [{name: web, address: "@web", tls: true, http3: true}]
tls: {certificates: [{cert: "@cert", key: "@key"}]}
pools:
  - {name: hung, protocol: "@protocol", endpoints: [{address: "@hung"}]}
  - {name: healthy, endpoints: [{address: "@healthy"}]}
routes:
  - {name: hung-model, match: {path: /hung/v1/*}, pool: hung, api: openai}
  - {name: hung, match: {path: /hung/*}, pool: hung}
  - {name: healthy-model, match: {path: /healthy/v1/*}, pool: healthy, api: openai}
  - {name: healthy, pool: healthy}
policies:
  - {name: tokens, routes: [hung-model, healthy-model], limit: 100000000000, window: 1m,
     cost: request.tokens.total, settle: response.tokens.total}
`

// hungSite is a gateway with a healthy pool, and one that answers nothing but downloads.
type hungSite struct {
	*harness.Weir
	ca *harness.Authority
}

var (
	photo     = strings.Repeat("x", 300_000)
	video     = strings.Repeat("x", 8<<20)
	imageCall = `{"model":"m","stream":true,"messages":[{"role":"user","content":[{"type":"image_url","image_url":{"url":"data:image/png;base64,` +
		strings.Repeat("A", 2_000_000) + `"}}]}]}`
)

// heavyRequests are an upload, a model call and a download. The second upload fills the sockets to the server.
var heavyRequests = []struct{ method, path, body string }{
	{"POST", "/photos", photo},
	{"GET", "/download", ""},
	{"POST", "/v1/chat/completions", imageCall},
	{"POST", "/videos", video},
}

func startHungSite(t *testing.T, protocol, goLimit string) *hungSite {
	server := func(hangs bool) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			switch {
			case r.Method == "GET":
				http.ServeContent(w, r, "a.mp4", time.Time{}, strings.NewReader(video))
			case hangs:
				<-t.Context().Done()
			default:
				io.Copy(io.Discard, r.Body)
				w.Header().Set("Content-Type", "application/json")
				io.WriteString(w, `{"choices":[],"usage":{"prompt_tokens":9,"completion_tokens":1}}`)
			}
		}
	}
	ca := harness.NewAuthority(t)
	vars := map[string]string{"protocol": protocol, "hung": harness.ServeBothProtocols(t, server(true)), "healthy": harness.Serve(t, server(false)).Addr}
	vars["cert"], vars["key"] = ca.Issue("a", "a.test")
	w := harness.StartAs(t, hungPoolConfig, vars, "env", "GOMEMLIMIT="+goLimit, harness.Bin)
	t.Cleanup(w.Kill)
	return &hungSite{Weir: w, ca: ca}
}

// newClient returns a client with its own connections. Its buffers are small, so that thousands fit into the test.
func (s *hungSite) newClient(version int) *http.Client {
	const buffer = 64 << 10
	secure := &tls.Config{RootCAs: s.ca.Pool, ServerName: "a.test"}
	if version == 3 {
		transport := &http3.Transport{
			TLSClientConfig: secure,
			QUICConfig: &quic.Config{
				InitialStreamReceiveWindow:     buffer,
				InitialConnectionReceiveWindow: 100 * buffer,
				HandshakeIdleTimeout:           30 * time.Second,
			},
		}
		s.T.Cleanup(func() { transport.Close() })
		return &http.Client{Transport: transport}
	}
	transport := &http.Transport{
		TLSClientConfig:   secure,
		ForceAttemptHTTP2: version == 2,
		HTTP2:             &http.HTTP2Config{MaxReceiveBufferPerStream: buffer},
		DialContext: func(ctx context.Context, network, addr string) (net.Conn, error) {
			c, err := new(net.Dialer).DialContext(ctx, network, addr)
			if err == nil {
				c.(*net.TCPConn).SetWriteBuffer(buffer)
			}
			return c, err
		},
	}
	s.T.Cleanup(transport.CloseIdleConnections)
	return &http.Client{Transport: transport}
}

// request sends one of heavyRequests.
func (s *hungSite) request(ctx context.Context, client *http.Client, pool string, kind int) (*http.Response, error) {
	r := heavyRequests[kind%len(heavyRequests)]
	req, _ := http.NewRequestWithContext(ctx, r.method, "https://"+s.Addr("web")+"/"+pool+r.path, strings.NewReader(r.body))
	req.Header.Set("Content-Type", "application/json")
	return client.Do(req)
}

// stall sends a request to the hung pool, and never reads a download. It returns the body of an error response.
func (s *hungSite) stall(ctx context.Context, client *http.Client, kind int) (refusal string) {
	resp, err := s.request(ctx, client, "hung", kind)
	if err != nil {
		return ""
	}
	defer resp.Body.Close()
	if resp.StatusCode == http.StatusOK {
		<-ctx.Done()
		return ""
	}
	body, _ := io.ReadAll(resp.Body)
	return string(body)
}

func (s *hungSite) expectServed(client *http.Client, pool string, kind int) {
	ctx, cancel := context.WithTimeout(s.T.Context(), 25*time.Second)
	defer cancel()
	resp, err := s.request(ctx, client, pool, kind)
	if err != nil {
		s.T.Errorf("a request to the %s pool failed: %v", pool, err)
		return
	}
	defer resp.Body.Close()
	if body, err := io.ReadAll(resp.Body); err != nil || resp.StatusCode != http.StatusOK {
		s.T.Errorf("%s %s gets %s (%v): %.300s; want 200", resp.Proto, resp.Request.URL.Path, resp.Status, err, body)
	}
}

// peakMiB returns the highest resident memory that the process has had.
func peakMiB(w *harness.Weir) int {
	status := harness.ReadPage(w.T.(*testing.T), fmt.Sprintf("/proc/%d/status", w.Cmd.Process.Pid))
	kiB, _ := strconv.Atoi(regexp.MustCompile(`VmHWM:\s+(\d+)`).FindStringSubmatch(status)[1])
	return kiB >> 10
}

// TestHungPoolIsRefusedAlone fills a small budget over one connection, which must still serve the other pool.
func TestHungPoolIsRefusedAlone(t *testing.T) {
	t.Parallel()
	for version := 1; version <= 3; version++ {
		t.Run(fmt.Sprint("http", version), func(t *testing.T) {
			s := startHungSite(t, "h2c", "128MiB")
			client := s.newClient(version)
			s.expectServed(client, "healthy", 0)
			const requests = 60
			refusals := make(chan string, requests)
			for kind := range requests {
				go func() { refusals <- s.stall(t.Context(), client, kind) }()
			}
			if got := <-refusals; !strings.Contains(got, "queue_full") || !strings.Contains(got, "memory") {
				t.Errorf("the first request to end gets %q, want queue_full for lack of memory", got)
			}
			for kind := range heavyRequests {
				s.expectServed(client, "healthy", kind)
			}
		})
	}
}

// TestDownloadsThatFitAreServed runs with the Go memory limit that weir chooses in a container of 256 MiB.
// The low GOGC keeps the gateway's reading of its live heap current, so that the result doesn't depend on when it last collected.
func TestDownloadsThatFitAreServed(t *testing.T) {
	t.Parallel()
	const config = harness.Base + `
listeners: [{name: web, address: "@web"}]
pools: [{name: media, endpoints: [{address: "@media"}]}, {name: api, demo: {}}]
routes: [{name: api, match: {path: /api/*}, pool: api}, {name: media, pool: media}]
`
	media := harness.Serve(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Length", strconv.Itoa(len(video)))
		io.WriteString(w, video[:16<<10])
		w.(http.Flusher).Flush()
		<-t.Context().Done()
	})
	w := harness.StartAs(t, config, map[string]string{"media": media.Addr}, "env", "GOMEMLIMIT=217MiB", "GOGC=10", harness.Bin)
	t.Cleanup(w.Kill)
	for i := range 700 {
		req, _ := http.NewRequestWithContext(t.Context(), "GET", "http://"+w.Addr("web")+"/episode.mp3", nil)
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		if resp.StatusCode != http.StatusOK {
			t.Fatalf("download %d gets %s with a peak of %d MiB, want 200", i+1, resp.Status, peakMiB(w))
		}
	}
}

// TestLongHungPool runs with the Go memory limit that weir chooses in a container of 512 MiB. Each client has its own
// connection, and keeps it to the end.
func TestLongHungPool(t *testing.T) {
	need.Long(t)
	for _, clients := range []int{800, 5000} {
		for _, protocol := range []string{"http1", "h2c"} {
			t.Run(fmt.Sprint(clients, "-", protocol), func(t *testing.T) { hangPool(t, clients, protocol) })
		}
	}
}

func hangPool(t *testing.T, clients int, protocol string) {
	s := startHungSite(t, protocol, "435MiB")
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	for version := 1; version <= 3; version++ {
		client := s.newClient(version)
		running.Go(func() {
			for kind := 0; ctx.Err() == nil || kind < len(heavyRequests); kind++ {
				s.expectServed(client, "healthy", kind)
				time.Sleep(200 * time.Millisecond)
			}
		})
	}
	for i := range clients {
		client := s.newClient(1 + i%3)
		running.Go(func() { s.stall(ctx, client, i) })
		time.Sleep(4 * time.Millisecond)
	}
	time.Sleep(5 * time.Second)
	refused := s.Metric("weir_refusals_total", "queue_full")
	cancel()
	running.Wait()

	peak := peakMiB(s.Weir)
	t.Logf("%d clients: %d MiB at the peak, %.0f refused", clients, peak, refused)
	if peak >= 512 || refused == 0 {
		t.Errorf("the gateway took %d MiB and refused %.0f requests, want less than 512 MiB with a full budget", peak, refused)
	}
}
