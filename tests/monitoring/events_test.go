package monitoring

import (
	"crypto/hmac"
	"crypto/sha256"
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"

	"weir/tests/harness"
	"weir/tests/servers"
)

const eventsConfig = `
node: {name: gw, data_dir: data}
admin: {address: "@admin"}
telemetry: {access_log: {output: "off"}}
dimensions: [{name: tenant, from: "header:x-tenant"}, {name: token, from: "header:x-token", secret: true}]
usage: {by: [tenant, token]}
policies: [{name: plan, dimensions: [tenant], routes: [ok], limit: 2, window: 1h}]
`

func exceedPlan(w *harness.Weir, tenant string) {
	for range 5 {
		harness.Fetch(w.T, "GET", w.URL("/ok"), "", "X-Tenant: "+tenant, "X-Token: sesame")
	}
	harness.Eventually(w.T, 20*time.Second, "limit.reached for "+tenant, func() bool {
		_, list := w.Admin("GET", "/api/v1/events?type=limit.reached", "")
		return strings.Contains(list, tenant)
	})
}

func TestEventsReachKafkaOnce(t *testing.T) {
	t.Parallel()
	ca := harness.NewAuthority(t)
	cert, key := ca.Issue("client", "weir")
	broker := servers.NewKafka(t, kfake.EnableSASL(), kfake.Superuser("SCRAM-SHA-512", "weir", "sesame"),
		kfake.TLS(&tls.Config{Certificates: []tls.Certificate{ca.Pair("broker", "127.0.0.1")}, ClientAuth: tls.RequireAndVerifyClientCert, ClientCAs: ca.Pool}))
	w := harness.Start(t, eventsConfig+`
listeners: [{name: web, address: "@web"}]
routes: [{name: ok, respond: {status: 200}}]
events:
  kafka: {brokers: ["@broker"], tls: true, ca: "@ca", cert: "@cert", key: "@key", sasl: scram-sha-512, username: weir, password: sesame}
  webhooks: [{name: failing, url: "http://@hook/sesame"}] # keeps delivered events in the journal
`, map[string]string{"broker": broker.Addr, "ca": ca.File, "cert": cert, "key": key,
		"hook": harness.Serve(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(503) }).Addr})
	delivered := func() bool {
		return w.Metric("weir_sink_last_success_timestamp_seconds", "kafka") > 0 && w.Metric("weir_sink_pending", "kafka") == 0
	}
	exceedPlan(w, "acme")
	harness.Eventually(t, 20*time.Second, "delivery", delivered)
	broker.Kill()
	exceedPlan(w, "zeta")
	harness.Eventually(t, 45*time.Second, "an error", func() bool { return w.Metric("weir_sink_up", "kafka") == 0 })
	_, shown := w.Admin("GET", "/api/v1/sinks", "")
	w.Kill()
	shown += w.Log.String()

	// Without its cursors, the journal is as if the kill had come right after the broker's acknowledgement.
	cursors, _ := filepath.Glob(filepath.Join(w.Dir, "data/events/*/cursors"))
	if len(cursors) != 1 || os.Remove(cursors[0]) != nil {
		t.Fatalf("cursors: %v", cursors)
	}
	w = w.Again()
	broker.Start()
	exceedPlan(w, "last")
	harness.Eventually(t, 30*time.Second, "delivery", delivered)
	w.Stop()

	broker.Kill()
	broker.Options = nil // kcat cannot log in to this broker
	broker.Start()
	got := map[string][3]int{} // limits reached, requests and refusals, by record key
	for _, line := range broker.Read("-f", `%k %s\n`) {
		var e struct {
			Data struct{ Total map[string]int }
		}
		tenant, value, _ := strings.Cut(line, " ")
		harness.NoError(t, json.Unmarshal([]byte(value), &e))
		sum := got[tenant]
		got[tenant] = [3]int{sum[0] + strings.Count(value, "weir.limit.reached"), sum[1] + e.Data.Total["requests"], sum[2] + e.Data.Total["refused"]}
		shown += line + "\n"
	}
	if fmt.Sprint(got) != "map[acme:[1 2 3] last:[1 2 3] zeta:[1 2 3]]" || strings.Contains(shown, "sesame") {
		t.Errorf("got %v, want [1 2 3] for each tenant and no secret in:\n%s", got, shown)
	}
}

