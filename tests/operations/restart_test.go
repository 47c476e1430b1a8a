package operations

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"weir/tests/harness"
)

// serviceManager stands in for systemd's file descriptor store. TestInstall uses the real one.
type serviceManager struct {
	t       *testing.T
	address string

	mu     sync.Mutex
	stored map[string]*os.File
}

func newServiceManager(t *testing.T) *serviceManager {
	m := &serviceManager{t: t, address: filepath.Join(t.TempDir(), "notify"), stored: map[string]*os.File{}}
	c, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: m.address})
	harness.NoError(t, err)
	var reading sync.WaitGroup
	reading.Go(func() {
		text, rights := make([]byte, 4096), make([]byte, 64)
		for {
			n, size, _, _, err := c.ReadMsgUnix(text, rights)
			if err != nil {
				return
			}
			m.receive(string(text[:n]), rights[:size])
		}
	})
	t.Cleanup(func() {
		c.Close()
		reading.Wait()
		for _, file := range m.stored {
			file.Close()
		}
	})
	return m
}

func (m *serviceManager) receive(text string, rights []byte) {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch command, name, _ := strings.Cut(text, "\nFDNAME="); command {
	case "FDSTORE=1":
		messages, _ := syscall.ParseSocketControlMessage(rights)
		fds, _ := syscall.ParseUnixRights(&messages[0])
		m.stored[name] = os.NewFile(uintptr(fds[0]), name)
	case "FDSTOREREMOVE=1":
		m.stored[name].Close()
		delete(m.stored, name)
	}
}

func (m *serviceManager) count() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.stored)
}

// command returns the command line of a gateway under m, which inherits the named files.
func (m *serviceManager) command(names []string) []string {
	return []string{
		"env", "NOTIFY_SOCKET=" + m.address, "FDSTORE=16", "LISTEN_FDS=" + strconv.Itoa(len(names)), "LISTEN_FDNAMES=" + strings.Join(names, ":"),
		"sh", "-c", `LISTEN_PID=$$ exec "$@"`, "sh", harness.Bin,
	}
}

// startAfter starts the successor of a gateway that has exited, in the same directory.
func (m *serviceManager) startAfter(old *harness.Weir) *harness.Weir {
	w := &harness.Weir{T: m.t, Dir: old.Dir, Config: old.Config, Vars: old.Vars, Exited: make(chan struct{})}
	func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		names := slices.Collect(maps.Keys(m.stored))
		for _, name := range names {
			w.Files = append(w.Files, m.stored[name])
		}
		w.Launch(m.command(names)...)
	}()
	w.WaitReady()
	return w
}

// streamingApp has a subscription at /events, and a model's answer at /answer. A request for /finish ends one answer or poll.
type streamingApp struct{ finish chan struct{} }

// downloadSize exceeds the buffers between the application and a client.
const downloadSize = 16 << 20

func newStreamingApp() streamingApp { return streamingApp{make(chan struct{}, 1)} }

func (a streamingApp) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	begin := func() {
		w.Header().Set("Content-Type", "text/event-stream")
		io.WriteString(w, "data: first\n\n")
		http.NewResponseController(w).Flush()
	}
	switch r.URL.Path {
	case "/events":
		begin()
		<-r.Context().Done()
	case "/flood":
		begin()
		event := []byte("data: " + strings.Repeat("x", 32<<10) + "\n\n")
		for range 4096 {
			w.Write(event)
		}
	case "/answer":
		begin()
		select {
		case <-a.finish:
			io.WriteString(w, "data: last\n\n")
		case <-r.Context().Done():
		}
	case "/poll":
		select {
		case <-a.finish:
		case <-r.Context().Done():
		}
	case "/download":
		io.WriteString(w, strings.Repeat("x", downloadSize))
	case "/upload":
		body, _ := io.ReadAll(r.Body)
		w.Write(body)
	case "/finish":
		a.finish <- struct{}{}
	}
}

