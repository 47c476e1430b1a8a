package robustness

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

const (
	maxInFlight = 200
	maxLoadTime = 5 * time.Minute
)

// tenant is a customer. The fastest reach their limits during a run, and the slowest barely spend.
type tenant struct {
	name  string
	every time.Duration
	key   atomic.Pointer[apiKey] // nil unless the fleet has customers

	mu    sync.RWMutex // calls hold it for reading, and a reset for writing
	epoch int
}

func (t *tenant) headers(cost int64) map[string]string {
	plan := "free"
	if t.name == goldTenant {
		plan = "gold"
	}
	headers := map[string]string{"x-tenant": t.name, "x-plan": plan, "x-cost": fmt.Sprint(cost)}
	if key := t.key.Load(); key != nil {
		headers["x-api-key"] = key.Key
	}
	return headers
}

// order is what a request asks for.
type order struct {
	policy     string
	cost, used int64
	hold       time.Duration // how long the upstream takes
}

// load is the clients, their load balancer and the upstream.
type load struct {
	history *history
	tenants []*tenant
	server  *httptest.Server
	done    chan struct{}
	clients sync.WaitGroup

	mu       sync.Mutex
	gateways []*gateway // that get requests
}

func newLoad(h *history) *load {
	l := &load{history: h, done: make(chan struct{})}
	for i, ms := range []int{20, 25, 40, 80, 200, 1000} {
		l.tenants = append(l.tenants, &tenant{name: fmt.Sprint("t", i), every: time.Duration(ms) * time.Millisecond})
	}
	l.server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		from := h.now()
		hold, _ := time.ParseDuration(r.Header.Get("x-hold"))
		time.Sleep(hold)
		w.Header().Set("x-used", r.Header.Get("x-used"))
		w.Header().Set("x-held", fmt.Sprintf("%d %d", from, h.now()))
	}))
	return l
}

func (l *load) upstream() string { return l.server.Listener.Addr().String() }

func (l *load) add(g *gateway) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.gateways = append(l.gateways, g)
}

func (l *load) remove(g *gateway) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.gateways = slices.DeleteFunc(l.gateways, func(other *gateway) bool { return other == g })
}

// targets returns one gateway, or now and then all, for the same request at once.
func (l *load) targets(random *rand.Rand) []*gateway {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.gateways) == 0 || random.IntN(6) == 0 {
		return slices.Clone(l.gateways)
	}
	return []*gateway{l.gateways[random.IntN(len(l.gateways))]}
}

// start has each tenant send requests at its own pace, until stop.
func (l *load) start(seed uint64, largest int64) {
	for i, t := range l.tenants {
		random := rand.New(rand.NewPCG(seed, uint64(i)+1))
		l.clients.Go(func() {
			inFlight := make(chan struct{}, maxInFlight/len(l.tenants))
			for l.history.now() < maxLoadTime {
				select {
				case <-l.done:
					return
				case <-time.After(t.every):
				}
				o := drawOrder(random, largest)
				for _, g := range l.targets(random) {
					inFlight <- struct{}{}
					l.clients.Go(func() {
						l.send(g, t, o)
						<-inFlight
					})
				}
			}
		})
	}
}

// stop waits for the requests in flight. It may be called again.
func (l *load) stop() {
	select {
	case <-l.done:
	default:
		close(l.done)
	}
	l.clients.Wait()
}

// drawOrder draws a request. Most cost a few units, and one in fifty costs up to largest.
func drawOrder(random *rand.Rand, largest int64) order {
	policies := firstPlan()
	p := policies[random.IntN(len(policies))]
	if p.seats {
		return order{policy: p.name, cost: 1, used: 1, hold: time.Duration(random.IntN(200)) * time.Millisecond}
	}
	if p.bucket {
		return order{policy: p.name, cost: 1, used: 1}
	}
	cost := 1 + random.Int64N(min(8, largest))
	if random.IntN(50) == 0 {
		cost = 1 + random.Int64N(largest)
	}
	o := order{policy: p.name, cost: cost, used: cost}
	if p.settles {
		o.used = random.Int64N(cost + 1)
		o.hold = time.Duration(random.IntN(50)) * time.Millisecond
	}
	return o
}

