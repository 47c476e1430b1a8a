package monitoring

import (
	"fmt"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"weir/internal/base/need"
	"weir/tests/fixtures"
	"weir/tests/harness"
)

const (
	calmFor     = 11 * time.Second // before anything happens
	namedWithin = 40 * time.Second
)

// watched is a gateway with default settings in front of an application. Its routes are chosen by the header X-Route.
type watched struct {
	*harness.Weir
	app   *harness.Server
	fault atomic.Pointer[http.HandlerFunc] // replaces the handler of the route orders
}

const watchedConfig = `
listeners: [{name: web, address: "@web"}]
routes:
  - {name: orders, match: {headers: [{name: x-route, value: orders}]}, pool: shop}
  - {name: polls, match: {headers: [{name: x-route, value: polls}]}, pool: shop, hold: request}
  - {name: pages, pool: shop}
`

const watchedPool = `pools: [{name: shop, endpoints: [{address: "@up"}]}]
`

func startWatched(t *testing.T, config string) *watched {
	s := new(watched)
	s.app = harness.Serve(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("X-Stream") != "" {
			w.Header().Set("Content-Type", "text/event-stream")
			_, _ = fmt.Fprint(w, "data: hello\n\n")
			_ = http.NewResponseController(w).Flush()
		}
		if fault := s.fault.Load(); fault != nil && r.Header.Get("X-Route") == "orders" {
			(*fault)(w, r)
			return
		}
		fixtures.AnswerAfterWork(w, r)
	})
	s.Weir = harness.Start(t, harness.Base+watchedConfig+config, map[string]string{"up": s.app.Addr})
	return s
}

// send starts so many requests a second, until the test ends. Each takes the application that long.
func (s *watched) send(route string, rate int, work string, timeout time.Duration, fields ...string) {
	client := &http.Client{Timeout: timeout, Transport: &http.Transport{}}
	var running sync.WaitGroup
	s.T.Cleanup(func() {
		running.Wait()
		client.CloseIdleConnections()
	})
	fields = append(fields, "X-Route: "+route, "X-Work: "+work)
	running.Go(func() {
		for tick := time.Tick(time.Second / time.Duration(rate)); s.T.Context().Err() == nil; <-tick {
			running.Go(func() { _, _, _ = harness.TryFetch(client, "GET", s.URL("/"), "", fields...) })
		}
	})
}

func (s *watched) delay(work string) {
	s.fault.Store(new(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.Header.Set("X-Work", work)
		fixtures.AnswerAfterWork(w, r)
	})))
}

func (s *watched) answer(status int) {
	s.fault.Store(new(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) })))
}

// situation sets something up, and returns the gateway to ask once it has begun.
type situation func(t *testing.T) *harness.Weir

// afterCalm lets something happen to a gateway that has had ordinary traffic for a while.
func afterCalm(config string, happen func(*watched)) situation {
	return func(t *testing.T) *harness.Weir {
		s := startWatched(t, config)
		s.send("pages", 2, "20ms", 6*time.Second)
		s.send("orders", 4, "20ms", 6*time.Second)
		time.Sleep(calmFor)
		happen(s)
		return s.Weir
	}
}

func fromTheStart(happen func(*watched)) situation {
	return func(t *testing.T) *harness.Weir {
		s := startWatched(t, watchedPool)
		happen(s)
		return s.Weir
	}
}

// inAFleet lets something happen to two gateways that share a bucket.
func inAFleet(sharing string, happen func(*harness.Fleet)) situation {
	return func(t *testing.T) *harness.Weir {
		f := harness.StartFleet(t, 2, harness.NewNetwork(t, 2), "policies: [{name: rate, limit: 5, scope: cluster, sharing: "+sharing+"}]\n")
		happen(f)
		return f.Nodes[0]
	}
}

// joining starts a gateway whose cluster.join has itself and so many addresses at which nothing listens.
func joining(absent int) situation {
	return func(t *testing.T) *harness.Weir {
		self := harness.FreeAddr(t)
		seeds := []string{strconv.Quote(self)}
		for range absent {
			seeds = append(seeds, strconv.Quote(harness.FreeAddr(t)))
		}
		vars := map[string]string{"node": "first", "cluster": self, "seeds": strings.Join(seeds, ", "), "key": harness.FleetKey}
		return harness.Start(t, harness.FleetConfig+harness.FleetPolicy, vars)
	}
}