// clientIn returns a client with connections of its own in a space, which may be nil. It speaks HTTP/2 if it has roots.
func clientIn(in *harness.Space, roots *x509.CertPool) *http.Client {
	return &http.Client{Timeout: time.Minute, Transport: &http.Transport{
		DialContext: func(_ context.Context, network, address string) (net.Conn, error) {
			return in.Dial(network, strings.Replace(address, "localhost", "127.0.0.1", 1), 15*time.Second)
		},
		TLSClientConfig:   &tls.Config{RootCAs: roots, ServerName: "localhost"},
		ForceAttemptHTTP2: true,
	}}
}

// openResponse is a response whose body is still arriving.
type openResponse struct {
	t    *testing.T
	name string
	body io.Reader
}

func startResponse(t *testing.T, in *harness.Space, method, url string) openResponse {
	t.Helper()
	return startResponseBy(t, clientIn(in, nil), method, url)
}

func startResponseBy(t *testing.T, client *http.Client, method, url string) openResponse {
	t.Helper()
	req, err := http.NewRequest(method, url, nil)
	harness.NoError(t, err)
	resp, err := client.Do(req)
	harness.NoError(t, err)
	t.Cleanup(func() { resp.Body.Close() })
	return openResponse{t, method + " " + url, resp.Body}
}

// expect wants a body that ends cleanly.
func (r openResponse) expect(want string) {
	r.t.Helper()
	if got, err := io.ReadAll(r.body); string(got) != want || err != nil {
		r.t.Errorf("%s: got %q, %v; want %q", r.name, got, err, want)
	}
}

func (r openResponse) expectCut() {
	r.t.Helper()
	if got, err := io.ReadAll(r.body); err == nil {
		r.t.Errorf("%s looks complete: %q", r.name, got)
	}
}

// startMixedLoad sends POSTs, which no client repeats by itself: on new connections, on a kept one, and by HTTP/2 with TLS.
func startMixedLoad(in *harness.Space, plainURL, secureURL string, roots *x509.CertPool) *harness.Load {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	l := &harness.Load{Cancel: cancel, Status: map[string]int{}, Worst: map[string]time.Duration{}}
	for _, url := range []string{plainURL, secureURL} {
		for _, keepAlive := range []bool{true, false} {
			client := clientIn(in, roots)
			client.Transport.(*http.Transport).DisableKeepAlives = !keepAlive
			l.Wg.Go(func() {
				defer client.CloseIdleConnections()
				for ; ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
					l.Send(client, "POST", url)
				}
			})
		}
	}
	return l
}

// checkMixedLoad stops the load, wants no request failed or late, and returns how many there were.
func checkMixedLoad(t *testing.T, l *harness.Load) int {
	t.Helper()
	total, failed, seen := l.Stop()
	if total == 0 || failed > 0 {
		t.Errorf("%d of %d requests failed: %s", failed, total, seen)
	}
	checkRestartDelay(t, l)
	return total
}

func checkRestartDelay(t *testing.T, l *harness.Load) {
	t.Helper()
	limit := 3 * time.Second
	if !strings.HasPrefix(t.Name(), "TestInstall") { // That suite doesn't share the machine with many other tests.
		limit += harness.Leeway(t)
	}
	longest := l.Quantile(1)
	t.Logf("the slowest request took %v", longest)
	if longest > limit {
		t.Errorf("a request took over %v", limit)
	}
}

const restartRigConfig = `
node: {name: test, data_dir: "@dir/data"}
admin: {address: "@admin"}
telemetry: {access_log: {output: "off"}}
listeners: [{name: web, address: "@web"}, {name: secure, address: "@secure", tls: true}]
tls: {certificates: [{cert: "@cert", key: "@key"}]}
pools: [{name: app, endpoints: [{address: "@app"}]}, {name: sockets, endpoints: [{address: "@sockets"}]}]
routes: [{name: ws, match: {path: /ws}, pool: sockets}, {name: counted, match: {path: /}, pool: app}, {name: rest, pool: app}]
policies: [{name: monthly, routes: [counted], algorithm: quota, limit: 1000000, window: month}]
`

