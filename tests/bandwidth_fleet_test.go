package tests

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
	*fleet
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
	if raced {
		t.Skip("the race detector takes the time that is measured here")
	}
	frames := bytes.Repeat(frame(strings.Repeat("x", 125), false), 256)
	ws := tunnelServer(t, func(c net.Conn, _ io.Reader) {
		for err := error(nil); err == nil; {
			_, err = c.Write(frames)
		}
	})
	f := &shapedFleet{up: serveWide(t), ctx: t.Context()}
	f.config = fmt.Sprintf(config, f.up.addr, ws)
	f.fleet = startFleetOf(t, nil, f.config, weirBin, weirBin, weirBin)
	t.Cleanup(func() {
		for _, w := range f.nodes {
			w.kill() // a graceful stop would wait for the uploads in the socket buffers
		}
		f.running.Wait()
	})
	return f
}

// transfer sends a request for a body of n bytes, and passes the response to read. Errors show as a rate that is too low.
func (f *shapedFleet) transfer(w *weir, method, path, tenant string, n int64, read func(io.Reader) error) {
	var body io.Reader
	if method == "POST" {
		body = &zeros{n}
	}
	req, err := http.NewRequestWithContext(f.ctx, method, fmt.Sprintf("%s?n=%d", w.url(path), n), body)
	if err != nil {
		f.t.Error(err)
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
		w := f.nodes[i]
		f.running.Go(func() { f.transfer(w, "GET", path, tenant, 1<<40, m.read) })
	}
	return m
}

// upload starts an endless upload at each of the given gateways.
func (f *shapedFleet) upload(path, tenant string, at ...int) *meter {
	m := &meter{}
	f.up.meters.Store(tenant, m)
	for _, i := range at {
		f.running.Go(func() { f.transfer(f.nodes[i], "POST", path, tenant, 1<<40, new(meter).read) })
	}
	return m
}

// inTurn fetches short files from one gateway after the other.
func (f *shapedFleet) inTurn(path, tenant string, size int64) *meter {
	m := &meter{}
	f.running.Go(func() {
		for i := 0; f.ctx.Err() == nil; i++ {
			f.transfer(f.nodes[i%len(f.nodes)], "GET", path, tenant, size, m.read)
		}
	})
	return m
}

