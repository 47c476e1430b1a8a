package proxy

import (
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/quic-go/quic-go"
	"github.com/quic-go/quic-go/http3"

	"weir/internal/base/need"
	"weir/tests/harness"
)

func startH3(t *testing.T, listener string, endpoint http.HandlerFunc) *harness.H3Rig {
	ca := harness.NewAuthority(t)
	cert, key := ca.Issue("a", "a.test", "localhost") // the name that gtlsclient sends to an IP address
	vars := map[string]string{"up": harness.Serve(t, endpoint).Addr, "cert": cert, "key": key, "ca": ca.File}
	return &harness.H3Rig{Weir: harness.Start(t, fmt.Sprintf(harness.H3Config, listener), vars), CA: ca}
}

func isRefusedQUIC(err error) bool {
	e, ok := errors.AsType[*quic.TransportError](err)
	return ok && e.ErrorCode == quic.ConnectionRefused
}

func TestHTTP3LargeBodies(t *testing.T) {
	t.Parallel()
	need.Program(t, "gtlsclient")
	large := make([]byte, need.Size(20_000_000, 100_000_000))
	rand.NewChaCha8([32]byte{}).Read(large)
	file := filepath.Join(t.TempDir(), "large")
	if err := os.WriteFile(file, large, 0o600); err != nil {
		t.Fatal(err)
	}
	r := startH3(t, "http3: true, limits: {body: 0}", func(w http.ResponseWriter, req *http.Request) {
		if req.Method == "GET" {
			http.ServeFile(w, req, file)
			return
		}
		sum := crc32.NewIEEE()
		io.Copy(sum, req.Body)
		fmt.Fprint(w, sum.Sum32())
	})
	if _, sum := r.Gtlsclient("/up", "-q", "-m", "PUT", "-d", file); string(sum) != fmt.Sprint(crc32.ChecksumIEEE(large)) {
		t.Errorf("the upload arrived as %q", sum)
	}
	if _, body := r.Gtlsclient("/down", "-q"); !bytes.Equal(body, large) {
		t.Errorf("the download has %d bytes, or other ones", len(body))
	}
}

