package overload

import (
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"weir/tests/harness"
)

const vendorConfig = harness.Base + `
listeners: [{name: web, address: "@web"}]
routes: [{name: vendor, pool: vendor}]
`

// statusCounts counts the statuses of requests that run at the same time. A failed request has the status 0.
type statusCounts struct {
	all    sync.WaitGroup
	counts [600]atomic.Int64
}

func (s *statusCounts) get(url string, fields ...string) {
	s.all.Go(func() {
		status := 0
		if resp, _, err := harness.TryFetch(harness.PlainClient, "GET", url, "", fields...); err == nil {
			status = resp.StatusCode
		}
		s.counts[status].Add(1)
	})
}

func (s *statusCounts) of(status int) int64 { return s.counts[status].Load() }

func TestPolicyQueueServesQuickCallsWithADeadline(t *testing.T) {
	t.Parallel()
	up := harness.Serve(t, func(_ http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/export" {
			time.Sleep(1500 * time.Millisecond)
		}
	})
	w := harness.Start(t, vendorConfig+`pools: [{name: vendor, endpoints: [{address: "@up"}]}]
policies: [{name: vendor, algorithm: leaky_bucket, limit: 10, burst: 50, action: queue, max_wait: 5s}]
`, map[string]string{"up": up.Addr})
	const end = 8 * time.Second
	c := &crowd{addr: w.Addr("web"), patience: 10 * time.Second, asks: []ask{
		{who: "batch", path: "/export", rate: constantly(0), clients: 17},
		{who: "quick", fields: []string{"X-Request-Timeout: 1"}, rate: stepAt(5*time.Second, 0, 3), count: 5},
	}}
	c.run(end)
	if got := c.sent(0, end, "quick").served(); got < 0.8 {
		t.Errorf("%s of the quick calls were served, want at least 80 %%", share(got))
	}
}

func TestPolicyQueueAnswersAFloodWithDeadlines(t *testing.T) {
	t.Parallel()
	const rate, settle, end = 20, 5 * time.Second, 12 * time.Second
	up := harness.Serve(t, func(http.ResponseWriter, *http.Request) { time.Sleep(400 * time.Millisecond) })
	w := harness.Start(t, vendorConfig+`pools: [{name: vendor, endpoints: [{address: "@up"}]}]
policies: [{name: vendor, algorithm: leaky_bucket, limit: 20, burst: 80, action: queue, max_wait: 4s}]
`, map[string]string{"up": up.Addr})
	c := &crowd{addr: w.Addr("web"), patience: 10 * time.Second, asks: []ask{
		{who: "flood", fields: []string{"X-Request-Timeout: 2"}, rate: constantly(2 * rate)},
	}}
	c.run(end)
	if got := c.goodput(settle, end) / rate; got < 0.7 {
		t.Errorf("%s of the rate was answered, want at least 70 %%", share(got))
	}
}

func TestServerPauseRefusesNoClientUnderItsLimit(t *testing.T) {
	t.Parallel()
	const requests = 40
	resume := make(chan struct{})
	up := harness.Serve(t, func(http.ResponseWriter, *http.Request) { <-resume })
	w := harness.Start(t, vendorConfig+`pools: [{name: vendor, endpoints: [{address: "@up"}], connections: {max: 2, queue_timeout: 20s}}]
policies: [{name: client, limit: 10, action: queue, max_wait: 1s}]
`, map[string]string{"up": up.Addr})
	var got statusCounts
	for range requests {
		got.get(w.URL("/"))
		time.Sleep(125 * time.Millisecond)
	}
	close(resume)
	got.all.Wait()
	if got.of(200) != requests {
		t.Errorf("%d of %d requests were served, and %d got 429", got.of(200), requests, got.of(429))
	}
}

func TestShutdownRefusesWaitersThatComeTooLate(t *testing.T) {
	t.Parallel()
	const requests = 20
	up := harness.Serve(t, func(http.ResponseWriter, *http.Request) {})
	w := harness.Start(t, vendorConfig+`pools: [{name: vendor, endpoints: [{address: "@up"}]}]
shutdown_timeout: 5s
policies: [{name: vendor, limit: 1, action: queue, max_wait: 30s}]
`, map[string]string{"up": up.Addr})
	var got statusCounts
	for range requests {
		got.get(w.URL("/"))
	}
	harness.Eventually(t, 10*time.Second, "the queue moves", func() bool { return got.of(200) >= 2 })
	before := got.of(200)
	w.Signal(syscall.SIGTERM)
	harness.Eventually(t, 2*time.Second, "the late waiters get 503", func() bool { return got.of(503) >= requests/2 })
	got.all.Wait()
	if got.of(200)+got.of(503) != requests || got.of(200) < before+2 {
		t.Errorf("%d requests were served before SIGTERM and %d in all, and %d got 503; want 2 more served, and %d responses",
			before, got.of(200), got.of(503), requests)
	}
	if code := w.Wait(10 * time.Second); code != 0 {
		t.Errorf("the exit code is %d, want 0", code)
	}
}

func TestFairQueueSharesSettledCostsInACluster(t *testing.T) {
	t.Parallel()
	const settle, end = 4 * time.Second, 10 * time.Second
	var gateways []entrance
	up := harness.Serve(t, func(http.ResponseWriter, *http.Request) {})
	config := strings.Replace(harness.FleetConfig, "respond: {body: ok}", "pool: api", 1) + `
pools: [{name: api, endpoints: [{address: "` + up.Addr + `"}]}]
backpressure: {queue: {by: user}}
policies: [{name: tokens, scope: cluster, limit: 10000, burst: 6000, cost: 'int(request.headers["x-estimate"])', settle: "200",
  action: queue, max_wait: 5s, order: fair}]`
	for _, w := range harness.StartFleetOf(t, nil, config, harness.Bin, harness.Bin).Nodes {
		gateways = append(gateways, entrance{addr: w.Addr("web")})
	}
	c := &crowd{patience: 10 * time.Second}
	estimates := []string{"50", "200", "1000"}
	for _, estimate := range estimates {
		fields := []string{"X-User: " + estimate, "X-Estimate: " + estimate}
		c.asks = append(c.asks, ask{who: estimate, fields: fields, rate: constantly(40), to: gateways})
	}
	c.run(end)
	for _, estimate := range estimates {
		if got := c.goodput(settle, end, estimate) / c.goodput(settle, end); !(got >= 0.25 && got <= 0.42) {
			t.Errorf("the tenant that estimates %s units got %s of the calls, want about a third", estimate, share(got))
		}
	}
}
