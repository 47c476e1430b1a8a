package overload

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"math"
	"net"
	"net/http"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"weir/gateway/pace"
	"weir/internal/base/need"
	"weir/tests/fixtures"
	"weir/tests/harness"
	"weir/tests/servers"
)

const sharedShapingConfig = `
node: {name: "@node", data_dir: ""}
admin: {address: "@admin"}
telemetry: {access_log: {output: "off"}}
listeners: [{name: web, address: "@web", limits: {body: 0}}]
cluster: {enabled: true, name: test, bind: "@cluster", join: [@seeds], key: "@key"}
dimensions: [{name: tenant, from: "header:x-tenant", default: nobody}]
pools:
  - {name: up, endpoints: [{address: "%s"}]}
  - {name: ws, endpoints: [{address: "%s"}]}
routes:
  - {name: slow, match: {path: /slow}, pool: up}
  - {name: fast, match: {path: /fast}, pool: up}
  - {name: each, match: {path: /each}, pool: up}
  - {name: total, match: {path: /total}, pool: up}
  - {name: ws, match: {path: /ws}, pool: ws}
shaping:
  - {name: slow, routes: [slow], download: 64KiB, upload: 300KiB, scope: cluster}
  - {name: fast, routes: [fast], download: 100MiB, scope: cluster}
  - {name: each, routes: [each, ws], by: tenant, download: 1MiB, upload: 1MiB, scope: cluster}
  - {name: total, routes: [total], by: tenant, download: 3MiB, total_download: 3MiB, guarantee: 1MiB, scope: cluster}
`

// shapedFleet is three gateways that share their shaping rules, and the transfers that run through them.
type shapedFleet struct {
	*harness.Fleet
	up      *wide
	config  string
	ctx     context.Context // ends the transfers
	running sync.WaitGroup
}

func startShapedFleet(t *testing.T) *shapedFleet {
	t.Helper()
	return startShapedFleetWith(t, sharedShapingConfig)
}

func startShapedFleetWith(t *testing.T, config string) *shapedFleet {
	t.Helper()
	if harness.Raced {
		t.Skip("the race detector takes the time that is measured here")
	}
	frames := bytes.Repeat(harness.Frame(strings.Repeat("x", 125), false), 256)
	ws := harness.TunnelServer(t, func(c net.Conn, _ io.Reader) {
		for err := error(nil); err == nil; {
			_, err = c.Write(frames)
		}
	})
	f := &shapedFleet{up: serveWide(t), ctx: t.Context()}
	f.config = fmt.Sprintf(config, f.up.Addr, ws)
	f.Fleet = harness.StartFleetOf(t, nil, f.config, harness.Bin, harness.Bin, harness.Bin)
	t.Cleanup(func() {
		for _, w := range f.Nodes {
			w.Kill() // a graceful stop would wait for the uploads in the socket buffers
		}
		f.running.Wait()
	})
	return f
}

// transfer sends a request for a body of n bytes, and passes the response to read. Errors show as a rate that is too low.
func (f *shapedFleet) transfer(w *harness.Weir, method, path, tenant string, n int64, read func(io.Reader) error) {
	var body io.Reader
	if method == "POST" {
		body = &fixtures.Zeros{Left: n}
	}
	req, err := http.NewRequestWithContext(f.ctx, method, fmt.Sprintf("%s?n=%d", w.URL(path), n), body)
	if err != nil {
		f.T.Error(err)
		return
	}
	req.Header.Set("X-Tenant", tenant)
	req.Header.Set("X-Flow", tenant)
	if resp, err := wideClient.Do(req); err == nil {
		defer resp.Body.Close()
		read(resp.Body)
	}
}

// download starts an endless download at each of the given gateways.
func (f *shapedFleet) download(path, tenant string, at ...int) *meter {
	m := &meter{}
	for _, i := range at {
		w := f.Nodes[i]
		f.running.Go(func() { f.transfer(w, "GET", path, tenant, 1<<40, m.read) })
	}
	return m
}

// upload starts an endless upload at each of the given gateways.
func (f *shapedFleet) upload(path, tenant string, at ...int) *meter {
	m := &meter{}
	f.up.meters.Store(tenant, m)
	for _, i := range at {
		f.running.Go(func() { f.transfer(f.Nodes[i], "POST", path, tenant, 1<<40, new(meter).read) })
	}
	return m
}

