package billing

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"weir/internal/base/need"
	"weir/tests/harness"
	"weir/tests/servers"
)

const (
	soakTenants = 1000
	soakClients = 20
	soakVictim  = 2 // the gateway that gets kill -9
)

const soakConfig = `
node: {name: "@node", data_dir: data}
admin: {address: "@admin"}
telemetry: {access_log: {output: "off"}, log: {level: warn}}
listeners: [{name: web, address: "@web"}]
cluster: {enabled: true, name: test, bind: "@cluster", join: [@seeds], key: "@key"}
dimensions: [{name: tenant, from: "header:x-tenant"}]
pools: [{name: api, endpoints: [{address: %q}]}]
routes: [{name: scarce, match: {path: /scarce}, pool: api}, {name: rest, pool: api}]
policies:
  - {name: plan, dimensions: [tenant], limit: 1000000, window: 1h, cost: "3", settle: "response.headers['x-cost']"}
  - {name: scarce, dimensions: [], routes: [scarce], limit: 5, window: 1s}
usage: {by: [tenant], units: plan, postgres: %q}
events: {kafka: {brokers: [%q]}}
`

// soakCounts is what one tenant used.
type soakCounts struct {
	Requests, Refused, Units int
	BytesOut                 int `json:"bytes_out"`
}

func (c soakCounts) plus(o soakCounts) soakCounts {
	return soakCounts{c.Requests + o.Requests, c.Refused + o.Refused, c.Units + o.Units, c.BytesOut + o.BytesOut}
}

func (c soakCounts) atMost(o soakCounts) bool {
	return c.Requests <= o.Requests && c.Refused <= o.Refused && c.Units <= o.Units && c.BytesOut <= o.BytesOut
}

// soakLedger is one party's counts, by tenant.
type soakLedger map[string]soakCounts

func (l soakLedger) add(tenant string, c soakCounts) { l[tenant] = l[tenant].plus(c) }

// soakCall is one request, as its client saw it.
type soakCall struct {
	tenant             string
	node, cost, status int // status is 0 without an answer
	sent, done         time.Time
}

// TestLongUsageSoak compares the clients' counts with the API, the database and the topic. `make soak-usage` runs it at full size.
func TestLongUsageSoak(t *testing.T) {
	need.Long(t)
	t.Parallel()
	db, broker := servers.StartPostgres(t), servers.NewKafka(t)
	up := harness.Serve(t, func(w http.ResponseWriter, r *http.Request) {
		cost, _ := strconv.Atoi(r.Header.Get("x-cost"))
		w.Header().Set("x-cost", strconv.Itoa(cost))
		w.Write(make([]byte, 10*cost))
	})
	dsn := "postgres://" + db.Addr + "/postgres?user=weir&sslmode=disable" // an @ would be a placeholder
	f := harness.StartFleetOf(t, nil, fmt.Sprintf(soakConfig, up.Addr, dsn, broker.Addr), harness.Bin, harness.Bin, harness.Bin)

	long, pause, begin := harness.Lasting(9*time.Second, 5*time.Minute), harness.Lasting(2500*time.Microsecond, 500*time.Microsecond), time.Now()
	finish := startSoakLoad(t, slices.Clone(f.Nodes), int(long/pause), pause)
	var killed, dead time.Time
	down, back := func() { db.Kill(); broker.Kill() }, func() { db.Start(); broker.Start() }
	for _, step := range []struct {
		percent time.Duration
		do      func()
	}{
		{10, down}, {25, back}, {40, down},
		{75, func() { killed = time.Now(); f.Nodes[soakVictim].Kill(); dead = time.Now() }}, // only its journal has the usage since the outage began
		{78, func() { f.Nodes[soakVictim] = f.Nodes[soakVictim].Again() }},
		{85, back},
	} {
		time.Sleep(time.Until(begin.Add(long * step.percent / 100)))
		step.do()
	}
	calls := finish()
	elapsed := time.Since(begin)

	// The books must have at least the certain requests, and at most the possible ones.
	lastSecond := killed.Add(-harness.Lasting(2*time.Second, time.Second)) // other tests may starve the gateway
	answered, certain, possible := soakLedger{}, soakLedger{}, soakLedger{}
	var waits []time.Duration
	for _, c := range calls {
		doubtful := c.node == soakVictim && c.done.After(lastSecond) && c.sent.Before(dead)
		used := soakCounts{Requests: 1, Units: c.cost, BytesOut: 10 * c.cost}
		switch {
		case c.status == 0 && c.node == soakVictim && c.done.After(killed) && c.sent.Before(dead.Add(time.Second)):
			possible.add(c.tenant, used.plus(soakCounts{Refused: 1}))
			continue
		case c.status == http.StatusTooManyRequests:
			used = soakCounts{Refused: 1}
		case c.status != http.StatusOK:
			t.Fatalf("a request failed: %+v", c)
		}
		waits = append(waits, c.done.Sub(c.sent))
		answered.add(c.tenant, used)
		possible.add(c.tenant, used)
		if !doubtful {
			certain.add(c.tenant, used)
		}
	}

	f.Until(time.Minute, "the database and the topic catch up", func() bool {
		time.Sleep(100 * time.Millisecond)
		return !slices.ContainsFunc(f.Nodes, func(w *harness.Weir) bool {
			return w.Metric("weir_sink_pending", "books")+w.Metric("weir_sink_pending", "kafka") > 0
		})
	})
	f.Until(time.Minute, "the gateways reach each other", f.Together)
	api := soakAPI(f.Nodes[0], begin)
	if !maps.Equal(api, soakAPI(f.Nodes[soakVictim], begin)) {
		t.Error("two gateways report different usage")
	}
	f.Stop() // closes the last minute
	topic, events := soakTopic(t, broker)

	slices.Sort(waits)
	harness.Record(t, "Load", "duration | responses per second | p99 | slowest | no response | usage events", elapsed.Round(time.Second),
		int(float64(len(waits))/elapsed.Seconds()+0.5), waits[len(waits)*99/100].Round(time.Microsecond), waits[len(waits)-1].Round(time.Millisecond),
		len(calls)-len(waits), events)
	judge := func(name string, l soakLedger) {
		var sum soakCounts
		exact, wrong := 0, 0
		for tenant, most := range possible {
			got := l[tenant]
			if sum = sum.plus(got); got == answered[tenant] {
				exact++
			} else if !certain[tenant].atMost(got) || !got.atMost(most) {
				if wrong++; wrong <= 3 {
					harness.WrongCount(t, "%s, %s: %+v, want from %+v to %+v", name, tenant, got, certain[tenant], most)
				}
			}
		}
		if len(l) > len(possible) {
			t.Errorf("%s has %d tenants, want %d", name, len(l), len(possible))
		}
		harness.Record(t, "Counts", "counted by | requests | refused | units | bytes out | tenants matching the clients' count | tenants out of bounds",
			name, sum.Requests, sum.Refused, sum.Units, sum.BytesOut, exact, wrong)
	}
	sql := soakSQL(t, db)
	judge("clients", answered)
	judge("clients, without the killed gateway's last second", certain)
	judge("API", api)
	judge("SQL", sql)
	judge("Kafka", topic)
	if !maps.Equal(sql, api) || !maps.Equal(sql, topic) {
		t.Error("the API, the database and the topic differ")
	}
}

