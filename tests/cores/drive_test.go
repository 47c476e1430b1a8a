//go:build linux

package cores

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"weir/internal/base/need"
)

const (
	clients  = 256 // addresses and API keys
	senders  = 64
	requests = 8192

	// serverTime keeps many requests in flight, so that they can't take turns with the same pooled objects.
	serverTime = 10 * time.Millisecond
)

const commonConfig = `
node: {name: gw-%d, data_dir: data}
admin: {address: %q}
listeners: [{name: web, address: %q, limits: {connections: 5000}}]
trusted_proxies: [127.0.0.1]
telemetry: {log: {level: error}}
`

// lockCounts says how often each function has taken each lock.
type lockCounts map[string]map[uintptr]int

// record runs a scenario, and returns the locks that the first gateway has taken for the requests.
func (s scenario) record(t *testing.T, binary string) (counts lockCounts) {
	file := filepath.Join(t.TempDir(), "locks.json")
	first, address := s.startGateways(t, binary, file)
	for range s.idle {
		c, err := net.Dial("tcp", address)
		must(t, err)
		defer c.Close()
	}
	s.send(t, address, false) // This opens the connections and the lanes, and shows the gateway each client.

	signal := func(sig syscall.Signal, written string) {
		must(t, first.Signal(sig))
		await(t, written, func() bool {
			_, err := os.Stat(written)
			return err == nil
		})
	}
	signal(syscall.SIGUSR1, file+".started")
	s.send(t, address, true)
	signal(syscall.SIGUSR2, file)
	text, err := os.ReadFile(file)
	must(t, err)
	must(t, json.Unmarshal(text, &counts))
	return counts
}

// startGateways returns the first gateway and its listener.
func (s scenario) startGateways(t *testing.T, binary, locksFile string) (first *os.Process, address string) {
	upstream := fmt.Sprintf("%q", s.startServer(t))
	seed := freeAddress(t)
	for i := range max(1, s.gateways) {
		admin, web, bind := freeAddress(t), freeAddress(t), seed
		if i > 0 {
			bind = freeAddress(t)
		}
		config := fmt.Sprintf(commonConfig, i, admin, web) + strings.ReplaceAll(s.config, "UPSTREAM", upstream)
		if s.gateways > 1 {
			config += fmt.Sprintf("cluster: {enabled: true, bind: %q, join: [%q]}\n", bind, seed)
		}
		cmd := exec.CommandContext(t.Context(), binary, "run", "-c", "config.yaml")
		cmd.Dir = t.TempDir()
		cmd.Stderr = os.Stderr
		cmd.Env = []string{"GOMAXPROCS=64", "LOCKS_FILE=" + locksFile}
		must(t, os.WriteFile(filepath.Join(cmd.Dir, "config.yaml"), []byte(config), 0o600))
		must(t, cmd.Start())
		t.Cleanup(func() { _ = cmd.Wait() }) // The test's context kills it.
		await(t, "a gateway to be ready", func() bool { return isReady(admin) })
		if i == 0 {
			first, address = cmd.Process, web
		}
	}
	return first, address
}

func (s scenario) protocols() *http.Protocols {
	p := new(http.Protocols)
	p.SetHTTP1(!s.isGRPC)
	p.SetUnencryptedHTTP2(s.isGRPC)
	return p
}

func (s scenario) startServer(t *testing.T) (address string) {
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body)
		time.Sleep(serverTime)
		if s.isGRPC {
			w.Header().Set("Content-Type", "application/grpc")
			w.Header()["Content-Length"] = nil
			w.Header().Set(http.TrailerPrefix+"Grpc-Status", "0")
		}
		io.WriteString(w, "\x00\x00\x00\x00\x02ok")
	}))
	server.Config.Protocols = s.protocols()
	server.Start()
	t.Cleanup(server.Close)
	return server.Listener.Addr().String()
}

func (s scenario) send(t *testing.T, address string, checkStatus bool) {
	var all sync.WaitGroup
	for sender := range senders {
		all.Go(func() {
			transport := &http.Transport{Protocols: s.protocols(), DisableKeepAlives: s.reconnect}
			defer transport.CloseIdleConnections()
			client := &http.Client{Timeout: 10 * time.Second, Transport: transport}
			for i := sender; i < requests && !t.Failed(); i += senders {
				status, err := s.sendOne(client, "http://"+address+"/shop.Orders/Get", i%clients)
				if want := cmp.Or(s.status, http.StatusOK); err != nil || (checkStatus && status != want) {
					t.Errorf("request %d: got status %d and error %v, want %d", i, status, err, want)
				}
			}
		})
	}
	all.Wait()
}

func (s scenario) sendOne(client *http.Client, url string, from int) (status int, err error) {
	req, _ := http.NewRequest(http.MethodGet, url, nil)
	if s.isGRPC {
		req, _ = http.NewRequest(http.MethodPost, url, strings.NewReader("\x00\x00\x00\x00\x00"))
		req.Header.Set("Content-Type", "application/grpc")
		req.Header.Set("Te", "trailers")
	}
	req.Header.Set("X-Forwarded-For", fmt.Sprint("198.18.0.", from))
	req.Header.Set("X-Api-Key", apiKey(from))
	resp, err := client.Do(req)
	if err != nil {
		return 0, err
	}
	defer resp.Body.Close()
	_, err = io.Copy(io.Discard, resp.Body)
	return resp.StatusCode, err
}

func isReady(admin string) bool {
	resp, err := http.Get("http://" + admin + "/readyz")
	if err != nil {
		return false
	}
	resp.Body.Close()
	return resp.StatusCode == http.StatusOK
}

func await(t *testing.T, what string, isDone func() bool) {
	t.Helper()
	for end := time.Now().Add(time.Minute); !isDone(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("timed out waiting for %s", what)
		}
	}
}

func freeAddress(t *testing.T) string {
	return fmt.Sprint("127.0.0.1:", need.FreePort(t))
}