// situations pair each incident with the status's level, headline and explanation. Look-alikes have none. The comments name the
// postmortems that the incidents are modelled on, as summarized at https://github.com/danluu/post-mortems.
var situations = []struct {
	name string
	run  situation
	want string
}{
	// GoCardless, and Joyent in 2015
	{"a lock blocks one table", afterCalm(watchedPool, func(s *watched) { s.delay("1h") }),
		"2 Route orders is failing.*clients gave up.*pool shop, which usually responds"},
	// Platform.sh: ZooKeeper could not start after maintenance
	{"the application never comes up", fromTheStart(func(s *watched) { s.send("orders", 4, "1h", 2*time.Second) }),
		"2 Route orders is failing.*has not responded"},
	// Foursquare
	{"the database outgrows its memory", afterCalm(watchedPool, func(s *watched) { s.delay("4s") }),
		`1 Route orders is slow.*median response time in pool shop is [34]\.\d s.*servers of pool shop`},
	// Strava in 2014
	{"a primary key overflows", afterCalm(watchedPool, func(s *watched) { s.answer(http.StatusInternalServerError) }),
		"2 Route orders is failing.*server errors"},
	// AppNexus in 2013
	{"all servers crash", afterCalm(watchedPool, func(s *watched) { s.app.Kill() }), "2 Pool shop "},
	// Discord
	{"a thundering herd", afterCalm(`pools: [{name: shop, endpoints: [{address: "@up"}], connections: {max: 4}}]`,
		func(s *watched) { s.send("orders", 10, "1s", 6*time.Second) }), "1 Pool shop is full"},
	// Google: a bad configuration of a quota service
	{"the application throttles everybody", afterCalm(watchedPool, func(s *watched) { s.answer(http.StatusTooManyRequests) }),
		"1 Route orders is getting 429s from its application"},
	// Heroku: a configuration change did not reach all hosts
	{"a change is not applied", afterCalm(watchedPool, func(s *watched) { s.WriteConfig(harness.Base + watchedConfig) }),
		"2 Gateway test could not reload"},
	// Azure in 2012
	{"a certificate has a bad date", func(t *testing.T) *harness.Weir {
		ca := harness.NewAuthority(t)
		ca.Age = 48 * time.Hour
		cert, key := ca.Issue("shop", "shop.test")
		return harness.Start(t, harness.Base+`
listeners: [{name: web, address: "@web", tls: true}]
tls: {certificates: [{cert: "@cert", key: "@key"}]}
routes: [{name: all, respond: {body: ok}}]
`, map[string]string{"cert": cert, "key": key})
	}, "2 Certificate .*shop.pem is missing or has expired"},
	// GitHub in 2016
	{"a gateway loses power", inAFleet("exact", func(f *harness.Fleet) { f.Nodes[1].Kill() }), "2 Gateway node-1 has crashed"},
	// Stack Overflow in 2014, for both
	{"a firewall blocks TCP", inAFleet("exact", func(f *harness.Fleet) { f.Net.Rule(0, 1, harness.Rule{Block: syscall.IPPROTO_TCP}) }),
		"2 Gateway node-. is not sharing limits.*TCP port"},
	{"a firewall blocks UDP", inAFleet("approximate", func(f *harness.Fleet) { f.Net.Rule(0, 1, harness.Rule{Block: syscall.IPPROTO_UDP}) }),
		"2 Gateway node-. is not sharing limits.*UDP packets"},
	// CCP Games: the cluster did not form after a patch
	{"the cluster never forms", joining(2), "1 Gateway first cannot reach any other gateway.*nothing answers at"},

	{"an edit closes the site", afterCalm(watchedPool, func(s *watched) {
		s.WriteConfig(harness.Base + strings.Replace(watchedConfig, `"@web"`, `"@web", allow: [192.0.2.1]`, 1) + watchedPool)
	}), "2 Clients of listener web are being rejected.*forbidden.*on GET /.*changed just before"},
	{"responses stall after their headers", afterCalm(watchedPool, func(s *watched) {
		s.fault.Store(new(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			_ = http.NewResponseController(w).Flush()
			<-r.Context().Done()
		})))
	}), "2 Route orders is failing.*stall after their headers"},

	{name: "a search box", run: fromTheStart(func(s *watched) {
		s.send("orders", 6, "800ms", 300*time.Millisecond)
		s.send("orders", 1, "800ms", 6*time.Second)
	})},
	{name: "long polls", run: fromTheStart(func(s *watched) { s.send("polls", 4, "1h", 3*time.Second) })},
	{name: "event streams", run: fromTheStart(func(s *watched) { s.send("orders", 4, "1h", 3*time.Second, "X-Stream: 1") })},
	{name: "a route that is always slow", run: fromTheStart(func(s *watched) { s.send("orders", 4, "4s", 8*time.Second) })},
	{name: "one impatient client", run: afterCalm(watchedPool, func(s *watched) { s.send("orders", 1, "5s", 2*time.Second) })},
	{name: "reports beside the orders", run: afterCalm(watchedPool, func(s *watched) { s.send("orders", 4, "2s", 6*time.Second) })},
	{name: "a little slower", run: afterCalm(watchedPool, func(s *watched) { s.delay("60ms") })},
	{name: "a short pause", run: afterCalm(watchedPool, func(s *watched) {
		s.delay("2s")
		time.AfterFunc(2*time.Second, func() { s.fault.Store(nil) })
	})},
	{name: "missing pages", run: afterCalm(watchedPool, func(s *watched) { s.answer(http.StatusNotFound) })},
	{name: "no UDP, and no limit needs it", run: inAFleet("exact", func(f *harness.Fleet) { f.Net.Rule(0, 1, harness.Rule{Block: syscall.IPPROTO_UDP}) })},
	{name: "a distant gateway", run: func(t *testing.T) *harness.Weir {
		net := harness.NewNetwork(t, 2)
		net.Rule(0, 1, harness.Rule{Delay: 140 * time.Millisecond})
		f := harness.StartFleet(t, 2, net, harness.FleetPolicy)
		time.Sleep(16 * time.Second) // A new gateway may be silent, and the first call is the slowest.
		return f.Nodes[0]
	}},
	{name: "a scale-in", run: inAFleet("exact", func(f *harness.Fleet) {
		f.Nodes[1].Signal(syscall.SIGTERM)
		f.Nodes[1].Wait(20 * time.Second)
		f.T.Cleanup(func() {
			if log := f.Nodes[0].Log.String() + f.Nodes[1].Log.String(); strings.Contains(log, "WARN") {
				f.T.Errorf("a gateway has logged a warning:\n%s", log)
			}
		})
	})},
	{name: "a cluster of one", run: joining(0)},
}