func TestHTTP3Requests(t *testing.T) {
	t.Parallel()
	need.Program(t, "gtlsclient")
	waiting, left, next := make(chan struct{}), make(chan struct{}), make(chan struct{})
	limits := "http3: true, limits: {header_bytes: 2KiB, headers: 20, body: 1MiB}"
	r := startH3(t, limits, func(w http.ResponseWriter, req *http.Request) {
		w.Header().Set("Alt-Svc", `h3="elsewhere:1"`)
		switch req.URL.Path {
		case "/events":
			w.Header().Set("Content-Type", "text/event-stream")
			fmt.Fprint(w, "data: 1\n\n")
			w.(http.Flusher).Flush()
			<-next
			fmt.Fprint(w, "data: 2\n\n")
		case "/cut":
			fmt.Fprint(w, "half")
			w.(http.Flusher).Flush()
			panic(http.ErrAbortHandler)
		case "/wait":
			close(waiting)
			<-req.Context().Done()
			close(left)
		case "/trailers":
			w.Header().Set("Trailer", "X-Echo")
			io.Copy(w, req.Body)
			w.Header().Set("X-Echo", req.Trailer.Get("X-Sum"))
		default:
			fmt.Fprint(w, req.Header.Get("Via"), " ", req.Header.Get("X-Forwarded-Proto"), " ", req.Header.Get("X-Cn"), " ", req.ContentLength)
		}
	})
	client, _ := r.Connect()
	_, port, _ := net.SplitHostPort(r.Addr("web"))

	t.Run("gtlsclient", func(t *testing.T) {
		cert, key := r.CA.Issue("client", "carol")
		if log, body := r.Gtlsclient("/who", "--cert="+cert, "--key="+key); string(body) != "3 weir https carol 0" {
			t.Errorf("got %q\n%s", body, log)
		}
		if log, _ := r.Gtlsclient("/limited", "-n", "2"); !strings.Contains(log, "[:status: 200]") || !strings.Contains(log, "[:status: 429]") {
			t.Errorf("no 200 and 429 in\n%s", log)
		}
		if log, _ := r.Gtlsclient("/cut"); !strings.Contains(log, "closed with error code 258") {
			t.Errorf("a response that was cut isn't reset:\n%s", log)
		}
	})
	t.Run("the protocol is named", func(t *testing.T) {
		harness.Eventually(t, 5*time.Second, "HTTP/3 in the access log", func() bool { return strings.Contains(r.Log.String(), `"proto":"HTTP/3.0"`) })
		if n := r.Metric("weir_http3_requests_total", "web"); n != 4 {
			t.Errorf("%v requests are counted", n)
		}
		out, err := exec.Command(harness.Bin, "explain", "-c", r.Config, "GET", "https://a.test/").CombinedOutput()
		if !strings.Contains(string(out), "listener web also serves HTTP/3") {
			t.Errorf("explain: %v\n%s", err, out)
		}
	})
	t.Run("Alt-Svc", func(t *testing.T) {
		for _, h2 := range []bool{false, true} {
			transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: r.CA.Pool, ServerName: "a.test"}, ForceAttemptHTTP2: h2}
			defer transport.CloseIdleConnections()
			for _, path := range []string{"/", "/trailers", "/limited"} {
				resp, _, err := harness.TryFetch(&http.Client{Transport: transport}, "GET", "https://"+r.Addr("web")+path, "")
				if err != nil {
					t.Fatal(err)
				}
				if got := strings.Join(resp.Header.Values("Alt-Svc"), ","); got != `h3=":`+port+`"; ma=86400` {
					t.Errorf("%s %s: %s", resp.Proto, path, got)
				}
			}
		}
	})
	t.Run("a stream", func(t *testing.T) {
		resp, err := client.Get("https://a.test/events")
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		first := make([]byte, len("data: 1\n\n"))
		io.ReadFull(resp.Body, first)
		close(next)
		if rest, err := io.ReadAll(resp.Body); err != nil || string(first)+string(rest) != "data: 1\n\ndata: 2\n\n" {
			t.Errorf("%q %q %v", first, rest, err)
		}
		if _, body := r.Gtlsclient("/events", "-q"); string(body) != "data: 1\n\ndata: 2\n\n" {
			t.Errorf("gtlsclient got %q", body)
		}
	})
	t.Run("trailers", func(t *testing.T) {
		req, _ := http.NewRequest("POST", "https://a.test/trailers", strings.NewReader("body"))
		req.Trailer = http.Header{"X-Sum": {"7"}}
		resp, err := client.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		if body, err := io.ReadAll(resp.Body); string(body) != "body" || resp.Trailer.Get("X-Echo") != "7" {
			t.Errorf("%q %v %v", body, resp.Trailer, err)
		}
	})
	t.Run("limits", func(t *testing.T) {
		for _, c := range []struct {
			status int
			body   string
			fields []string
		}{
			{431, "", []string{"X-Long: " + strings.Repeat("x", 5000)}},
			{431, "", strings.Split(strings.Repeat("A: 1,", 20)+"A: 1", ",")},
			{413, strings.Repeat("x", 2<<20), nil},
		} {
			resp, _, err := harness.TryFetch(client, "POST", "https://a.test/", c.body, c.fields...)
			if err != nil || resp.StatusCode != c.status || harness.ReasonOf(resp) != "too_large" {
				t.Errorf("want %d: %v %v", c.status, resp, err)
			}
		}
	})
	t.Run("a client that leaves", func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		go func() {
			<-waiting
			cancel()
		}()
		req, _ := http.NewRequestWithContext(ctx, "GET", "https://a.test/wait", nil)
		if resp, err := client.Do(req); err == nil {
			resp.Body.Close()
		}
		select {
		case <-left:
		case <-time.After(harness.Patience(10 * time.Second)):
			t.Error("the endpoint still has the request")
		}
	})
	t.Run("sessions resume without 0-RTT", func(t *testing.T) {
		conf := r.ClientTLS()
		conf.ClientSessionCache = tls.NewLRUClientSessionCache(1)
		harness.Eventually(t, 20*time.Second, "a resumed session", func() bool {
			c, err := quic.DialAddrEarly(t.Context(), r.Addr("web"), conf, nil)
			if err != nil {
				return false
			}
			defer c.CloseWithError(0x100, "")
			harness.TryFetch(harness.H3Client(c), "GET", "https://a.test/", "")
			if c.ConnectionState().Used0RTT {
				t.Error("0-RTT was accepted")
			}
			return c.ConnectionState().TLS.DidResume
		})
	})
	t.Run("certificates", func(t *testing.T) {
		if _, err := r.DialQUIC(&tls.Config{InsecureSkipVerify: true, ServerName: "other.test", NextProtos: []string{"h3"}}); err == nil {
			t.Error("a name that is not ours gets a certificate")
		}
		r.CA.Issue("a", "a.test", "localhost", "renewed.test")
		harness.Eventually(t, 20*time.Second, "the renewed certificate, without SNI", func() bool {
			c, err := r.DialQUIC(&tls.Config{InsecureSkipVerify: true, NextProtos: []string{"h3"}})
			return err == nil && len(c.ConnectionState().TLS.PeerCertificates[0].DNSNames) == 3
		})
	})
}

