//go:build linux

package kubernetes

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"
)

// application describes each request. It waits as long as X-Wait says before its headers, and as X-Silence says after them.
func application(w http.ResponseWriter, r *http.Request) {
	pause := func(header string) {
		d, _ := time.ParseDuration(r.Header.Get(header))
		time.Sleep(d)
	}
	control := http.NewResponseController(w)
	if r.Header.Get("Upgrade") != "" {
		if conn, _, err := control.Hijack(); err == nil {
			defer conn.Close()
			io.WriteString(conn, "HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n\r\n")
			pause("X-Silence")
			io.WriteString(conn, "\x81\x04done")
		}
		return
	}
	size, _ := io.Copy(io.Discard, r.Body)
	pause("X-Wait")
	w.Header().Set("Content-Type", cmp.Or(r.Header.Get("Content-Type"), "text/plain"))
	control.Flush()
	pause("X-Silence")
	if r.ProtoMajor == 2 {
		w.Header().Set(http.TrailerPrefix+"Grpc-Status", "0")
		return
	}
	pod := r.Context().Value(http.LocalAddrContextKey)
	fmt.Fprintf(w, "done: %s%s, %d bytes from %s at %s\n\n", r.Host, r.RequestURI, size, r.Header.Get("X-Real-IP"), pod)
}

// startApplication returns a Service with two endpoints.
func startApplication(t *testing.T, namespace, name string) (manifests string) {
	for i := range 2 {
		listener, err := net.Listen("tcp", nodeIP+":0")
		must(t, err)
		server := &http.Server{Handler: http.HandlerFunc(application), Protocols: new(http.Protocols)}
		server.Protocols.SetHTTP1(true)
		server.Protocols.SetUnencryptedHTTP2(true)
		go server.Serve(listener)
		t.Cleanup(func() { server.Close() })
		endpoint := backend{port: listener.Addr().(*net.TCPAddr).Port}
		manifests += strings.Replace(endpoint.service(namespace, name), ", labels:", fmt.Sprintf("-%d, labels:", i), 1)
	}
	return manifests
}

// ask sends a request for a target such as git.test/a to the Gateway, and describes the response or the error.
func (g *gateway) ask(target string, body []byte, headers ...string) string {
	request, err := http.NewRequestWithContext(g.t.Context(), http.MethodGet, "http://"+target, bytes.NewReader(body))
	if err != nil {
		return err.Error()
	}
	request.URL.Host = net.JoinHostPort(strings.TrimPrefix(g.url, "http://"), cmp.Or(request.URL.Port(), "80"))
	if body != nil {
		request.Method = http.MethodPost
	}
	for _, header := range headers {
		name, value, _ := strings.Cut(header, ": ")
		request.Header.Set(name, value)
	}
	transport := &http.Transport{ExpectContinueTimeout: time.Minute}
	defer transport.CloseIdleConnections()
	if request.Host == "grpc.test" {
		request.ContentLength = -1
		transport.Protocols = new(http.Protocols)
		transport.Protocols.SetUnencryptedHTTP2(true)
	}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return err.Error()
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	return fmt.Sprint(response.Status, response.Header, response.Trailer, err, string(text))
}

func (g *gateway) expect(want, target string, body []byte, headers ...string) {
	g.t.Helper()
	if got := g.ask(target, body, headers...); !strings.Contains(got, want) {
		g.t.Errorf("%s %q: want %q in %s", target, headers, want, got)
	}
}

