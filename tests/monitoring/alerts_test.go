package monitoring

import (
	"cmp"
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

	"weir/internal/base/need"
	"weir/tests/fixtures"
	"weir/tests/harness"
	"weir/tests/servers"
)

// alertHook records the states of the alerts that weir or Alertmanager posts to it.
type alertHook struct {
	*harness.Server
	states harness.LockedBuffer
}

func newAlertHook(t *testing.T) *alertHook {
	h := new(alertHook)
	h.Server = harness.Serve(t, func(_ http.ResponseWriter, r *http.Request) {
		var m struct {
			Status, Text string
			Data         struct{ State string }
		}
		if err := json.NewDecoder(r.Body).Decode(&m); err != nil {
			t.Error(err)
		}
		word, _, _ := strings.Cut(strings.ToLower(m.Text), " ")
		io.WriteString(&h.states, cmp.Or(m.Status, m.Data.State, strings.Trim(word, "[,"))+";")
	})
	return h
}

// flakyPool has a breaker that keeps going half-open until the pool is healed.
type flakyPool struct {
	t      *testing.T
	config string
	healed atomic.Bool
	users  []*harness.Weir
}

func newFlakyPool(t *testing.T) *flakyPool {
	p := &flakyPool{t: t}
	up := harness.Serve(t, func(w http.ResponseWriter, _ *http.Request) {
		if !p.healed.Load() {
			w.WriteHeader(503)
		}
	})
	p.config = fmt.Sprintf(`pools: [{name: api, endpoints: [{address: %q}], breaker: {failure_threshold: 2, recovery_threshold: 1, timeout: 100ms, max_timeout: 200ms}}]
routes: [{name: all, pool: api, fallback: {on: [breaker_open], respond: {status: 200}}}]`, up.Addr)
	return p
}

// until sends requests until ok holds.
func (p *flakyPool) until(what string, ok func() bool) {
	p.t.Helper()
	harness.Eventually(p.t, 45*time.Second, what, func() bool {
		for _, w := range p.users {
			harness.Fetch(p.t, "GET", w.URL("/"), "")
		}
		time.Sleep(50 * time.Millisecond)
		return ok()
	})
}

func (p *flakyPool) tells(want string, hooks ...*alertHook) {
	p.t.Helper()
	for i, h := range hooks {
		if p.until(want, func() bool { return len(h.states.String()) >= len(want) }); h.states.String() != want {
			p.t.Fatalf("receiver %d got %q, want %q", i, h.states.String(), want)
		}
	}
}

func TestAlertsSendTwoMessages(t *testing.T) {
	t.Parallel()
	pool, down, chat, pager := newFlakyPool(t), newAlertHook(t), newAlertHook(t), newAlertHook(t)
	down.Kill()
	w := harness.Start(t, fixtures.AlertsConfig+pool.config+`
listeners: [{name: web, address: "@web"}]
alerts:
  resolve_after: 2s
  receivers:
    - {name: hook, url: "http://@down/sesame"}
    - {name: chat, type: slack, url: "http://@chat"}
    - {name: manager, type: alertmanager, url: "http://@manager"}
    - {name: script, type: command, command: [tee, -a, "told; $HOME"]}
`, map[string]string{"down": down.Addr, "chat": chat.Addr, "manager": servers.StartAlertmanager(t, "http://"+pager.Addr).Addr})
	pool.users = []*harness.Weir{w}
	pool.tells("firing;", chat, pager)
	w.Ctl(t, "alerts", 0, "breaker_open", "pool=api", "receiver hook is failing")
	if w.Metric("weir_alerts_firing") != 1 || w.AlertsShow("sesame")() || strings.Contains(w.Log.String(), "sesame") {
		t.Error("want one firing alert, and no URL in the API or the log")
	}
	w.Ctl(t, "reload", 0)
	w.Stop()
	w = w.Again()
	pool.users = []*harness.Weir{w}
	pool.until("a refresh", func() bool { return w.Metric("weir_sink_last_success_timestamp_seconds", "alerts:manager") > 0 })
	pool.healed.Store(true)
	pool.until("the end", w.AlertsShow(`"ended"`))
	down.Start()
	pool.tells("firing;resolved;", down, chat, pager)
	if told, _ := os.ReadFile(filepath.Join(w.Dir, "told; $HOME")); strings.Count(string(told), "\n") != 2 {
		t.Errorf("the command got %s", told)
	}
	chat.Kill()
	w.Ctl(t, "alerts test", 1, "hook: delivered", "script: delivered", "connection refused")
	pool.tells("firing;resolved;firing;", down, pager)
}