func TestHTTP3SlowClients(t *testing.T) {
	t.Parallel()
	ended := make(chan struct{})
	r := startH3(t, "http3: true, limits: {header_timeout: 2s, body_timeout: 500ms, idle_timeout: 3s}", func(w http.ResponseWriter, req *http.Request) {
		if req.Method == "POST" {
			io.Copy(io.Discard, req.Body)
			return
		}
		io.CopyN(w, rand.NewChaCha8([32]byte{}), 1<<30)
		close(ended)
	})
	client, c := r.Connect()
	halfHead, _ := c.OpenStream()
	halfHead.Write([]byte{1, 10, 0})
	unread, err := client.Get("https://a.test/")
	if err != nil {
		t.Fatal(err)
	}
	defer unread.Body.Close()

	silent, unused := io.Pipe()
	defer unused.Close()
	resp, err := client.Post("https://a.test/", "text/plain", silent)
	if err != nil || resp.StatusCode != 408 {
		t.Fatalf("a silent upload: %v %v", resp, err)
	}
	resp.Body.Close()
	if answer, _ := io.ReadAll(halfHead); !bytes.Contains(answer, []byte("timed out reading the request headers")) {
		t.Errorf("half a head: %q", answer)
	}
	for what, done := range map[string]<-chan struct{}{"the unread download": ended, "the idle connection": c.Context().Done()} {
		select {
		case <-done:
		case <-time.After(harness.Patience(20 * time.Second)):
			t.Errorf("%s has not ended", what)
		}
	}
}

func TestHTTP3ConnectionLimits(t *testing.T) {
	t.Parallel()
	r := startH3(t, "http3: true, limits: {connections: 1, streams: 2}", harness.Say("ok"))
	_, first := r.Connect()
	for i := range 3 {
		if _, err := first.OpenStream(); (err == nil) != (i < 2) {
			t.Errorf("stream %d: %v", i+1, err)
		}
	}
	harness.Eventually(t, 5*time.Second, "one connection", func() bool { return r.Metric("weir_http3_connections") == 1 })
	refused := func(reason string) {
		t.Helper()
		if _, err := r.DialQUIC(r.ClientTLS()); !isRefusedQUIC(err) || r.Metric("weir_connections_refused_total", reason) == 0 {
			t.Errorf("%s: %v", reason, err)
		}
	}
	refused("limit")
	r.MustReload("http3: true, proxy_protocol: true")
	refused("proxy_protocol")

	// Trusted proxies have no limit per address.
	r.WriteConfig(strings.Replace(fmt.Sprintf(harness.H3Config, "http3: true, limits: {connections_per_ip: 1}"), "127.0.0.1/32", "", 1))
	r.Admin("POST", "/api/v1/config/reload", "")
	r.Connect()
	harness.Eventually(t, 5*time.Second, "two connections", func() bool { return r.Metric("weir_http3_connections") == 2 })
	refused("per_ip")
}

func TestHTTP3FollowsReloads(t *testing.T) {
	t.Parallel()
	need.Program(t, "gtlsclient")
	r := startH3(t, "", harness.Say("ok"))
	taken, err := net.ListenPacket("udp", r.Addr("web"))
	if err != nil {
		t.Fatal(err)
	}
	if status, answer := r.Reload("http3: true"); status == 200 || !strings.Contains(answer, "address already in use") {
		t.Errorf("with the UDP port taken: %d %s", status, answer)
	}
	taken.Close()
	for range 2 {
		r.MustReload("http3: true, http3_port: 443")
		if log, body := r.Gtlsclient("/a"); string(body) != "ok" || !strings.Contains(log, `[alt-svc: h3=":443"; ma=86400]`) {
			t.Errorf("got %q\n%s", body, log)
		}
		r.MustReload("http3: false")
	}
	harness.Eventually(t, 20*time.Second, "a free UDP port", func() bool {
		c, err := net.ListenPacket("udp", r.Addr("web"))
		return err == nil && c.Close() == nil
	})
}