// restartRig is a gateway in front of a streamingApp and a WebSocket server.
type restartRig struct {
	*harness.Weir
	roots *x509.CertPool
}

func startRestartRig(t *testing.T, extra string, argv ...string) restartRig {
	ca := harness.NewAuthority(t)
	cert, key := ca.Issue("site", "localhost")
	vars := map[string]string{
		"app":     harness.Serve(t, newStreamingApp().ServeHTTP).Addr,
		"sockets": harness.ClosingServer(t, make(chan string, 16)),
		"cert":    cert,
		"key":     key,
	}
	return restartRig{harness.StartAs(t, restartRigConfig+extra, vars, argv...), ca.Pool}
}

func (r restartRig) secureURL(path string) string { return "https://" + r.Addr("secure") + path }

const goingAwayFrame = "\x88\x0c\x03\xe9going away"

// A restart waits for the answers that are open, also for one that starts during it. Meanwhile it fails no request, and loses no count.
func TestRestartUnderLoad(t *testing.T) {
	t.Parallel()
	m := newServiceManager(t)
	w := startRestartRig(t, "", m.command(nil)...)
	subscription := startResponse(t, nil, "GET", w.URL("/events"))
	secureSubscription := startResponseBy(t, clientIn(nil, w.roots), "GET", w.secureURL("/events"))
	answer := startResponse(t, nil, "POST", w.URL("/answer"))
	socket := harness.OpenTunnel(t, w.Addr("web"), "") // It never replies to the Close frame.
	harness.Dial(t, w.Addr("web")).Ask("GET /idle HTTP/1.1\r\nHost: a.test\r\n\r\n")
	traffic := startMixedLoad(nil, w.URL("/"), w.secureURL("/"), w.roots)

	w.Signal(syscall.SIGTERM)
	harness.Eventually(t, 5*time.Second, "it is unready", func() bool { return statusAt(t, w.Addr("admin"), "/readyz") == 503 })
	const whole = "data: first\n\ndata: last\n\n"
	time.Sleep(5 * time.Second) // A gateway that had stopped accepting would now be late.
	later := startResponseBy(t, clientIn(nil, w.roots), "POST", w.secureURL("/answer"))
	harness.Fetch(t, "GET", w.URL("/finish"), "")
	answer.expect(whole)
	time.Sleep(2 * time.Second) // The first pause fails.
	harness.Fetch(t, "GET", w.URL("/finish"), "")
	later.expect(whole)
	harness.Dial(t, w.Addr("secure")) // It never starts its handshake.
	if code := w.Wait(10 * time.Second); code != 0 {
		t.Errorf("exit code %d", code)
	}
	next := m.startAfter(w.Weir)

	total := checkMixedLoad(t, traffic)
	subscription.expect("data: first\n\n")
	secureSubscription.expect("data: first\n\n")
	harness.ExpectBytes(t, socket, []byte(goingAwayFrame))
	resp, _ := harness.Fetch(t, "GET", next.URL("/"), "")
	if got, want := resp.Header.Get("RateLimit"), fmt.Sprintf("r=%d;", 1000000-total-1); !strings.Contains(got, want) {
		harness.WrongCount(t, "after %d requests, RateLimit is %s", total, got)
	}
}

// An answer that outlasts shutdown_timeout is cut, and new requests are served all the while.
func TestRestartAtShutdownTimeout(t *testing.T) {
	t.Parallel()
	m := newServiceManager(t)
	w := startRestartRig(t, "shutdown_timeout: 6s\n", m.command(nil)...)
	answer := startResponse(t, nil, "POST", w.URL("/answer"))
	traffic := startMixedLoad(nil, w.URL("/"), w.secureURL("/"), w.roots)
	began := time.Now()
	w.Signal(syscall.SIGTERM)
	answer.expectCut()
	if took := time.Since(began); took < 5900*time.Millisecond {
		t.Errorf("the answer was cut after %v", took)
	}
	if code := w.Wait(5 * time.Second); code != 1 {
		t.Errorf("exit code %d", code)
	}
	m.startAfter(w.Weir)
	checkMixedLoad(t, traffic)
}

