package operations

import (
	"fmt"
	"net/http"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"weir/tests/harness"
	"weir/tests/servers"
)

// startDrainFleet runs a fleet with these pools. Requests go to api, or to chat if their path is /chat.
func startDrainFleet(t *testing.T, sections string, binaries ...string) []*harness.Weir {
	t.Helper()
	const routes = "routes: [{name: chat, match: {path: /chat}, pool: chat}, {name: api, pool: api}]\n"
	config := strings.Replace(harness.PartnerListener, `data_dir: ""`, "data_dir: data", 1) + harness.PartnerCluster + routes + sections
	nodes := harness.StartFleetOf(t, nil, config, binaries...).Nodes
	for _, w := range nodes {
		harness.Eventually(t, harness.ControlPatience, "the control store is up", func() bool {
			_, view := w.Admin("GET", "/api/v1/control?local=true", "")
			return strings.Contains(view, `"health": "ok"`)
		})
	}
	return nodes
}

const sharedStore = "control: " + harness.RaftMembers + "\n"

func poolsOf(api, chat string) string {
	return fmt.Sprintf("pools: [{name: api, endpoints: [{address: %q}]}, {name: chat, endpoints: [{address: %q}]}]\n", api, chat)
}

// awaitPools waits until weir pools prints a text, with single spaces between its columns.
func awaitPools(t *testing.T, w *harness.Weir, parts ...string) {
	t.Helper()
	harness.Eventually(t, 20*time.Second, fmt.Sprintf("weir pools prints %q", parts), func() bool {
		out, _ := exec.Command(harness.Bin, "pools", "--admin", w.Addr("admin")).CombinedOutput()
		text := strings.Join(strings.Fields(string(out)), " ")
		for _, part := range parts {
			if !strings.Contains(text, part) {
				return false
			}
		}
		return true
	})
}

// startWaiting runs weir pools drain --wait until it prints progress. The result waits for its exit code and its output.
func startWaiting(t *testing.T, w *harness.Weir, flags, progress string) (result func() (int, string)) {
	t.Helper()
	var out harness.LockedBuffer
	words := strings.Fields("pools drain api --wait --timeout 40s --admin " + w.Addr("admin") + " " + flags)
	cmd := exec.CommandContext(t.Context(), harness.Bin, words...)
	cmd.Stdout, cmd.Stderr = &out, &out
	harness.NoError(t, cmd.Start())
	harness.Eventually(t, 30*time.Second, "the drain prints "+progress, func() bool { return strings.Contains(out.String(), progress) })
	return func() (int, string) {
		cmd.Wait()
		return cmd.ProcessState.ExitCode(), out.String()
	}
}