// tunnels reads from a WebSocket at each gateway.
func (f *shapedFleet) tunnels(t *testing.T) *meter {
	t.Helper()
	m := &meter{}
	for _, w := range f.nodes {
		c := openTunnel(t, w.addr("web"), "")
		noError(t, c.c.SetReadDeadline(time.Time{}))
		context.AfterFunc(f.ctx, func() { c.c.Close() })
		f.running.Go(func() { m.read(c.br) })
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
	f.t.Helper()
	from := time.Now().Add(time.Second)
	time.Sleep(time.Second + d)
	for _, r := range rates {
		off := r.meter.between(from, from.Add(d))/r.rate - 1
		f.t.Logf("%s: %s", r.what, percent(off))
		if math.Abs(off) > 0.05 {
			f.t.Errorf("%s: the rate is off by %s", r.what, percent(off))
		}
	}
}

func (f *shapedFleet) downloadView(i int, rule string) pace.View {
	f.t.Helper()
	var body struct{ Shaping []pace.View }
	f.nodes[i].decodeAdmin("GET", "backpressure", &body)
	for _, v := range body.Shaping {
		if v.Rule == rule && v.Direction == "download" {
			return v
		}
	}
	f.t.Fatalf("the rule %s is not in %+v", rule, body)
	return pace.View{}
}

func TestFleetBandwidth(t *testing.T) {
	need.Long(t)
	// It runs alone, because it measures rates.
	f := startShapedFleet(t)
	rates := []wantedRate{
		{"one connection at one gateway and seven at the others", f.download("/each", "spread", 0, 1, 1, 1, 1, 2, 2, 2), mib},
		{"all traffic at one gateway", f.download("/each", "single", 1), mib},
		{"short files from each gateway in turn", f.inTurn("/each", "short", 100*kib), mib},
		{"uploads", f.upload("/each", "sender", 0, 1, 2), mib},
		{"tunnels", f.tunnels(t), mib},
		{"downloads at 64 KiB/s", f.download("/slow", "slow", 0, 1, 2), 64 * kib},
		{"uploads at 300 KiB/s", f.upload("/slow", "slow", 0, 1, 2), 300 * kib},
		{"under a total, a flow at all gateways", f.download("/total", "a", 0, 1, 1, 2, 2), 1.5 * mib},
		{"under a total, a flow at one gateway", f.download("/total", "b", 0), 1.5 * mib},
	}
	f.expect(5*time.Second, rates...)

	v := f.downloadView(2, "total")
	if v.Scope != "cluster" || v.Gateways != 3 || v.Unshared != "" || math.Abs(float64(v.FleetRate)/(3*mib)-1) > 0.2 {
		t.Errorf("got the view %+v", v)
	}

	// A health check must not time out behind the downloads of its own flow.
	began, answer := time.Now(), &meter{}
	f.transfer(f.nodes[1], "GET", "/each", "spread", 100, answer.read)
	took := time.Since(began)
	t.Logf("a small response in a busy flow: %v", took)
	if answer.total != 100 || took > time.Second {
		t.Errorf("%d bytes of a small response took %v", answer.total, took)
	}
}

func TestLongFleetBandwidthAtHighRate(t *testing.T) {
	need.Long(t)
	f := startShapedFleet(t)
	f.expect(5*time.Second, wantedRate{"100 MiB/s", f.download("/fast", "a", 0, 1, 1, 2), 100 * mib})
}

func TestLongFleetBandwidthWithManyFlows(t *testing.T) {
	need.Long(t)
	f := startShapedFleet(t)
	all := &meter{}
	for i := range 300 {
		w := f.nodes[i*i%3]
		f.running.Go(func() {
			for n := 0; f.ctx.Err() == nil; n++ {
				f.transfer(w, "GET", "/total", fmt.Sprint(i, "-", n), 8*kib, all.read)
			}
		})
	}
	f.expect(8*time.Second, wantedRate{"thousands of short flows under a total", all, 3 * mib})
}

func TestLongFleetBandwidthThroughFailures(t *testing.T) {
	need.Long(t)
	f := startShapedFleet(t)
	flow := wantedRate{"a flow", f.download("/each", "a", 0, 1, 2), mib}
	total := wantedRate{"a total", f.download("/total", "a", 0, 1, 2), 3 * mib}
	f.expect(3*time.Second, flow, total)

	t.Log("a gateway is paused")
	f.nodes[2].signal(syscall.SIGSTOP)
	time.Sleep(time.Second)
	f.expect(2*time.Second, flow, total)
	f.nodes[2].signal(syscall.SIGCONT)
	f.expect(3*time.Second, flow, total)

	t.Log("a gateway is killed")
	f.nodes[2].kill()
	time.Sleep(time.Second)
	f.expect(3*time.Second, flow, total)

	t.Log("the rule becomes local at one gateway")
	f.nodes[1].rewrite(t, "upload: 1MiB, scope: cluster", "upload: 1MiB")
	f.nodes[1].signal(syscall.SIGHUP)
	eventually(t, 5*time.Second, "the other gateway says that the rule is not shared", func() bool {
		return strings.Contains(f.downloadView(0, "each").Unshared, "on node-1")
	})
	flow.rate = 2 * mib
	f.expect(3*time.Second, flow, total)
}

// A gateway of the last release shares the rules with three of this version. Once its rules are local, it applies them to its own
// traffic, and the other gateways still share theirs.
func TestLongFleetBandwidthWithEarlierRelease(t *testing.T) {
	need.Long(t)
	released := servers.LastRelease(t)
	f := startShapedFleet(t)
	vars := map[string]string{"node": "earlier", "seeds": f.nodes[0].vars["seeds"], "key": fleetKey}
	earlier := startWeirAs(t, f.config, vars, released)
	f.nodes = append(f.nodes, earlier)
	for i := range f.nodes {
		eventually(t, 15*time.Second, "the earlier release has joined", func() bool { return f.view(i).complete(4) })
	}
	f.expect(5*time.Second,
		wantedRate{"a flow at both releases", f.download("/each", "a", 0, 1, 2, 3), mib},
		wantedRate{"under a total, a flow at this release", f.download("/total", "a", 0, 1, 2), 1.5 * mib},
		wantedRate{"under a total, a flow at the earlier release", f.download("/total", "b", 3), 1.5 * mib})
	for i := range f.nodes {
		if v := f.downloadView(i, "each"); v.Gateways != 4 || v.Unshared != "" {
			t.Errorf("gateway %d has the view %+v", i, v)
		}
	}

	earlier.writeConfig(strings.ReplaceAll(f.config, ", scope: cluster", ""))
	earlier.signal(syscall.SIGHUP)
	eventually(t, 15*time.Second, "this release says that the rule is not shared", func() bool {
		return strings.Contains(f.downloadView(0, "each").Unshared, "on earlier")
	})
	f.expect(3*time.Second,
		wantedRate{"this release", f.download("/each", "b", 0, 1, 2), mib},
		wantedRate{"the earlier release", f.download("/each", "b", 3), mib})
}
