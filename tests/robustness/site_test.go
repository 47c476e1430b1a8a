package robustness

import (
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"weir/tests/servers"
)

const (
	siteSize      = 3
	spareGateways = 2
	loginLimit    = 5
	siteQuota     = 40
	clientLimit   = 120 // in any minute, as in the file of weir init --fleet
)

// site is the fleet of a rehearsal, beside nginx.
type site struct {
	t       *testing.T
	dir     string
	random  *rand.Rand // source of the events, and of nothing else
	history *history
	load    *load
	people  atomic.Int64

	weir, nginx *side
	gateways    []*gateway     // the spare ones come last
	redis       *servers.Redis // nil if the seed has none
	file        string         // configuration, without a gateway's own addresses

	mu       sync.Mutex
	readings []reading
}

// reading is what an operator sees of one gateway.
type reading struct {
	at       time.Duration
	gateway  string
	peakMiB  int
	problems []string

	since         time.Duration // time of the process's previous reading
	lateDecisions int           // decisions that it has counted as late since then
}

func (s *site) sides() []*side { return []*side{s.weir, s.nginx} }

// The control has the same limit for each client, the same cache and the same timeout.
// With the default max_fails, it would lose enough requests in a deploy to hide those that weir loses.
const (
	controlSettings = `
  limit_req_zone $http_x_forwarded_for zone=clients:4m rate=120r/m;
  limit_req zone=clients burst=120 nodelay;
  proxy_cache_path cache keys_zone=pages:1m;
  proxy_read_timeout 30s;
  upstream api { server %s max_fails=0; server %s max_fails=0; }`
	controlRoutes = `location / { proxy_pass http://api; proxy_cache pages; } location /files/ { proxy_pass http://%s; }`
)

func newSite(t *testing.T, seed uint64) *site {
	binary, err := currentBinary()
	must(t, err)
	dir, err := os.MkdirTemp("", fmt.Sprintf("weir-rehearsal-%d-", seed))
	must(t, err)
	s := &site{t: t, dir: dir, random: rand.New(rand.NewPCG(seed, 0)), history: newHistory(), weir: new(side), nginx: new(side)}
	s.load = &load{history: s.history, done: make(chan struct{})}
	for _, each := range s.sides() {
		each.api = [2]*appServer{startAppServer(t), startAppServer(t)}
		each.files = startAppServer(t)
	}
	control := s.nginx
	control.http1, control.http2 = servers.StartNginx(t,
		fmt.Sprintf(controlSettings, control.api[0].addr, control.api[1].addr), fmt.Sprintf(controlRoutes, control.files.addr))

	checkAt := map[string]string{}
	for i := range siteSize + spareGateways {
		name := fmt.Sprint("gw-", i+1)
		g := &gateway{name: name, dir: filepath.Join(dir, name), web: freeAddr(t), admin: freeAddr(t), gossip: freeAddr(t), binary: binary}
		// weir derives this GOMEMLIMIT from a container's 512 MiB.
		g.env = []string{"GOMEMLIMIT=435MiB", "WEIR_CLUSTER_KEY=c2hhcmVkLWJ5LXRoZS1nYXRld2F5cy1vZi1hLXRlc3Q="}
		must(t, os.Mkdir(g.dir, 0o700))
		s.gateways = append(s.gateways, g)
		checkAt[g.web] = g.admin
	}
	s.weir.http1 = servers.StartBalancer(t, checkAt)
	s.weir.http2 = s.weir.http1
	s.fillInFile()
	if seed%3 == 2 {
		s.history.note("the concurrency limit is adaptive")
		s.replace("backpressure: {", "backpressure: {concurrency: {algorithm: gradient}, ")
		s.replace(fmt.Sprintf("    connections: {max: %d}", appWorkers), "")
	}
	if seed%4 == 0 {
		s.history.note("the quota is in Redis")
		s.redis = servers.StartRedis(t)
		s.replace("routes: [login, files], scope: cluster", "routes: [files], scope: strict")
		s.file += fmt.Sprintf("redis: {addresses: [%q]}\n", s.redis.Addr)
	}
	return s
}

