package overload

import (
	"context"
	"fmt"
	"net/http"
	"net/netip"
	"os"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"weir/internal/base/need"
	"weir/tests/harness"
	"weir/tests/servers"
)

// realServer is an application that finishes its requests even if their clients have left.
type realServer struct {
	addr    string
	present func() int // number of requests that run or wait in the server
}

// startSyncWorkers starts gunicorn with 8 sync workers.
func startSyncWorkers(t *testing.T) realServer {
	addr := servers.StartGunicorn(t, 8, false).Addr
	// Each request has its own connection, which is established (01) or closed by the gateway (08).
	connection := regexp.MustCompile(fmt.Sprintf(`: 0100007F:%04X \S+ 0[18] `, netip.MustParseAddrPort(addr).Port()))
	return realServer{addr, func() int {
		sockets, err := os.ReadFile("/proc/net/tcp")
		if err != nil {
			t.Error(err)
		}
		return len(connection.FindAllIndex(sockets, -1))
	}}
}

// startHotRow starts an application with 40 connections to PostgreSQL. Each request locks the same row for 8 ms.
func startHotRow(t *testing.T) realServer {
	db := servers.StartPostgres(t)
	db.SQL("CREATE TABLE stock AS SELECT 0 AS sold")
	idle := make(chan *pgconn.PgConn, 40)
	for range cap(idle) {
		conn, err := pgconn.Connect(t.Context(), db.DSN)
		harness.NoError(t, err)
		idle <- conn
		t.Cleanup(func() { _ = (<-idle).Close(context.Background()) })
	}
	var present atomic.Int64
	app := harness.Serve(t, func(w http.ResponseWriter, _ *http.Request) {
		present.Add(1)
		defer present.Add(-1)
		select {
		case conn := <-idle:
			// The statements of one query run in one transaction.
			err := conn.Exec(context.Background(), "UPDATE stock SET sold = sold + 1; SELECT pg_sleep(0.008)").Close()
			idle <- conn
			if err != nil {
				http.Error(w, err.Error(), http.StatusInternalServerError)
			}
		case <-t.Context().Done():
		}
	})
	return realServer{app.Addr, func() int { return int(present.Load()) }}
}

// realFlood is an overload of a real server. It has either a rate or a number of clients.
type realFlood struct {
	name    string
	start   func(*testing.T) realServer
	calm    time.Duration // time before the flood, with a sixth of its rate
	rate    float64       // requests a second, about three times the server's capacity
	clients int           // number of clients that each wait for their answer
	timeout time.Duration // timeout of the clients
}

const realFloodLength = 20 * time.Second

// TestLongRealServers overloads real servers behind this build and the last release, at the same time.
// It fails if this build is clearly worse.
func TestLongRealServers(t *testing.T) {
	need.Long(t)
	released := servers.LastRelease(t)
	for _, x := range []realFlood{
		{name: "gunicorn-cold-flood", start: startSyncWorkers, rate: 240, timeout: clientPatience},
		{name: "gunicorn-calm-then-flood", start: startSyncWorkers, calm: onset, rate: 240, timeout: clientPatience},
		{name: "gunicorn-crowd", start: startSyncWorkers, clients: 64, timeout: 10 * time.Second},
		{name: "postgres-flood", start: startHotRow, calm: onset, rate: 300, timeout: time.Second},
		{name: "postgres-crowd", start: startHotRow, clients: 64, timeout: 10 * time.Second},
	} {
		t.Run(x.name, func(t *testing.T) {
			steadily(t, func(r *trial) { x.compare(r, released) })
		})
	}
}

// realRun is a gateway with its own server and clients.
type realRun struct {
	crowd
	name    string
	gateway *harness.Weir
	present [realFloodLength / time.Second]int // requests at the server in each second of the flood
}

func (x realFlood) prepare(t *testing.T, name, binary string) *realRun {
	app := x.start(t)
	w := harness.StartAs(t, harness.OnePool+recommendedBackpressure("local"), map[string]string{"up": app.addr}, binary)
	run := &realRun{crowd: crowd{addr: w.Addr("web"), patience: x.timeout}, name: name, gateway: w}
	run.asks = []ask{{fields: sleepFor(0.1), rate: stepAt(x.calm, x.rate/6, x.rate), clients: x.clients}}
	for i := range run.present {
		at := x.calm + time.Duration(i)*time.Second + time.Second/2
		run.events = append(run.events, event{at, func() { run.present[i] = app.present() }})
	}
	return run
}

// settled returns the mean number of requests at the server in the second half of the flood.
func (c *realRun) settled() (mean float64) {
	half := c.present[len(c.present)/2:]
	for _, n := range half {
		mean += float64(n) / float64(len(half))
	}
	return mean
}

func (x realFlood) compare(r *trial, released string) {
	from, to := x.calm, x.calm+realFloodLength
	this := x.prepare(r.t, "this build", harness.Bin)
	last := x.prepare(r.t, "last release", released)
	var wg sync.WaitGroup
	wg.Go(func() { this.run(to) })
	wg.Go(func() { last.run(to) })
	wg.Wait()

	const row = "\n%-12s %8s %8s %8s %8s %10s  %s"
	var table strings.Builder
	fmt.Fprintf(&table, row, "", "served/s", "share", "p50", "p95", "at server", "not served")
	for _, c := range []*realRun{this, last} {
		c.gateway.Stop()
		r.checkLag(&c.crowd)
		r.t.Logf("%s: requests at the server, by second: %v", c.name, c.present)
		o := c.sent(from, to)
		fmt.Fprintf(&table, row, c.name, fmt.Sprintf("%.1f", c.goodput(from, to)), share(o.served()),
			whole(o.p50), whole(o.p95), fmt.Sprintf("%.1f", c.settled()), o.seen())
	}
	r.t.Log(table.String())

	r.expect(last.goodput(from, to) > 0, "the last release served nothing, so there is nothing to compare")
	r.expect(this.goodput(from, to) >= 0.9*last.goodput(from, to), "this build serves over 10%% fewer requests")
	// A fixed crowd can be queued or partly refused, and the latency of one binary varies with that from run to run.
	if x.clients > 0 {
		r.expect(this.sent(from, to).p95 <= 2*last.sent(from, to).p95, "this build has over twice the p95")
		return
	}
	r.expect(this.sent(from, to).p95 <= last.sent(from, to).p95*3/2+100*time.Millisecond, "this build has a much higher p95")
	r.expect(this.settled() <= 1.5*last.settled()+4, "this build keeps many more requests at the server")
}