// startSoakLoad sends total requests, one each pause. Odd tenants avoid the victim, so their counts must be exact.
func startSoakLoad(t *testing.T, nodes []*harness.Weir, total int, pause time.Duration) (finish func() []soakCall) {
	calls, begin := make([]soakCall, total), time.Now()
	var clients sync.WaitGroup
	t.Cleanup(clients.Wait)
	for first := range soakClients {
		clients.Go(func() {
			client := &http.Client{Timeout: 30 * time.Second, Transport: &http.Transport{}}
			defer client.CloseIdleConnections()
			for i := first; i < total && t.Context().Err() == nil; i += soakClients {
				time.Sleep(time.Until(begin.Add(time.Duration(i) * pause)))
				c, path := &calls[i], "/"
				c.tenant, c.cost, c.node = fmt.Sprint("tenant-", i%soakTenants), 1+rand.N(9), rand.N(2)
				if i%2 == 0 && rand.N(3) > 0 {
					c.node = soakVictim
				}
				if rand.N(10) == 0 {
					path = "/scarce"
				}
				send := func() error { // net/http would repeat a GET unseen
					c.sent = time.Now()
					resp, _, err := harness.TryFetch(client, "POST", nodes[c.node].URL(path), "", "x-tenant: "+c.tenant, "x-cost: "+strconv.Itoa(c.cost))
					if c.done = time.Now(); err == nil {
						c.status = resp.StatusCode
					}
					return err
				}
				if err := send(); c.node == soakVictim && errors.Is(err, syscall.ECONNREFUSED) {
					c.node = rand.N(2)
					send()
				}
			}
		})
	}
	return func() []soakCall { clients.Wait(); return calls }
}

func soakAPI(w *harness.Weir, begin time.Time) soakLedger {
	day := func(n int) string { return begin.UTC().AddDate(0, 0, n).Format(time.DateOnly) }
	status, body := w.Admin("GET", "/api/v1/usage?by=tenant&from="+day(0)+"&to="+day(2), "")
	var report struct {
		Rows []struct {
			Tenant string
			soakCounts
		}
	}
	if err := json.Unmarshal([]byte(body), &report); err != nil || status != 200 {
		w.T.Fatalf("usage: %d %v %.500s", status, err, body)
	}
	l := soakLedger{}
	for _, row := range report.Rows {
		l.add(row.Tenant, row.soakCounts)
	}
	return l
}

func soakSQL(t *testing.T, db *servers.Postgres) soakLedger {
	l := soakLedger{}
	for line := range strings.Lines(db.SQL("SELECT tenant, requests, refused, units, bytes_out FROM weir_usage_hourly")) {
		var tenant string
		var c soakCounts
		_, err := fmt.Sscan(strings.ReplaceAll(line, "|", " "), &tenant, &c.Requests, &c.Refused, &c.Units, &c.BytesOut)
		harness.NoError(t, err)
		l.add(tenant, c)
	}
	return l
}

// soakTopic sums every usage event, so an event that is on the topic twice counts twice.
func soakTopic(t *testing.T, broker *servers.Kafka) (l soakLedger, events int) {
	l = soakLedger{}
	for _, line := range broker.Read() {
		if !strings.Contains(line, `usage.minute"`) {
			continue
		}
		var e struct {
			Subject string
			Data    struct{ Total soakCounts }
		}
		harness.NoError(t, json.Unmarshal([]byte(line), &e))
		l.add(e.Subject, e.Data.Total)
		events++
	}
	return l, events
}
