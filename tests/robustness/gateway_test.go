package robustness

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"weir/internal/base/need"
)

// timeout bounds each wait for something that should take seconds at most, such as the verdict that a gateway is dead.
const timeout = 30 * time.Second

// client opens a connection for each request, because net/http may repeat a request on a connection that it has used before.
var client = &http.Client{Timeout: timeout, Transport: &http.Transport{DisableKeepAlives: true}}

// gateway is a name, addresses and a disk. Its process comes and goes.
type gateway struct {
	name, dir          string
	web, admin, gossip string
	binary             string
	env                []string
	join               []string
	database           string // connection string; empty with the file
	control            string // likewise, of the control store
	voters             []string
	overloaded         bool
	penalizes          bool
	isCrowded          bool
	staffPath          string

	imported []*gateway        // whose usage it has taken in
	received map[*gateway]bool // whose usage it may have from a handover
	mended   []func()          // end the excuses that an import of its data directory ends

	damaged bool // An accident may have cost some of its usage.

	cmd    *exec.Cmd // nil while it doesn't run
	exited chan struct{}
}

func (g *gateway) String() string    { return g.name }
func (g *gateway) quotaFile() string { return filepath.Join(g.dataDir(), "quota.db") }
func (g *gateway) logFile() string   { return filepath.Join(g.dir, "log") }

func (g *gateway) writeConfig(t *testing.T, upstream string, p plan) {
	t.Helper()
	payer, rest := "tenant", p.file()
	if g.control != "" {
		payer, rest = "customer", p.sellingFile(g.control)
	}
	if g.staffPath != "" {
		rest = withStaffRoute(rest, g.staffPath)
	}
	if g.isCrowded {
		rest = withCrowd(rest)
	}
	if g.penalizes {
		rest = withPenalties(rest)
	}
	if g.voters != nil {
		rest += "control: {members: [" + strings.Join(g.voters, ", ") + "]}\n"
	}
	rest += fmt.Sprintf("alerts: {after: %v}\n", alertAfter)
	connections := "{}"
	if g.overloaded {
		connections, rest = fmt.Sprintf("{max: %d}", permits), overloadConfig
	}
	text := fmt.Sprintf(`node: {name: %s, data_dir: data}
admin: {address: %q}
telemetry: {access_log: {output: "off"}}
listeners: [{name: web, address: %q, limits: {connections_per_ip: 4000}}]
cluster: {enabled: true, bind: %q, join: ["%s"], key: c2hhcmVkLWJ5LXRoZS1nYXRld2F5cy1vZi1hLXRlc3Q=}
dimensions: [{name: tenant, from: "header:x-tenant"}, {name: plan, from: "header:x-plan"}]
pools: [{name: app, endpoints: [{address: %q}], connections: %s}]
usage: {by: [%s], postgres: %q}
`, g.name, g.admin, g.web, g.gossip, strings.Join(g.join, `", "`), upstream, connections, payer, g.database)
	path := filepath.Join(g.dir, "config.yaml")
	must(t, os.WriteFile(path+".new", []byte(text+prices+rest), 0o600))
	must(t, os.Rename(path+".new", path))
}

// applyPolicies sends the plan's API policies. Unless it has customers, each gateway has a control store of its own.
func (g *gateway) applyPolicies(t *testing.T, p plan) {
	t.Helper()
	var files []map[string]string
	for _, q := range p {
		if q.byAPI {
			files = append(files, map[string]string{"file": q.name + ".yaml", "text": q.yaml()})
		}
	}
	body := map[string]any{"policies": files}
	err := g.api("POST", "/api/v1/changes", body, nil)
	if errors.Is(err, errConflict) { // The last release needs no parameter, and refuses it.
		err = g.api("POST", "/api/v1/changes?local=true", body, nil)
	}
	must(t, err)
}