// fillInFile takes the file of weir init --fleet, and adds a login limit, a quota, a cache and a second pool.
func (s *site) fillInFile() {
	file, err := os.ReadFile("../../internal/cli/fleet.yaml")
	must(s.t, err)
	s.file = string(file)
	s.replace("# trusted_proxies: [10.0.0.100]", "trusted_proxies: [127.0.0.1]")
	for i, g := range s.gateways[:siteSize] {
		s.replace(fmt.Sprintf("10.0.0.%d:7946", i+1), g.gossip)
	}
	s.replace(`"10.0.0.9:3000"`, fmt.Sprintf("%q}, {address: %q", s.weir.api[0].addr, s.weir.api[1].addr))
	s.replace("max: 32", fmt.Sprint("max: ", appWorkers))
	s.replace("pools:", fmt.Sprintf("pools:\n  - {name: files, endpoints: [{address: %q}], connections: {max: %d}}", s.weir.files.addr, appWorkers))
	s.replace("routes: [{name: api,", `routes: [
  {name: login, match: {path: /login}, pool: api},
  {name: files, match: {path: /files/*}, pool: files},
  {name: api, cache: {enabled: true},`)
	s.replace("policies:", fmt.Sprintf(`policies:
  - {name: logins, dimensions: [ip], limit: %d, window: 1h, routes: [login], scope: cluster}
  - {name: quota, dimensions: [ip], algorithm: quota, limit: %d, window: month, routes: [login, files], scope: cluster}`, loginLimit, siteQuota))
}

func (s *site) replace(old, next string) {
	if !strings.Contains(s.file, old) {
		s.t.Fatalf("the file has no %q:\n%s", old, s.file)
	}
	s.file = strings.Replace(s.file, old, next, 1)
}

func (s *site) writeFile(g *gateway) {
	own := strings.NewReplacer(`":8000"`, strconv.Quote(g.web), `":7946"`, strconv.Quote(g.gossip)).Replace(s.file)
	own += fmt.Sprintf("node: {name: %s}\nadmin: {address: %q}\n", g.name, g.admin)
	path := filepath.Join(g.dir, "config.yaml")
	must(s.t, os.WriteFile(path+".new", []byte(own), 0o600))
	must(s.t, os.Rename(path+".new", path))
}

func (s *site) reload() {
	for _, g := range s.gateways[:siteSize] {
		s.writeFile(g)
		must(s.t, g.api("POST", "/api/v1/config/reload", nil, nil))
	}
}

func (s *site) start(gateways ...*gateway) {
	for _, g := range gateways {
		s.writeFile(g)
		g.launch(s.t)
	}
	for _, g := range gateways {
		g.awaitReady(s.t)
		s.watch(g)
	}
	time.Sleep(1500 * time.Millisecond) // The balancer's next check finds them.
}

func (s *site) stop(g *gateway) {
	defer s.history.begin(event{kind: stopped, gateway: g.name})()
	g.signal(s.t, syscall.SIGTERM)
	if code := g.awaitExit(s.t); code != 0 {
		s.t.Errorf("%s exits with %d after SIGTERM", g, code)
	}
}

// close lets the requests in flight finish, and ends the gateways.
func (s *site) close() {
	close(s.load.done)
	s.load.clients.Wait()
	checkLogs(s.t, s.gateways)
	for _, g := range s.gateways {
		if g.cmd != nil {
			g.signal(s.t, syscall.SIGKILL)
			g.awaitExit(s.t)
		}
	}
}

var peakResident = regexp.MustCompile(`VmHWM:\s+(\d+) kB`)

// watch reads the status and the memory of g's process, until it ends.
func (s *site) watch(g *gateway) {
	pid := g.cmd.Process.Pid
	since, lateBefore := s.history.now(), 0
	s.load.clients.Go(func() {
		for s.goesOn(2 * time.Second) {
			process, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
			peak := peakResident.FindSubmatch(process)
			if peak == nil {
				return
			}
			alarms, err := g.problems()
			if err != nil { // It is stopping.
				continue
			}
			kB, _ := strconv.Atoi(string(peak[1]))
			r := reading{at: s.history.now(), gateway: g.name, peakMiB: kB >> 10}
			if late, err := g.lateDecisions(); err == nil {
				r.since = since
				r.lateDecisions = late - lateBefore
				since = r.at
				lateBefore = late
			}
			for _, a := range alarms {
				r.problems = append(r.problems, a.subject+": "+a.detail)
			}
			s.mu.Lock()
			s.readings = append(s.readings, r)
			s.mu.Unlock()
		}
	})
}

var lateDecisionsSample = regexp.MustCompile(`(?m)^weir_cluster_late_decisions_total (\d+)$`)

// lateDecisions returns how many decisions g's process has made without a peer's answer.
func (g *gateway) lateDecisions() (int, error) {
	resp, err := client.Get("http://" + g.admin + "/metrics")
	if err != nil {
		return 0, err
	}
	defer resp.Body.Close()
	metrics, err := io.ReadAll(resp.Body)
	if err != nil {
		return 0, err
	}
	sample := lateDecisionsSample.FindSubmatch(metrics)
	if sample == nil {
		return 0, fmt.Errorf("%s has no weir_cluster_late_decisions_total", g)
	}
	return strconv.Atoi(string(sample[1]))
}