// A port that the configuration gives up is closed, whether by a reload or by a restart.
func TestRestartClosesOldPorts(t *testing.T) {
	t.Parallel()
	m := newServiceManager(t)
	config := func(address string) string {
		return harness.Base + `listeners: [{name: web, address: "` + address + `"}]` + "\nroutes: [{name: all, respond: {body: ok}}]\n"
	}
	w := harness.StartAs(t, config("@first"), nil, m.command(nil)...)
	hasMoved := func(from, to string) {
		t.Helper()
		harness.Eventually(t, 10*time.Second, "only the new address is open", func() bool {
			c, err := net.Dial("tcp", w.Addr(from))
			if err == nil {
				c.Close()
			}
			return err != nil && statusAt(t, w.Addr(to), "/") == 200 && m.count() == 2 // with the admin address
		})
	}
	w.WriteConfig(config("@second"))
	w.Signal(syscall.SIGHUP)
	hasMoved("first", "second")
	w.Kill()
	w.WriteConfig(config("@third"))
	m.startAfter(w)
	hasMoved("second", "third")
}

// A member of a cluster stores no socket, so that its clients go to another gateway while it restarts.
func TestClusterMemberClosesItsPorts(t *testing.T) {
	t.Parallel()
	m := newServiceManager(t)
	w := harness.StartAs(t, probed+`cluster: {enabled: true, bind: "@gossip"}`+"\n", nil, m.command(nil)...)
	w.Signal(syscall.SIGTERM)
	w.Wait(10 * time.Second)
	if c, err := net.Dial("tcp", w.Addr("web")); err == nil {
		c.Close()
		t.Error("the port is still open")
	}
}

// Without systemd, streams that their clients resume end within 5 s, even if those clients have stopped reading.
func TestResumableStreamsDontHoldUpTheStop(t *testing.T) {
	t.Parallel()
	w := startRestartRig(t, "", harness.Bin)
	subscription := startResponse(t, nil, "GET", w.URL("/events"))
	startResponse(t, nil, "GET", w.URL("/flood"))
	startResponseBy(t, clientIn(nil, w.roots), "GET", w.secureURL("/flood"))
	socket := harness.OpenTunnel(t, w.Addr("web"), "")
	w.Signal(syscall.SIGTERM)
	if code := w.Wait(5*time.Second + harness.Leeway(t)); code != 0 {
		t.Errorf("exit code %d", code)
	}
	subscription.expect("data: first\n\n")
	harness.ExpectBytes(t, socket, []byte(goingAwayFrame))
}

// A long poll doesn't hold up the stop if its route says what it is. The log blames the shutdown, not the client.
func TestPollDoesntHoldUpTheStop(t *testing.T) {
	t.Parallel()
	arrived := make(chan struct{})
	app := harness.Serve(t, func(_ http.ResponseWriter, r *http.Request) {
		close(arrived)
		<-r.Context().Done()
	})
	w := harness.Start(t, `
node: {data_dir: ""}
admin: {address: "@admin"}
telemetry: {access_log: {output: "@dir/access.log"}}
listeners: [{name: web, address: "@web"}]
pools: [{name: app, endpoints: [{address: "@app"}]}]
routes: [{name: poll, pool: app, hold: request}]
`, map[string]string{"app": app.Addr})
	harness.Dial(t, w.Addr("web")).Send("GET /poll HTTP/1.1\r\nHost: a\r\n\r\n")
	<-arrived
	w.Signal(syscall.SIGTERM)
	if code := w.Wait(5*time.Second + harness.Leeway(t)); code != 0 {
		t.Errorf("exit code %d", code)
	}
	if line := harness.ReadPage(t, filepath.Join(w.Dir, "access.log")); !strings.Contains(line, `"error":"gateway: the shutdown ended`) {
		t.Errorf("the log has %s", line)
	}
}

