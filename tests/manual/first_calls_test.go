package manual

import (
	"fmt"
	"net/http"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"weir/internal/base/need"
	"weir/tests/harness"
)

// The bodies of the first calls.
const (
	firstPolicy = `{"name": "api-rate-limit", "algorithm": "token_bucket", "limit": 1000, "window": "1m", "burst": 100,
		"dimensions": ["user_id", "api_key"], "priority": "high"}`
	firstCheck        = `{"key": "user:12345", "tokens": 1, "metadata": {"user_id": "12345", "api_key": "abc123", "endpoint": "/api/data"}}`
	firstBackpressure = `{"load_threshold": 0.8, "circuit_breaker": {"failure_threshold": 10, "recovery_threshold": 5, "timeout": "30s"},
		"load_shedding": {"shedding_rate": 0.1, "priority_levels": [
			{"level": 1, "multiplier": 0.1}, {"level": 2, "multiplier": 0.5}, {"level": 3, "multiplier": 1.0}]}}`
)

// starterEdits put a starter file on free ports, in front of the test's server with four workers. They also take the file's own
// limits out of the way.
var starterEdits = [][2]string{
	{`(?m)^(node|admin):.*(\n +.*)*`, ``},
	{`"?(127\.0\.0\.1)?:(8000|\$\{WEIR_PORT:-8001\})"?`, `"@web"`},
	{`bind: .*`, `bind: "@cluster"`},
	{`join: .*`, `join: [@seeds]`},
	{`\$\{WEIR_CLUSTER_KEY\}`, harness.FleetKey},
	{`members: \[.*?\]`, `members: [node-0, node-1, node-2]`},
	{`(?m)^ +connections: .*\n`, ``},
	{`(?m)^routes: \[(.*)\]`, "routes:\n  - ${1}"},
	{`(?m)^( +)(demo|endpoints): .*`, "${1}endpoints: [{address: \"@up\"}]\n${1}connections: {max: 4}"},
	{`(limit|burst): (50|100|120|500)\b`, `${1}: 100000`},
}

// starter is the gateways of one starter file.
type starter struct {
	*testing.T
	nodes          []*harness.Weir
	server         *harness.Server
	isDown, isSlow atomic.Bool
	sent           atomic.Int64
	hasStatuses    bool // The breaker then opens for one path too.
}

func startStarter(t *testing.T, file string) *starter {
	s := &starter{T: t, hasStatuses: strings.HasSuffix(t.Name(), "/gateway.yaml")}
	s.server = harness.Serve(t, func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == "/healthz":
		case s.isDown.Load() && s.hasStatuses:
			w.WriteHeader(http.StatusInternalServerError)
		case s.isDown.Load():
			w.WriteHeader(http.StatusServiceUnavailable)
		case s.isSlow.Load():
			time.Sleep(100 * time.Millisecond)
		}
	})
	for _, edit := range starterEdits {
		file = regexp.MustCompile(edit[0]).ReplaceAllString(file, edit[1])
	}
	pool := regexp.MustCompile(`(?s)\npools:.*?\n +- name: (\w+)`).FindStringSubmatch(file)[1]
	file = regexp.MustCompile(`(?m)^routes:.*`).ReplaceAllString(file, "routes:\n  - {name: batch, match: {path: /batch/*}, pool: "+pool+", priority: low}")
	file += "\nnode: {name: \"@node\", data_dir: \"@data\"}\nadmin: {address: \"@admin\"}\n"
	gossip := []string{harness.FreeAddr(t)}
	if strings.Contains(file, "@seeds") {
		gossip = append(gossip, harness.FreeAddr(t), harness.FreeAddr(t))
	}
	for i, address := range gossip {
		s.nodes = append(s.nodes, harness.Start(t, file, map[string]string{
			"node": fmt.Sprint("node-", i), "data": t.TempDir(), "up": s.server.Addr,
			"cluster": address, "seeds": `"` + strings.Join(gossip, `", "`) + `"`,
		}))
	}
	return s
}

// get sends a request to the next gateway, and returns its status and reason.
func (s *starter) get(user string) (status int, reason string) {
	n := s.sent.Add(1)
	url := s.nodes[int(n)%len(s.nodes)].URL("/items/")
	if strings.HasPrefix(user, "batch") {
		url = strings.Replace(url, "/items/", "/batch/", 1)
	}
	if !s.hasStatuses {
		url += fmt.Sprint(n)
	}
	resp, _, err := harness.TryFetch(harness.PlainClient, "GET", url, "", "X-User-Id: "+user, "X-Api-Key: abc123")
	if err != nil {
		s.Errorf("GET %s: %v", url, err)
		return 0, ""
	}
	return resp.StatusCode, harness.ReasonOf(resp)
}