// inTurn fetches short files from one gateway after the other.
func (f *shapedFleet) inTurn(path, tenant string, size int64) *meter {
	m := &meter{}
	f.running.Go(func() {
		for i := 0; f.ctx.Err() == nil; i++ {
			f.transfer(f.Nodes[i%len(f.Nodes)], "GET", path, tenant, size, m.read)
		}
	})
	return m
}

// tunnels reads from a WebSocket at each gateway.
func (f *shapedFleet) tunnels(t *testing.T) *meter {
	t.Helper()
	m := &meter{}
	for _, w := range f.Nodes {
		c := harness.OpenTunnel(t, w.Addr("web"), "")
		harness.NoError(t, c.C.SetReadDeadline(time.Time{}))
		context.AfterFunc(f.ctx, func() { c.C.Close() })
		f.running.Go(func() { m.read(c.Br) })
	}
	return m
}

// wantedRate is the rate that a meter should show, in bytes per second.
type wantedRate struct {
	what  string
	meter *meter
	rate  float64
}

// expect gives the fleet a second to settle, and then checks that the rates during d are within 5 %.
func (f *shapedFleet) expect(d time.Duration, rates ...wantedRate) {
	f.T.Helper()
	from := time.Now().Add(time.Second)
	time.Sleep(time.Second + d)
	for _, r := range rates {
		off := r.meter.between(from, from.Add(d))/r.rate - 1
		f.T.Logf("%s: %s", r.what, harness.Percent(off))
		if math.Abs(off) > 0.05 {
			f.T.Errorf("%s: the rate is off by %s", r.what, harness.Percent(off))
		}
	}
}

func (f *shapedFleet) downloadView(i int, rule string) pace.View {
	f.T.Helper()
	var body struct{ Shaping []pace.View }
	f.Nodes[i].DecodeAdmin("GET", "backpressure", &body)
	for _, v := range body.Shaping {
		if v.Rule == rule && v.Direction == "download" {
			return v
		}
	}
	f.T.Fatalf("the rule %s is not in %+v", rule, body)
	return pace.View{}
}

func TestFleetBandwidth(t *testing.T) {
	need.Long(t)
	// It runs alone, because it measures rates.
	f := startShapedFleet(t)
	rates := []wantedRate{
		{"one connection at one gateway and seven at the others", f.download("/each", "spread", 0, 1, 1, 1, 1, 2, 2, 2), fixtures.Mib},
		{"all traffic at one gateway", f.download("/each", "single", 1), fixtures.Mib},
		{"short files from each gateway in turn", f.inTurn("/each", "short", 100*fixtures.KiB), fixtures.Mib},
		{"uploads", f.upload("/each", "sender", 0, 1, 2), fixtures.Mib},
		{"tunnels", f.tunnels(t), fixtures.Mib},
		{"downloads at 64 KiB/s", f.download("/slow", "slow", 0, 1, 2), 64 * fixtures.KiB},
		{"uploads at 300 KiB/s", f.upload("/slow", "slow", 0, 1, 2), 300 * fixtures.KiB},
		{"under a total, a flow at all gateways", f.download("/total", "a", 0, 1, 1, 2, 2), 1.5 * fixtures.Mib},
		{"under a total, a flow at one gateway", f.download("/total", "b", 0), 1.5 * fixtures.Mib},
	}
	f.expect(5*time.Second, rates...)

	v := f.downloadView(2, "total")
	if v.Scope != "cluster" || v.Gateways != 3 || v.Unshared != "" || math.Abs(float64(v.FleetRate)/(3*fixtures.Mib)-1) > 0.2 {
		t.Errorf("got the view %+v", v)
	}

	// A health check must not time out behind the downloads of its own flow.
	began, answer := time.Now(), &meter{}
	f.transfer(f.Nodes[1], "GET", "/each", "spread", 100, answer.read)
	took := time.Since(began)
	t.Logf("a small response in a busy flow: %v", took)
	if answer.total != 100 || took > time.Second {
		t.Errorf("%d bytes of a small response took %v", answer.total, took)
	}
}