// A model's answer is an event stream too, but its client can't resume it.
func TestAnswerOutlastsResumableStreams(t *testing.T) {
	t.Parallel()
	w := startRestartRig(t, "", harness.Bin)
	client := clientIn(nil, w.roots) // Both streams share one HTTP/2 connection.
	subscription := startResponseBy(t, client, "GET", w.secureURL("/events"))
	answer := startResponseBy(t, client, "POST", w.secureURL("/answer"))
	w.Signal(syscall.SIGTERM)
	subscription.expect("data: first\n\n")
	time.Sleep(3 * time.Second) // Any resumable stream has been cut by now.
	harness.Fetch(t, "GET", "http://"+w.Addr("app")+"/finish", "")
	answer.expect("data: first\n\ndata: last\n\n")
	if code := w.Wait(5 * time.Second); code != 0 {
		t.Errorf("exit code %d", code)
	}
}

// A long poll, a slow upload and a slow download all finish during a restart.
func TestRestartWaitsForSlowTransfers(t *testing.T) {
	t.Parallel()
	m := newServiceManager(t)
	w := startRestartRig(t, "", m.command(nil)...)
	download := startResponseBy(t, clientIn(nil, w.roots), "GET", w.secureURL("/download"))
	poll, upload := harness.Dial(t, w.Addr("web")), harness.Dial(t, w.Addr("web"))
	poll.Send("GET /poll HTTP/1.1\r\nHost: a.test\r\n\r\n")
	upload.Send("PUT /upload HTTP/1.1\r\nHost: a.test\r\nContent-Length: 4\r\n\r\nab")
	traffic := startMixedLoad(nil, w.URL("/"), w.secureURL("/"), w.roots)
	w.Signal(syscall.SIGTERM)

	const longerThanAPause = 2 * time.Second
	time.Sleep(longerThanAPause)
	download.expect(strings.Repeat("x", downloadSize))
	time.Sleep(longerThanAPause)
	if r := upload.Ask("cd"); r.Status != 200 || string(r.Body) != "abcd" {
		t.Errorf("the upload: %s %q %v", r.Line, r.Body, r.Err)
	}
	time.Sleep(longerThanAPause)
	harness.Fetch(t, "GET", w.URL("/finish"), "")
	if r := poll.Read(5*time.Second, false); r.Status != 200 {
		t.Errorf("the long poll: %s %v", r.Line, r.Err)
	}
	if code := w.Wait(10 * time.Second); code != 0 {
		t.Errorf("exit code %d", code)
	}
	m.startAfter(w.Weir)
	checkMixedLoad(t, traffic)
}

// An HTTP/3 answer finishes during a restart, and the next process opens the UDP port again.
func TestRestartWithHTTP3(t *testing.T) {
	t.Parallel()
	m := newServiceManager(t)
	ca := harness.NewAuthority(t)
	cert, key := ca.Issue("a", "a.test")
	vars := map[string]string{"up": harness.Serve(t, newStreamingApp().ServeHTTP).Addr, "cert": cert, "key": key, "ca": ca.File}
	r := &harness.H3Rig{Weir: harness.StartAs(t, fmt.Sprintf(harness.H3Config, "http3: true"), vars, m.command(nil)...), CA: ca}
	client, _ := r.Connect()
	subscription := startResponseBy(t, client, "GET", "https://a.test/events")
	answer := startResponseBy(t, client, "POST", "https://a.test/answer")
	r.Signal(syscall.SIGTERM)
	time.Sleep(2 * time.Second) // This is longer than a pause.
	harness.Fetch(t, "GET", "http://"+r.Addr("up")+"/finish", "")
	answer.expect("data: first\n\ndata: last\n\n")
	subscription.expect("data: first\n\n")
	if code := r.Wait(10 * time.Second); code != 0 {
		t.Errorf("exit code %d", code)
	}
	r.Weir = m.startAfter(r.Weir)
	client, _ = r.Connect()
	startResponseBy(t, client, "GET", "https://a.test/").expect("")
}