// TestLongStatusNamesTheCulprit runs all situations at once, because they mostly wait.
func TestLongStatusNamesTheCulprit(t *testing.T) {
	need.Long(t)
	var all sync.WaitGroup
	for _, c := range situations {
		all.Go(func() {
			t.Run(c.name, func(t *testing.T) {
				if w := c.run(t); c.want == "" {
					expectQuiet(t, w)
				} else {
					expectNamed(t, w, c.want)
				}
			})
		})
		time.Sleep(300 * time.Millisecond) // Starts at the same moment would make gateways slow.
	}
	all.Wait()
}

func expectQuiet(t *testing.T, w *harness.Weir) {
	for began := time.Now(); time.Since(began) < namedWithin; time.Sleep(time.Second) {
		if got := w.Headline(); got != "0 All is well" {
			t.Fatalf("after %v: %s", time.Since(began), got)
		}
	}
	w.Ctl(t, "status --fail-on notice", 0, "All is well.")
}

func expectNamed(t *testing.T, w *harness.Weir, want string) {
	pattern := regexp.MustCompile("^" + want)
	began := time.Now()
	got := w.Headline()
	for ; !pattern.MatchString(got); got = w.Headline() {
		if time.Since(began) > namedWithin {
			t.Fatalf("got %s, want %s", got, want)
		}
		time.Sleep(time.Second)
	}
	t.Logf("after %.0f s: %s", time.Since(began).Seconds(), got)
	culprit := strings.Fields(got)[2]
	w.Ctl(t, "status --fail-on notice", 1, "Needs attention: ", culprit)
}