func TestLongFleetBandwidthAtHighRate(t *testing.T) {
	need.Long(t)
	f := startShapedFleet(t)
	f.expect(5*time.Second, wantedRate{"100 MiB/s", f.download("/fast", "a", 0, 1, 1, 2), 100 * fixtures.Mib})
}

func TestLongFleetBandwidthWithManyFlows(t *testing.T) {
	need.Long(t)
	f := startShapedFleet(t)
	all := &meter{}
	for i := range 300 {
		w := f.Nodes[i*i%3]
		f.running.Go(func() {
			for n := 0; f.ctx.Err() == nil; n++ {
				f.transfer(w, "GET", "/total", fmt.Sprint(i, "-", n), 8*fixtures.KiB, all.read)
			}
		})
	}
	f.expect(8*time.Second, wantedRate{"thousands of short flows under a total", all, 3 * fixtures.Mib})
}

func TestLongFleetBandwidthThroughFailures(t *testing.T) {
	need.Long(t)
	f := startShapedFleet(t)
	flow := wantedRate{"a flow", f.download("/each", "a", 0, 1, 2), fixtures.Mib}
	total := wantedRate{"a total", f.download("/total", "a", 0, 1, 2), 3 * fixtures.Mib}
	f.expect(3*time.Second, flow, total)

	t.Log("a gateway is paused")
	f.Nodes[2].Signal(syscall.SIGSTOP)
	time.Sleep(time.Second)
	f.expect(2*time.Second, flow, total)
	f.Nodes[2].Signal(syscall.SIGCONT)
	f.expect(3*time.Second, flow, total)

	t.Log("a gateway is killed")
	f.Nodes[2].Kill()
	time.Sleep(time.Second)
	f.expect(3*time.Second, flow, total)

	t.Log("the rule becomes local at one gateway")
	f.Nodes[1].Rewrite(t, "upload: 1MiB, scope: cluster", "upload: 1MiB, scope: local")
	f.Nodes[1].Signal(syscall.SIGHUP)
	harness.Eventually(t, 5*time.Second, "the other gateway says that the rule is not shared", func() bool {
		return strings.Contains(f.downloadView(0, "each").Unshared, "on node-1")
	})
	flow.rate = 2 * fixtures.Mib
	f.expect(3*time.Second, flow, total)
}

// A gateway of the last release shares the rules with three of this version. Once its rules are local, it applies them to its own
// traffic, and the other gateways still share theirs.
func TestLongFleetBandwidthWithEarlierRelease(t *testing.T) {
	need.Long(t)
	released := servers.LastRelease(t)
	f := startShapedFleet(t)
	vars := map[string]string{"node": "earlier", "seeds": f.Nodes[0].Vars["seeds"], "key": harness.FleetKey}
	earlier := harness.StartAs(t, f.config, vars, released)
	f.Nodes = append(f.Nodes, earlier)
	for i := range f.Nodes {
		harness.Eventually(t, 15*time.Second, "the earlier release has joined", func() bool { return f.View(i).Complete(4) })
	}
	f.expect(5*time.Second,
		wantedRate{"a flow at both releases", f.download("/each", "a", 0, 1, 2, 3), fixtures.Mib},
		wantedRate{"under a total, a flow at this release", f.download("/total", "a", 0, 1, 2), 1.5 * fixtures.Mib},
		wantedRate{"under a total, a flow at the earlier release", f.download("/total", "b", 3), 1.5 * fixtures.Mib})
	for i := range f.Nodes {
		if v := f.downloadView(i, "each"); v.Gateways != 4 || v.Unshared != "" {
			t.Errorf("gateway %d has the view %+v", i, v)
		}
	}

	earlier.WriteConfig(strings.ReplaceAll(f.config, ", scope: cluster", ""))
	earlier.Signal(syscall.SIGHUP)
	harness.Eventually(t, 15*time.Second, "this release says that the rule is not shared", func() bool {
		return strings.Contains(f.downloadView(0, "each").Unshared, "on earlier")
	})
	f.expect(3*time.Second,
		wantedRate{"this release", f.download("/each", "b", 0, 1, 2), fixtures.Mib},
		wantedRate{"the earlier release", f.download("/each", "b", 3), fixtures.Mib})
}