var remainingField = regexp.MustCompile(`;r=(\d+)`)

// send makes one request and records it. A request that finds no listener is left out of the history.
func (l *load) send(g *gateway, t *tenant, o order) call {
	req, _ := http.NewRequest("POST", "http://"+g.web+"/"+o.policy, nil) // the URL is valid
	req.Header.Set("x-used", fmt.Sprint(o.used))
	req.Header.Set("x-hold", o.hold.String())

	c := l.newCall(g, t, o.policy)
	defer t.mu.RUnlock()
	for name, value := range t.headers(o.cost) {
		req.Header.Set(name, value)
	}
	c.cost, c.used = o.cost, o.used
	resp, err := client.Do(req)
	c.to = l.history.now()
	if err != nil {
		c.detail = err.Error()
	} else {
		c.read(resp)
	}
	if !errors.Is(err, syscall.ECONNREFUSED) {
		l.history.add(c)
	}
	return c
}

// newCall begins a call. The caller releases t.mu's read lock.
func (l *load) newCall(g *gateway, t *tenant, policy string) call {
	t.mu.RLock()
	return call{span: span{from: l.history.now()}, counter: counter{policy, t.name, t.epoch}, gateway: g.name, outcome: unknown, remaining: -1}
}

func (c *call) read(resp *http.Response) {
	defer resp.Body.Close()
	switch {
	case resp.StatusCode == http.StatusOK:
		c.outcome = granted
		fmt.Sscan(resp.Header.Get("x-held"), &c.held.from, &c.held.to)
	case resp.StatusCode == http.StatusTooManyRequests && resp.Header.Get("Retry-After") == "1":
		c.outcome = retry
	case resp.StatusCode == http.StatusTooManyRequests:
		c.outcome = refused
	default:
		body, _ := io.ReadAll(resp.Body)
		c.detail = fmt.Sprintf("%s %s", resp.Status, body)
		return
	}
	if m := remainingField.FindStringSubmatch(resp.Header.Get("RateLimit")); m != nil {
		c.remaining, _ = strconv.ParseInt(m[1], 10, 64)
	}
}

// ask records what a gateway's admin API says that a tenant has left: by explain for each policy, and by metrics for all.
func (l *load) ask(g *gateway, t *tenant) error {
	for _, p := range firstPlan() {
		question := map[string]any{"url": "/" + p.name, "headers": t.headers(0)}
		if err := l.look(g, t, "POST", "/api/v1/explain", question, p.name); err != nil {
			return err
		}
	}
	return l.look(g, t, "GET", "/api/v1/metrics?key="+t.name, nil, "")
}

// look records the policies of one response. If only is set, the response must have that policy, and the others are left out.
func (l *load) look(g *gateway, t *tenant, method, path string, question any, only string) error {
	c := l.newCall(g, t, "")
	defer t.mu.RUnlock()
	var answer struct {
		Policies []struct {
			Policy    string
			Remaining *int64
		}
	}
	err := g.api(method, path, question, &answer)
	c.to = l.history.now()
	c.outcome, c.detail = looked, path
	if errors.Is(err, errNotFound) && only == "" {
		c.outcome = unheard
		for _, p := range firstPlan() {
			c.policy = p.name
			l.history.add(c)
		}
		return nil
	}
	if err != nil {
		return err
	}
	found := only == ""
	for _, p := range answer.Policies {
		// A key's name doesn't tell which plan it has.
		wanted := p.Policy == only || only == "" && !firstPlan().find(p.Policy).gold
		if wanted && p.Remaining != nil {
			c.policy, c.remaining = p.Policy, *p.Remaining
			l.history.add(c)
			found = true
		}
	}
	if !found {
		return fmt.Errorf("%s at %s doesn't say what %s has left of %s", path, g, t.name, only)
	}
	return nil
}