func TestDeployScriptDrainsAServerOfTheFleet(t *testing.T) {
	t.Parallel()
	arrived, finish := make(chan struct{}), make(chan struct{})
	release := sync.OnceFunc(func() { close(finish) })
	defer release()
	endless := harness.Endless(nil)
	server := harness.Serve(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/slow" {
			endless(w, r)
			return
		}
		close(arrived)
		<-finish
	}).Addr
	nodes := startDrainFleet(t, sharedStore+poolsOf(server, server), harness.Bin, harness.Bin, harness.Bin)
	tunnel := func(w *harness.Weir, path string) []harness.OpenStream {
		c := harness.Dial(t, w.Addr("web"))
		if r := c.Ask("GET " + path + " HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: echo\r\n\r\n"); r.Status != 101 {
			t.Fatalf("the upgrade at %s got %d, want 101", path, r.Status)
		}
		c.C.SetDeadline(time.Time{})
		return []harness.OpenStream{harness.WatchStream(nil, c.Br)}
	}
	ofAPI := append(tunnel(nodes[1], "/"), tunnel(nodes[2], "/")...)
	ofChat := tunnel(nodes[2], "/chat")
	slow := harness.Dial(t, nodes[1].Addr("web")).SendGet("/slow")
	<-arrived
	for _, w := range nodes {
		awaitPools(t, w, " 1 2 - chat ", " 0 1 - Totals of all 3 gateways.")
	}

	nodes[0].Ctl(t, "pools drain api --wait --timeout 1s", 3, "1 request and 3 streams left on node-1, node-2", "in service in pool chat")
	nodes[0].ExpectCall(200, "POST pools/api/endpoints/"+server+"/drain?close_streams=true&dry_run=true", "")
	nodes[0].ExpectCall(404, "GET pools/api/endpoints/127.0.0.1:1/drain", "")
	harness.ExpectEnds(t, nil, append(ofAPI, ofChat...))

	nodes[0].Ctl(t, "pools drain api --close-streams", 0, "closing 2 streams")
	harness.ExpectEnds(t, ofAPI, ofChat)

	nodes[2].Ctl(t, "pools drain chat", 0)
	result := startWaiting(t, nodes[0], "--close-streams --json", "1 request and 0 streams left on node-1")
	harness.ExpectEnds(t, ofChat, nil)
	release()
	if code, out := result(); code != 0 || !strings.Contains(out, `"idle": true`) {
		t.Errorf("the wait ended with exit code %d, want 0 and an idle server:\n%s", code, out)
	}
	if r := slow.Read(5*time.Second, false); r.Status != 200 {
		t.Errorf("the request in flight got %d, want 200", r.Status)
	}
	nodes[1].Ctl(t, "pools drain api --wait", 0, "is idle: nothing is left on 3 gateways")

	nodes[2].Signal(syscall.SIGSTOP)
	defer nodes[2].Signal(syscall.SIGCONT)
	awaitPools(t, nodes[0], "incomplete: node-2 ", "Totals of 2 of 3 gateways.")
	nodes[0].ExpectCall(200, "GET pools/api/endpoints/"+server+"/drain", "", `"idle": false`)
}

func TestPoolsShowsACanaryThatFailsAtAnotherGateway(t *testing.T) {
	t.Parallel()
	canary := harness.Serve(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/broken" {
			w.WriteHeader(http.StatusInternalServerError)
		}
	}).Addr
	nodes := startDrainFleet(t, poolsOf(canary, "127.0.0.1:1"), harness.Bin, harness.Bin, harness.Bin)
	defer harness.StartLoad(nodes[0].URL("/"), 1, 10).Stop()
	defer harness.StartLoad(nodes[1].URL("/broken"), 1, 10).Stop()
	for _, w := range nodes {
		awaitPools(t, w, "gateways disagree: 100% errors at node-1; 0% at node-0")
	}

	// Without a shared store, each gateway is drained by itself.
	result := startWaiting(t, nodes[0], "--local", "the drain has not reached node-1, node-2")
	awaitPools(t, nodes[2], "gateways disagree: draining at node-0; healthy at node-1, node-2")
	nodes[1].Ctl(t, "pools drain api --local", 0)
	nodes[2].Ctl(t, "pools drain api --local", 0)
	if code, out := result(); code != 0 {
		t.Errorf("the wait ended with exit code %d, want 0:\n%s", code, out)
	}
}

func TestDrainDoesNotVouchForAnOlderGateway(t *testing.T) {
	t.Parallel()
	nodes := startDrainFleet(t, sharedStore+poolsOf("127.0.0.1:1", "127.0.0.1:2"), harness.Bin, harness.Bin, servers.LastRelease(t))
	if status, _ := nodes[2].Admin("GET", "/api/v1/pools/api/endpoints/127.0.0.1:1/drain", ""); status == 200 {
		t.Skip("the last release reports its drains")
	}
	const why = "node-2 runs an older version"
	awaitPools(t, nodes[0], why, "Totals of 2 of 3 gateways.")
	nodes[0].Ctl(t, "pools drain api --wait --timeout 2s", 4, "cannot confirm", why)
	nodes[0].Ctl(t, "pools drain api --close-streams", 4, why)
	nodes[2].Ctl(t, "pools", 0, "only this gateway's", "127.0.0.1:1")
	nodes[2].Ctl(t, "pools drain api --wait", 1, "too old for --wait")
	nodes[2].Ctl(t, "pools drain api --close-streams", 1)

	result := startWaiting(t, nodes[0], "", why)
	nodes[2].Stop()
	if code, out := result(); code != 0 {
		t.Errorf("after the older gateway has shut down, the wait ended with exit code %d, want 0:\n%s", code, out)
	}
}