func TestEventsOfEachTypeReachAWebhook(t *testing.T) {
	t.Parallel()
	signingKey := []byte("a key of twenty-four byte")
	var got harness.LockedBuffer
	hook := harness.Serve(t, func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		mac := hmac.New(sha256.New, signingKey)
		fmt.Fprintf(mac, "%s.%s.%s", r.Header.Get("Webhook-Id"), r.Header.Get("Webhook-Timestamp"), body)
		if r.Header.Get("Webhook-Signature") != "v1,"+base64.StdEncoding.EncodeToString(mac.Sum(nil)) {
			t.Errorf("bad signature: %v", r.Header)
		}
		fmt.Fprintf(&got, "%s\n", body)
	})
	var status atomic.Int32
	status.Store(200)
	up := harness.Serve(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(int(status.Load())) })
	ca := harness.NewAuthority(t)
	cert, key := ca.Issue("site", "localhost")
	issued := time.Now()
	w := harness.Start(t, eventsConfig+`
listeners: [{name: web, address: "@web"}, {name: safe, address: "@safe", tls: true}]
tls: {certificates: [{cert: "@cert", key: "@key"}]}
pools:
  - {name: probed, endpoints: [{address: "@up"}], health: {active: {path: /, interval: 100ms}}}
  - {name: guarded, endpoints: [{address: "@up"}], breaker: {failure_threshold: 2, recovery_threshold: 1, timeout: 100ms, max_timeout: 200ms}}
routes: [{name: ok, match: {path: /ok}, respond: {status: 200}}, {name: probed, match: {path: /probed}, pool: probed}, {name: rest, pool: guarded, fallback: {on: [breaker_open], respond: {status: 200}}}]
events: {webhooks: []}
`, map[string]string{"up": up.Addr, "cert": cert, "key": key})
	await := func(parts ...string) {
		t.Helper()
		for _, part := range parts {
			harness.Eventually(t, 30*time.Second, part, func() bool {
				harness.Fetch(t, "GET", w.URL("/"), "")
				return strings.Contains(got.String(), part)
			})
		}
	}
	w.Rewrite(t, "[]", fmt.Sprintf(`[{name: ops, url: "http://%s/sesame", secret: whsec_%s}]`, hook.Addr, base64.StdEncoding.EncodeToString(signingKey)))
	await("events.webhooks[0].url")
	w.Ctl(t, "reload", 0) // changes nothing
	w.API("PUT", "/api/v1/policies/vip", `{"dimensions": ["tenant"], "limit": 9, "window": "1s", "when": "token == 'sesame2'"}`, 201)
	exceedPlan(w, "acme")
	status.Store(503)
	await(`"revision":1`, "weir.limit.reached", "weir.breaker.opened", "weir.endpoint.out")
	status.Store(200)
	time.Sleep(time.Until(issued.Add(time.Second))) // so that the expiry differs
	ca.Issue("site", "localhost")
	await("weir.breaker.closed", "weir.endpoint.back", "weir.certificate.renewed")
	w.Ctl(t, "events", 0, "acme", `policy="plan"`, "revision=1")
	w.Ctl(t, "events --json --type breaker.opened", 0, `"pool":"guarded"`)
	w.Ctl(t, "events --type limit", 1, "not an event type")
	w.Stop()
	w.Again().Stop()
	if all := got.String(); !strings.Contains(all, "weir.usage.minute") || strings.Count(all, "weir.config.changed") != 2 || strings.Contains(all, "sesame") {
		t.Errorf("want usage, two changes and no secret:\n%s", all)
	}
}

func TestEventsOfACommitComeFromOneGateway(t *testing.T) {
	t.Parallel()
	f := harness.StartControlFleet(t, nil, harness.RaftMembers)
	f.Create(1, "a")
	f.Agree()
	for i, want := range []int{0, 1, 0} {
		if _, list := f.Nodes[i].Admin("GET", "/api/v1/events", ""); strings.Count(list, "weir.config.changed") != want {
			t.Errorf("node-%d: want %d changes in %s", i, want, list)
		}
	}
}
