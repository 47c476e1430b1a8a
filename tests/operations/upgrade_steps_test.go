package operations

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"weir/internal/base/need"
	"weir/tests/fixtures"
	"weir/tests/harness"
	"weir/tests/servers"
)

const fleetOf090 = `
node: {name: "@node", data_dir: data}
admin: {address: "@admin"}
telemetry: {access_log: {output: "off"}}
listeners: [{name: web, address: "@web"}]
cluster: {enabled: true, bind: "@cluster", join: [@seeds], key: "@key"}
control: {members: [node-0, node-1, node-2]}
usage: {timezone: Asia/Tokyo}
`

// siteOf090 meets several rows of the changelog's table "Before you upgrade". No limit names a scope.
const siteOf090 = `
trusted_proxies: [0.0.0.0/0]
dimensions: [{name: session, from: "cookie:session"}]
pools: [{name: app, endpoints: [{address: "@app"}], connections: {max: 50}, tls: {}}]
routes:
  - {name: site, match: {path: /site/*}, pool: app, deny: [192.0.2.0/24], cache: {enabled: true}}
  - {name: export, match: {path: /export}, pool: app, auth: {require: [key]}}
  - {name: api, pool: app, auth: {require: [key]}}
policies:
  - {name: credit, routes: [api], dimensions: [customer], algorithm: quota, limit: 100000, window: never}
  - {name: monthly, routes: [api], dimensions: [customer], algorithm: quota, limit: 400000, window: month}
  - {name: pages, routes: [site], dimensions: [session], algorithm: quota, limit: 5, window: never}
plans:
  - {name: free, routes: [api], prices: [{name: calls, currency: EUR, price: 1}]}
  - {name: gold, limits: {credit: {limit: 200000}}, prices: [{name: calls, currency: EUR, price: 1}]}
customers:
`

const policyOf090 = `{"name": "stored", "routes": ["api"], "dimensions": ["customer"],
	"algorithm": "quota", "limit": 500000, "window": "never"}`

// stepsOn090 are the edits that those rows ask for while 0.9.0 runs.
var stepsOn090 = []struct {
	from, to string
	hint     string // part of the error that the new weir validate gives without the edit; empty if it gives none
}{
	{"[0.0.0.0/0]", "[10.0.0.0/8]", "trusted_proxies"},
	{"tls: {}", "tls: {enabled: false}", "enabled: true"},
	{"/export}, pool: app, auth: {", "/export}, pool: app, auth: {default_plan: free, ", "default_plan"},
	{"window: month}", "window: month, timezone: UTC}", "timezone: UTC"},
	{"{name: pages, ", `{name: pages, when: 'session != ""', `, ""},
}

// A payingClient is a customer that sends requests throughout the upgrade.
type payingClient struct {
	name, plan, key string
	credit          int // its limit of the policy credit
	topUp           int // on the policy monthly
	served          int
}

// balancedTraffic sends requests to the gateways that are in rotation, as a load balancer does.
type balancedTraffic struct {
	t       *testing.T
	mu      sync.Mutex // held during each round
	urls    []string
	clients []*payingClient
	rounds  int
}

// useAllBut takes one gateway, or none, out of rotation.
func (b *balancedTraffic) useAllBut(f *harness.Fleet, stopping *harness.Weir) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.urls = nil
	for _, w := range f.Nodes {
		if w != stopping {
			b.urls = append(b.urls, w.URL(""))
		}
	}
}

// signUp stores a customer and its key through one gateway, and adds it to the traffic once all gateways have the key.
func (b *balancedTraffic) signUp(f *harness.Fleet, at *harness.Weir, c payingClient) {
	b.t.Helper()
	at.ExpectCall(http.StatusCreated, "POST customers", fmt.Sprintf(`{"name": %q, "plan": %q}`, c.name, c.plan))
	c.key = storeKey(at, c.name)
	for _, w := range f.Nodes {
		awaitList(w, "a new key", "api-keys?customer="+c.name, "keys", "state", "active")
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.clients = append(b.clients, &c)
}

func storeKey(w *harness.Weir, customer string) string {
	w.T.Helper()
	answer, _, _ := w.API("POST", "/api/v1/api-keys", fmt.Sprintf(`{"customer": %q}`, customer), http.StatusCreated)
	return fmt.Sprint(answer["key"])
}

// round sends a request for each client, and one for a page without a cookie.
func (b *balancedTraffic) round() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.rounds++
	url := b.urls[b.rounds%len(b.urls)]
	for _, c := range b.clients {
		b.expectServed(url+"/orders", "X-Api-Key: "+c.key)
		c.served++
	}
	b.expectServed(url + "/site/index.html")
}

func (b *balancedTraffic) expectServed(url string, fields ...string) {
	resp, body, err := harness.TryFetch(harness.PlainClient, "GET", url, "", fields...)
	if err != nil || resp.StatusCode != http.StatusOK {
		b.t.Errorf("GET %s is not served in round %d: %v %s", url, b.rounds, err, body)
	}
}

func (b *balancedTraffic) awaitMore() {
	b.t.Helper()
	rounds := func() int {
		b.mu.Lock()
		defer b.mu.Unlock()
		return b.rounds
	}
	enough := rounds() + 30
	harness.Eventually(b.t, time.Minute, "more requests", func() bool { return rounds() >= enough })
}