func (g *gateway) launch(t *testing.T) {
	t.Helper()
	log, err := os.OpenFile(g.logFile(), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	must(t, err)
	defer log.Close()
	cmd := exec.Command(g.binary, "run", "-c", "config.yaml")
	cmd.Dir = g.dir
	cmd.Env = append(cmd.Environ(), g.env...)
	cmd.Stdout, cmd.Stderr = log, log
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	must(t, cmd.Start())
	exited := make(chan struct{})
	g.cmd, g.exited = cmd, exited
	go func() {
		cmd.Wait()
		close(exited)
	}()
}

func (g *gateway) awaitReady(t *testing.T) {
	t.Helper()
	eventually(t, g.name+" is ready", func() bool {
		select {
		case <-g.exited:
			log, _ := os.ReadFile(g.logFile())
			t.Fatalf("%s ended at its start: %v\n%s", g, g.cmd.ProcessState, log)
		default:
		}
		return g.api("GET", "/readyz", nil, nil) == nil
	})
}

func (g *gateway) signal(t *testing.T, s syscall.Signal) {
	t.Helper()
	if err := g.cmd.Process.Signal(s); err != nil {
		t.Fatalf("send %v to %s: %v", s, g, err)
	}
}

// awaitExit returns the exit code.
func (g *gateway) awaitExit(t *testing.T) int {
	t.Helper()
	select {
	case <-g.exited:
	case <-time.After(timeout):
		t.Fatalf("%s still runs after %v", g, timeout)
	}
	code := g.cmd.ProcessState.ExitCode()
	g.cmd = nil
	return code
}

// sees reports whether g takes all of the gateways for alive.
func (g *gateway) sees(gateways []*gateway) bool {
	var view struct {
		Members []struct{ Name, State string }
	}
	if g.api("GET", "/api/v1/cluster", nil, &view) != nil {
		return false
	}
	alive := map[string]bool{}
	for _, m := range view.Members {
		alive[m.Name] = alive[m.Name] || m.State == "alive"
	}
	for _, other := range gateways {
		if !alive[other.name] {
			return false
		}
	}
	return true
}

func (g *gateway) hasControlStore() bool {
	var view struct{ Health, Leader string }
	return g.api("GET", "/api/v1/control", nil, &view) == nil && view.Health == "ok" && view.Leader != ""
}

var errNotFound = errors.New("404 Not Found")
var errConflict = errors.New("409 Conflict")

// api calls the admin API with JSON. in and out may be nil.
func (g *gateway) api(method, path string, in, out any) error {
	var body []byte
	if in != nil {
		body, _ = json.Marshal(in) // maps and strings can't fail
	}
	req, err := http.NewRequest(method, "http://"+g.admin+path, bytes.NewReader(body))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/json")
	resp, err := client.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if body, err = io.ReadAll(resp.Body); err != nil {
		return err
	}
	if resp.StatusCode == http.StatusNotFound {
		return fmt.Errorf("%s %s at %s: %w: %s", method, path, g, errNotFound, body)
	}
	if resp.StatusCode == http.StatusConflict {
		return fmt.Errorf("%s %s at %s: %w: %s", method, path, g, errConflict, body)
	}
	if resp.StatusCode/100 != 2 {
		return fmt.Errorf("%s %s at %s: %s: %s", method, path, g, resp.Status, body)
	}
	if out == nil {
		return nil
	}
	return json.Unmarshal(body, out)
}

var (
	firstPort = rand.IntN(2000)
	portsUsed atomic.Int64
)

// freeAddr returns a loopback address that is free for TCP and UDP. Its port is below those of outgoing connections and of the
// other black-box tests, so that it stays free while its gateway restarts.
func freeAddr(t *testing.T) string {
	t.Helper()
	defer need.BlockForks()()
	for range 2000 {
		addr := "127.0.0.1:" + strconv.Itoa(10000+(firstPort+int(portsUsed.Add(1)))%2000)
		tcp, err := net.Listen("tcp", addr)
		if err != nil {
			continue
		}
		tcp.Close()
		if udp, err := net.ListenPacket("udp", addr); err == nil {
			udp.Close()
			return addr
		}
	}
	t.Fatal("no free port")
	return ""
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func eventually(t *testing.T, what string, ok func() bool) {
	t.Helper()
	for end := time.Now().Add(timeout); !ok(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("not within %v: %s", timeout, what)
		}
	}
}