// Every request that reaches the endpoint must be answered, and nothing may fail before the shutdown.
func TestHTTP3ReloadAndShutdownUnderLoad(t *testing.T) {
	t.Parallel()
	need.Program(t, "gtlsclient")
	var seen, answered atomic.Int64
	var stopping atomic.Bool
	held, release := make(chan struct{}), make(chan struct{})
	last := strings.Repeat("0123456789", 200_000)
	r := startH3(t, "http3: true", func(w http.ResponseWriter, req *http.Request) {
		if req.URL.Path == "/held" {
			close(held)
			<-release
			io.WriteString(w, last)
			return
		}
		body, _ := io.ReadAll(req.Body)
		seen.Add(1)
		time.Sleep(10 * time.Millisecond)
		w.Write(body)
	})
	var holder, workers sync.WaitGroup
	holder.Go(func() {
		if _, body := r.Gtlsclient("/held", "-q"); string(body) != last {
			t.Errorf("gtlsclient got %d bytes across the shutdown", len(body))
		}
	})
	for range 4 {
		client, _ := r.Connect()
		for range 4 {
			workers.Go(func() {
				for range 20_000 {
					sent := fmt.Sprint(rand.Int64())
					_, body, err := harness.TryFetch(client, "POST", "https://a.test/", sent)
					if err != nil && stopping.Load() {
						return
					}
					if err != nil || body != sent {
						t.Errorf("sent %s, got %q %v", sent, body, err)
						return
					}
					answered.Add(1)
				}
			})
		}
	}
	for i := range 3 {
		r.MustReload(fmt.Sprintf("http3: true, limits: {headers: %d}", 50+i))
		goal := answered.Load() + 100
		harness.Eventually(t, 20*time.Second, "more answers", func() bool { return answered.Load() > goal })
	}
	select {
	case <-held:
	case <-time.After(harness.Patience(20 * time.Second)):
		t.Error("gtlsclient's request has not arrived")
	}
	stopping.Store(true)
	r.Signal(syscall.SIGTERM)
	workers.Wait()
	close(release)
	holder.Wait()
	if code := r.Wait(20 * time.Second); code != 0 || seen.Load() != answered.Load() {
		t.Errorf("exit code %d; the endpoint saw %d requests, and %d were answered", code, seen.Load(), answered.Load())
	}
}

func TestHTTP3ShutdownTimeout(t *testing.T) {
	t.Parallel()
	r := startH3(t, "http3: true", func(w http.ResponseWriter, req *http.Request) {
		io.WriteString(w, "never complete")
		w.(http.Flusher).Flush()
		<-req.Context().Done()
	})
	r.WriteConfig(fmt.Sprintf(harness.H3Config, "http3: true") + "shutdown_timeout: 1s\n")
	if status, answer := r.Admin("POST", "/api/v1/config/reload", ""); status != 200 {
		t.Fatal(answer)
	}
	client, _ := r.Connect()
	resp, err := client.Get("https://a.test/")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	r.Signal(syscall.SIGTERM)
	if _, err := io.ReadAll(resp.Body); !errors.As(err, new(*http3.Error)) {
		t.Errorf("the client isn't told that its response was cut: %v", err)
	}
	if r.Wait(10 * time.Second); !strings.Contains(r.Log.String(), "closed 1 connection when") {
		t.Error("the log doesn't count the request")
	}
}

// Chromium learns of HTTP/3 from Alt-Svc, and then uploads and downloads by it.
func TestLongHTTP3InChromium(t *testing.T) {
	need.Long(t)
	t.Parallel()
	const page = `<script type="module">
for (let i = 0; i < 200 && await (await fetch('/via')).text() != '3 weir'; i++) await new Promise(r => setTimeout(r, 100));
const echo = await fetch('/echo', {method: 'POST', body: new Uint8Array(5e6)});
const size = (await echo.arrayBuffer()).byteLength;
await fetch('/limited', {method: 'POST'});
const refused = await fetch('/limited', {method: 'POST'});
fetch('/report', {method: 'POST', body: size + ' ' + refused.status});
</script>`
	report := make(chan string, 1)
	r := startH3(t, "http3: true", func(w http.ResponseWriter, req *http.Request) {
		body, _ := io.ReadAll(req.Body)
		w.Header().Set("Cache-Control", "no-store")
		switch req.URL.Path {
		case "/":
			io.WriteString(w, page)
		case "/via":
			io.WriteString(w, req.Header.Get("Via"))
		case "/report":
			report <- req.Header.Get("Via") + " " + string(body)
		default:
			w.Write(body)
		}
	})
	pair, err := tls.LoadX509KeyPair(r.Vars["cert"], r.Vars["key"])
	if err != nil {
		t.Fatal(err)
	}
	public, _ := x509.MarshalPKIXPublicKey(pair.Leaf.PublicKey)
	pin := sha256.Sum256(public)
	_, port, _ := net.SplitHostPort(r.Addr("web"))
	openInChromium(t, "https://a.test:"+port+"/",
		"--ignore-certificate-errors-spki-list="+base64.StdEncoding.EncodeToString(pin[:]),
		"--origin-to-force-quic-on=a.test:1") // another port: this only lets the host use QUIC with a private root
	select {
	case got := <-report:
		if got != "3 weir 5000000 429" {
			t.Errorf("the page reports %q", got)
		}
	case <-time.After(2 * time.Minute):
		t.Error("the page reports nothing")
	}
}