func TestGatewayAPIMigration(t *testing.T) {
	needGatewayAPI(t)
	const team = "migration"
	g := createGateway(t, team)
	g.kubectl("patch", "gateway/public", "--type=json",
		`--patch=[{"op": "add", "path": "/spec/listeners/-", "value": {"name": "office", "port": 81, "protocol": "HTTP"}}]`)
	apply(t, startApplication(t, team, "app")+startApplication(t, team, "sessions")+startApplication(t, team, "carts"))
	g.kubectl("apply", "--server-side", "--filename=testdata/migration.yaml")
	awaitOutput(t, g.show("grpcroute/grpc"), "Accepted")
	apply(t, g.route(team, "ready", toApp))
	g.awaitOnEveryPod("/ready", "200 OK")
	must(t, await("kube-proxy has the port", func() error { return dial(strings.TrimPrefix(g.url, "http://") + ":81") }))

	var slow sync.WaitGroup
	defer slow.Wait()
	g.startQuietStreams(&slow)
	g.startLongCalls(&slow)

	g.expect("done: inner.test/,", "vhost.test/", nil)
	g.expect("done: vhost.test/keep,", "vhost.test/keep", nil)
	g.expect("301 ", "redirect.test/", nil)
	g.expect(" from 10.", "git.test/", nil, "X-Real-IP: 192.0.2.1")

	g.expect("200 OK", "cors.test/", nil)
	if got := g.ask("cors.test/", nil, "Origin: https://a.test"); !strings.Contains(got, "Allow-Origin:[*]") || strings.Contains(got, "Credentials") {
		t.Errorf("CORS for every origin: %s", got)
	}
	awaitOutput(t, g.show("httproute/cors"), "credentials won't work")

	for _, target := range []string{"git.test/api/v4/projects/group%2Fapp", "git.test/api/queues/%2F", "git.test/admin/help/a%2Fb"} {
		g.expect("done: "+target+",", target, nil)
	}
	g.expect("403 ", "git.test/admin%2Fusers", nil)
	g.expect("403 ", "git.test/admin/help%2Fa", nil)

	g.expect("done: capture.test/$2,", "capture.test/old/users", nil)
	g.expect("done: capture.test/users,", "capture.test/api/users", nil)
	awaitOutput(t, g.show("httproute/capture"), "use a PathPrefix match and replacePrefixMatch")

	g.expect("200 OK", "solver.test/.well-known/acme-challenge/token", nil)
	g.expect("403 ", "solver.test:81/.well-known/acme-challenge/token", nil)
	g.expect("403 ", "uploads.test:81/", nil) // The team's own list allows everyone.

	g.expectOnePodPerSession("/")
	g.expectOnePodPerSession("/cart")
	g.expectUploads()

	// The WebSocket on the other rule stays open.
	g.kubectl("patch", "httproute/chat", "--type=json", `--patch=[{"op": "remove", "path": "/spec/rules/0"}]`)

	g.kubectl("patch", "weirpolicy/defaults", "--type=merge", `--patch={"spec": {"timeout": "1s"}}`)
	apply(t, g.route(team, "patched", toApp))
	g.awaitOnEveryPod("/patched", "200 OK")
	g.expect("504 ", "git.test/", nil, "X-Wait: 3s")
	g.expect("200 OK", "uploads.test/", nil, "X-Wait: 3s")

	apply(t, policy(team, "HTTPRoute", "patched", "allow: null, body: 1MiB"))
	g.awaitOnEveryPod("/patched", "500 ")
}

func (g *gateway) startQuietStreams(slow *sync.WaitGroup) {
	webSocket := func(target, silence string) {
		slow.Go(func() {
			g.expect("done", target, nil, "Connection: Upgrade", "Upgrade: websocket", "X-Silence: "+silence)
		})
	}
	for _, target := range []string{"quiet.test/", "quiet.test/zero", "quiet.test/backend"} {
		webSocket(target, "80s")
		slow.Go(func() { g.expect("done", target, nil, "Content-Type: text/event-stream", "X-Silence: 80s") })
	}
	webSocket("chat.test/", "70s")
}

func (g *gateway) startLongCalls(slow *sync.WaitGroup) {
	call := func(messages int, headers ...string) {
		message := append([]byte{0, 0, 1, 0, 0}, make([]byte, 64<<10)...)
		headers = append(headers, "Content-Type: application/grpc", "TE: trailers")
		slow.Go(func() { g.expect("Grpc-Status:[0]", "grpc.test/a.B/C", bytes.Repeat(message, messages), headers...) })
	}
	call(1, "Grpc-Timeout: 10M", "X-Silence: 45s")
	call(1, "Grpc-Timeout: 10M", "X-Wait: 40s")
	call(1, "X-Wait: 40s")
	call(300)
}

func (g *gateway) expectOnePodPerSession(path string) {
	jar := filepath.Join(g.t.TempDir(), "cookies")
	responses := map[string]bool{}
	for range 20 {
		responses[mustRun(g.t, "curl", "-sf", "-b", jar, "-c", jar, "-H", "Host: sticky.test", g.url+path)] = true
	}
	if len(responses) != 1 {
		g.t.Errorf("a session at %s has got %v", path, responses)
	}
}

func (g *gateway) expectUploads() {
	const waits = "Expect: 100-continue"
	g.expect("413 ", "git.test/", make([]byte, 2<<20), waits)
	g.expect("15728640 bytes", "uploads.test/", make([]byte, 15<<20))
	g.expect("413 ", "uploads.test/", make([]byte, 21<<20), waits)
	awaitOutput(g.t, g.show("weirpolicy/uploads"), "caps body at 20MiB")

	conn, err := net.Dial("tcp", strings.TrimPrefix(g.url, "http://")+":80")
	must(g.t, err)
	defer conn.Close()
	fmt.Fprintf(conn, "POST / HTTP/1.1\r\nHost: uploads.test\r\nContent-Length: 2000000\r\n\r\n%s", make([]byte, 1<<20))
	// The buffer is a file without a name. This test's process namespace has only the cluster.
	awaitOutput(g.t, func() (string, error) { return run("sh", "-c", "ls -l /proc/[0-9]*/fd 2>&1 | grep deleted") }, "/var/lib/weir/")
}