func TestAlertsOfBooksAndAnExpiredCertificate(t *testing.T) {
	t.Parallel()
	ca, data := harness.NewAuthority(t), t.TempDir()
	ca.Age = 48 * time.Hour
	cert, key := ca.Issue("site", "localhost")
	harness.NoError(t, os.WriteFile(filepath.Join(data, "usage-journal"), nil, 0o600)) // in the directory's place
	w := harness.Start(t, `
node: {data_dir: "@data"}
admin: {address: "@admin"}
listeners: [{name: web, address: "@web"}, {name: safe, address: "@safe", tls: true}]
tls: {certificates: [{cert: "@cert", key: "@key"}]}
routes: [{name: all, respond: {body: ok}}]
usage: {postgres: "postgres://@gone/weir"}
alerts: {after: 0s}
`, map[string]string{"cert": cert, "key": key, "data": data})
	harness.Fetch(t, "GET", w.URL("/"), "")
	for _, text := range []string{"certificate_invalid", "the usage journal cannot be written", "the usage store is failing"} {
		harness.Eventually(t, 30*time.Second, text, w.AlertsShow(text))
	}
}

func TestAlertsWithoutAReceiver(t *testing.T) {
	t.Parallel()
	cert, key := harness.NewAuthority(t).Issue("site", "localhost")
	stuck := harness.Serve(t, func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
	w := harness.Start(t, fixtures.AlertsConfig+`
listeners: [{name: web, address: "@web"}, {name: safe, address: "@safe", tls: true}]
tls: {certificates: [{cert: "@cert", key: "@key"}]}
pools:
  - {name: small, endpoints: [{address: "@stuck"}], connections: {max: 1}}
  - {name: dead, endpoints: [{address: "@gone"}], health: {active: {path: /, interval: 100ms}}}
routes: [{name: dead, match: {path: /dead}, pool: dead}, {name: all, pool: small}]
redis: {addresses: ["@gone"]}
policies: [{name: exact, dimensions: [ip], routes: [dead], limit: 2, window: 1h, scope: strict, on_outage: open}]
events: {webhooks: [{name: ops, url: "http://@gone"}]}
alerts: {after: 0s}
`, map[string]string{"cert": cert, "key": key, "stuck": stuck.Addr})
	harness.NoError(t, harness.Dial(t, w.Addr("web")).Send("GET / HTTP/1.1\r\nHost: a\r\n\r\n"))
	for _, kind := range []string{"pool_full", "pool_down", "redis_down", "sink_failing", "certificate_expiring"} {
		harness.Eventually(t, 20*time.Second, kind, w.AlertsShow(kind))
	}
	stuck.Kill()
	w.Ctl(t, "alerts test", 1, "no receivers are configured")
	w.Ctl(t, "alerts silence kind=redis", 1, "redis_down")
	w.Ctl(t, "alerts silence pool=de* --for 7d --note moving", 0, "pool=de*")
	silence, _, _ := w.API("POST", "/api/v1/silences", `{"match": {"kind": "journal"}, "for": "1h"}`, 201)
	w.Kill()
	w = w.Again()
	harness.Eventually(t, 20*time.Second, "the silence", w.AlertsShow("silenced_by"))
	w.Ctl(t, "alerts", 0, "silenced", "moving", "alerts.receivers is empty")
	w.Ctl(t, fmt.Sprint("alerts unsilence ", silence["id"]), 0)
	w.API("DELETE", fmt.Sprint("/api/v1/silences/", silence["id"]), "", 404)
	w.Ctl(t, "changes", 0, "silence", "moving")
}

func TestLongAlertsOutliveTheirSender(t *testing.T) {
	need.Long(t)
	t.Parallel()
	pool, hook, pager, store := newFlakyPool(t), newAlertHook(t), newAlertHook(t), newAlertHook(t)
	config := strings.NewReplacer("routes: [{name: all, respond: {body: ok}}]", pool.config, `data_dir: ""`, "data_dir: data").Replace(harness.FleetConfig)
	f := harness.StartFleetOf(t, nil, config+fmt.Sprintf(`control: %s
alerts:
  after: 3s
  resolve_after: 2s
  receivers:
    - {name: hook, url: "http://%s", kinds: [breaker_open]}
    - {name: manager, type: alertmanager, url: "http://%s", kinds: [breaker_open]}
    - {name: store, url: "http://%s", kinds: [control_store]}
`, harness.RaftMembers, hook.Addr, servers.StartAlertmanager(t, "http://"+pager.Addr).Addr, store.Addr), harness.Bin, harness.Bin, harness.Bin)
	last := f.Nodes[2]
	pool.until("the control store", func() bool { return last.Metric("weir_control_up") == 1 })
	last.Ctl(t, "alerts silence pool=api --for 8s", 0)
	pool.users = f.Nodes
	pool.until("the silence", f.Nodes[1].AlertsShow(`"until"`))
	pool.tells("firing;", hook, pager)
	if last.AlertsShow(`"until"`)() || !last.AlertsShow(`"sender": "node-0"`)() {
		t.Fatal("want the message from node-0, after the silence")
	}
	pool.until("the copy", func() bool { return last.Metric("weir_sink_pending", "alerts:") == 0 })
	f.Nodes[0].Kill()
	f.Nodes[1].Kill()
	pool.users = f.Nodes[2:]
	pool.until("the takeover", last.AlertsShow(`"sender": "node-2"`))
	pool.healed.Store(true)
	pool.until("the store's alert", func() bool { return strings.HasSuffix(store.states.String(), "firing;") })
	pool.tells("firing;resolved;", hook, pager)
}