// The heads of requests need flow-control credit too, so unread uploads must not take all of a connection's.
func TestHTTP3WaitingUploadsBlockNoOtherRequest(t *testing.T) {
	t.Parallel()
	const uploads = 12
	r := startH3(t, "http3: true", func(http.ResponseWriter, *http.Request) {})
	r.WriteConfig(strings.Replace(fmt.Sprintf(harness.H3Config, "http3: true"), "window: 1h}", "window: 5s, action: queue, max_wait: 1m, burst: 1}", 1))
	if status, answer := r.Admin("POST", "/api/v1/config/reload", ""); status != 200 {
		t.Fatal(answer)
	}
	client, _ := r.Connect()
	var sent atomic.Int64
	for range 1 + uploads { // all but the first wait at the limit
		go func() {
			body := io.TeeReader(io.LimitReader(rand.NewChaCha8([32]byte{}), 1<<20), writerFunc(func(p []byte) { sent.Add(int64(len(p))) }))
			req, _ := http.NewRequestWithContext(t.Context(), "PUT", "https://a.test/limited", body)
			if resp, err := client.Do(req); err == nil {
				_ = resp.Body.Close()
			}
		}()
	}
	harness.Eventually(t, 10*time.Second, "the uploads stall", func() bool {
		before := sent.Load()
		time.Sleep(300 * time.Millisecond)
		return before > uploads<<14 && sent.Load() == before
	})
	other := *client
	other.Timeout = 5 * time.Second
	resp, err := other.Get("https://a.test/")
	harness.NoError(t, err)
	harness.NoError(t, resp.Body.Close())
}

type writerFunc func([]byte)

func (f writerFunc) Write(p []byte) (int, error) {
	f(p)
	return len(p), nil
}

// narrowPath drops the datagrams that don't fit 1,280 bytes with the headers of IPv6 and UDP.
type narrowPath struct{ net.PacketConn }

func (p narrowPath) ReadFrom(b []byte) (int, net.Addr, error) {
	for {
		if n, from, err := p.PacketConn.ReadFrom(b); err != nil || n <= 1232 {
			return n, from, err
		}
	}
}

func TestHTTP3ThroughATunnel(t *testing.T) {
	t.Parallel()
	want := strings.Repeat("x", 100_000)
	r := startH3(t, "http3: true", harness.Say(want))
	socket, err := net.ListenPacket("udp", "127.0.0.1:0")
	harness.NoError(t, err)
	defer socket.Close()
	to, err := net.ResolveUDPAddr("udp", r.Addr("web"))
	harness.NoError(t, err)
	c, err := quic.Dial(t.Context(), narrowPath{socket}, to, r.ClientTLS(), &quic.Config{HandshakeIdleTimeout: 30 * time.Second})
	harness.NoError(t, err)
	defer c.CloseWithError(0x100, "")
	if _, got, err := harness.TryFetch(harness.H3Client(c), "GET", "https://a.test/", ""); err != nil || got != want {
		t.Errorf("got %d bytes: %v", len(got), err)
	}
}

func TestHTTP3LargeHeaders(t *testing.T) {
	t.Parallel()
	r := startH3(t, "http3: true", harness.Say("ok"))
	client, _ := r.Connect()
	resp, body, err := harness.TryFetch(client, "GET", "https://a.test/", "", "Cookie: a="+strings.Repeat("x", 32000))
	if err != nil || body != "ok" {
		t.Errorf("%v %v", resp, err)
	}
}