func (b *balancedTraffic) start() (stop func()) {
	done := make(chan struct{})
	var sender sync.WaitGroup
	sender.Go(func() {
		for {
			select {
			case <-done:
				return
			case <-time.After(20 * time.Millisecond):
				b.round()
			}
		}
	})
	return sync.OnceFunc(func() {
		close(done)
		sender.Wait()
	})
}

// startFleetOf090 runs three gateways of 0.9.0. A gateway with auth isn't ready before Raft has formed, so the site comes by a reload.
func startFleetOf090(t *testing.T, released string) *harness.ControlFleet {
	t.Helper()
	app := harness.Serve(t, func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Cache-Control", "max-age=3600") })
	empty := fleetOf090 + "routes: [{name: api, respond: {body: ok}}]\n"
	f := &harness.ControlFleet{Fleet: harness.StartFleetOf(t, nil, empty, released, released, released), T: t}
	for i, w := range f.Nodes {
		f.Await("ok", i)
		w.Vars["app"] = app.Addr
		w.WriteConfig(fleetOf090 + siteOf090 + fixtures.PlannedCustomer("planless", ""))
		w.ExpectCall(http.StatusOK, "POST config/reload", "")
	}
	return f
}

// TestLongUpgradeSteps takes a fleet of 0.9.0 through the changelog's steps and a rolling upgrade, under traffic.
func TestLongUpgradeSteps(t *testing.T) {
	need.Long(t)
	released := servers.Release(t, "98dd4d7")
	t.Parallel()
	f := startFleetOf090(t, released).Fleet
	f.Nodes[0].ExpectCall(http.StatusCreated, "POST policies", policyOf090)
	traffic := &balancedTraffic{t: t}
	traffic.signUp(f, f.Nodes[0], payingClient{name: "acme", plan: "gold", credit: 200_000, topUp: 70})
	f.Nodes[0].Ctl(t, "customers set acme --limit monthly=+70", 0)
	traffic.signUp(f, f.Nodes[1], payingClient{name: "bob", plan: "free", credit: 300_000})
	f.Nodes[1].Ctl(t, "customers set bob --limit credit=300000", 0)
	revoked := storeKey(f.Nodes[2], "bob")
	f.Nodes[2].ExpectCall(http.StatusOK, "POST api-keys/"+harness.KeyIDOf(revoked)+"/revoke", "")
	for _, w := range f.Nodes {
		w.Send(t, "GET", "/site/index.html", "Cookie: session=ann").Has("status 200")
	}
	traffic.useAllBut(f, nil)
	stopTraffic := traffic.start()
	defer stopTraffic()

	validate := harness.Terminal{T: t, Dir: f.Nodes[0].Dir}
	for _, step := range stepsOn090 {
		if step.hint != "" {
			validate.Run("weir validate", 1, step.hint)
		}
		for _, w := range f.Nodes {
			w.Rewrite(t, step.from, step.to)
			w.ExpectCall(http.StatusOK, "POST config/reload", "")
		}
		traffic.awaitMore()
	}
	validate.Run("weir validate", 0)

	for i, w := range f.Nodes {
		traffic.useAllBut(f, w)
		w.Stop()
		w.Rewrite(t, "cache: {enabled: true", "cache: {enabled: true, ignore_cookies: true") // This step is marked for the new binary.
		f.Nodes[i] = w.Again()
		traffic.useAllBut(f, nil)
		f.Until(harness.ControlPatience, "the gateways hear each other", f.Together)
		traffic.signUp(f, f.Nodes[2*(i%2)], payingClient{name: fmt.Sprint("new-", i), plan: "free", credit: 100_000})
		traffic.awaitMore()
	}
	stopTraffic()

	for _, w := range f.Nodes {
		expectNothingLost(w, traffic.clients)
		w.KeyGets(t, http.StatusUnauthorized, revoked)
	}
	f.Nodes[0].Send(t, "GET", "/site/app.html", "Cookie: session=ann").Has("status 200")
	f.Nodes[0].Send(t, "GET", "/site/app.html", "Cookie: session=bob").Has("; hit")
	f.Nodes[1].Send(t, "GET", "/site/app.html", "Cookie: session=ann").Has("status 200")
	f.Nodes[2].Send(t, "GET", "/site/app.html", "Cookie: session=ann").Has("status 429")
}

// expectNothingLost compares a gateway's customers, counts and invoices with what the clients were served.
func expectNothingLost(w *harness.Weir, clients []*payingClient) {
	w.T.Helper()
	var customers, invoices []string
	for _, c := range clients {
		left := fmt.Sprintf("credit %d, monthly %d, stored %d", c.credit-c.served, 400_000+c.topUp-c.served, 500_000-c.served)
		awaitList(w, "counts", "customers/"+c.name, "left", "policy remaining", left)
		customers = append(customers, c.name+" "+c.plan)
		invoices = append(invoices, fmt.Sprintf("%s %d.00", c.name, c.served))
	}
	awaitList(w, "customers", "customers", "customers", "name plan", strings.Join(append(customers, "planless "), ", "))
	awaitList(w, "usage", "invoice", "invoices", "payer.customer total", strings.Join(invoices, ", "))
	w.ExpectCall(http.StatusOK, "GET invoice", "", `"complete": true`)
}