// post sends a call to the first gateway, and waits until every gateway shows its result.
func (s *starter) post(path, body, shown string) {
	s.Helper()
	harness.Eventually(s, 30*time.Second, "POST "+path+" succeeds", func() bool {
		status, answer := s.nodes[0].Admin("POST", "/api/v1/"+path, body)
		if status != http.StatusServiceUnavailable && (status >= 300 || strings.Contains(answer, "has different limits")) {
			s.Fatalf("POST %s: got %d %s", path, status, answer)
		}
		return status < 300 // The members may still be electing a leader.
	})
	s.awaitEverywhere(path, shown)
}

func (s *starter) awaitEverywhere(path, shown string) {
	s.Helper()
	for _, w := range s.nodes {
		harness.Eventually(s, 10*time.Second, "each gateway has "+shown, func() bool {
			_, answer := w.Admin("GET", "/api/v1/"+path, "")
			return strings.Contains(answer, shown)
		})
	}
}

func TestFirstCallsOnEveryStarterFile(t *testing.T) {
	t.Parallel()
	term := harness.Terminal{T: t, Dir: t.TempDir()}
	term.Run("weir init plain.yaml && weir init --fleet fleet.yaml", 0)
	var all sync.WaitGroup // They mostly wait for the breaker's timeout.
	files := []string{"../config.example.yaml", term.Dir + "/plain.yaml", term.Dir + "/fleet.yaml", "../examples/local/gateway.yaml"}
	for _, file := range need.Size(files[:1], files) {
		all.Go(func() {
			t.Run(filepath.Base(file), func(t *testing.T) {
				s := startStarter(t, harness.ReadPage(t, file))
				s.post("policies", firstPolicy, "api-rate-limit")
				s.nodes[0].APIShows("POST", "check", firstCheck, 200, `"allowed": true`)
				s.nodes[0].APIShows("GET", "metrics?key=user:12345", "", 200, "api-rate-limit")
				s.expectOneLimit()
				s.post("backpressure", firstBackpressure, "priority_levels")
				s.expectBreakerOpensAndRecovers()
				s.expectLowPriorityIsShedFirst()
			})
		})
	}
	all.Wait()
}

func (s *starter) expectOneLimit() {
	began, passed := time.Now(), 0
	for range 400 {
		if status, _ := s.get("ann"); status == http.StatusOK {
			passed++
		}
	}
	if most := 101 + int(time.Since(began).Minutes()*1000); passed < 100 || passed > most {
		s.Errorf("%d of 400 requests passed, want 100 to %d", passed, most)
	}
}

func (s *starter) expectBreakerOpensAndRecovers() {
	s.isDown.Store(true)
	reached := 0
	for i := range 90 {
		if _, reason := s.get(fmt.Sprint("down-", i)); reason != "breaker_open" {
			reached++
		}
	}
	if most := 10 * len(s.nodes); reached > most {
		s.Fatalf("%d of 90 requests reached the failing server, want at most %d", reached, most)
	}
	s.isDown.Store(false)
	for _, w := range s.nodes {
		harness.Eventually(s, 45*time.Second, "the breaker closes", func() bool {
			time.Sleep(100 * time.Millisecond)
			s.get(fmt.Sprint("up-", s.sent.Load()))
			return w.Metric("weir_breaker_state") == 0
		})
	}
}

func (s *starter) expectLowPriorityIsShedFirst() {
	// The first policy raises every request's priority, so it must leave some out.
	narrowed := strings.Replace(firstPolicy, "{", `{"when": "route != 'batch'", `, 1)
	s.nodes[0].APIShows("PUT", "policies/api-rate-limit", narrowed, 200, "api-rate-limit")
	s.awaitEverywhere("policies", "route != ")
	s.isSlow.Store(true)
	shed := map[string]*atomic.Int64{"batch": {}, "web": {}}
	var running sync.WaitGroup
	defer running.Wait()
	for began := time.Now(); shed["batch"].Load() < 40; time.Sleep(40 * time.Millisecond) { // 100 requests a second, for room for 40
		if time.Since(began) > 30*time.Second {
			s.Fatalf("only %d requests of low priority were shed", shed["batch"].Load())
		}
		for _, kind := range []string{"batch", "batch", "batch", "web"} {
			running.Go(func() {
				if _, reason := s.get(fmt.Sprint(kind, s.sent.Load())); reason == "shed" {
					shed[kind].Add(1)
				}
			})
		}
	}
	if high := shed["web"].Load(); high > 5 {
		s.Errorf("%d requests of high priority were shed beside 40 of low priority", high)
	}
}

func TestManualsBreakerOpensAndCloses(t *testing.T) {
	t.Parallel()
	section := regexp.MustCompile(`(?s)## Circuit breakers.*?\n## `).FindString(harness.ReadPage(t, "../docs/pools.md"))
	term := harness.OwnHost(t, harness.CodeBlocks(section, "yaml"))
	term.Start("weir run", "msg=ready")
	term.Run(harness.CodeBlocks(section, "sh"), 0, "500 \n500 \n500 \n503 breaker_open\n200 \n200 \n")
	term.Run("curl -s 127.0.0.1:8080/metrics | grep '^weir_breaker_state.* 0$'", 0)
}
