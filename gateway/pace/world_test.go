package pace

import (
	"fmt"
	"math"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"weir/gateway/request"
	"weir/internal/base/mono"
	"weir/limiter"
	"weir/shaping/bandwidth"
	"weir/tls"
)

const (
	kib = 1 << 10
	mib = 1 << 20

	endless = math.MaxInt
)

// world is a fleet in virtual time. Its gateways run the real protocol and the real pacers, and its clients are goroutines.
type world struct {
	t        *testing.T
	gateways []*node
	running  sync.WaitGroup
	over     atomic.Bool
	traffic  atomic.Int64 // bytes broadcast by all gateways, each frame counted once

	mu       sync.Mutex
	random   *rand.Rand
	loss     float64
	received map[string]int // by tenant; "" has the sum
}

// node is a gateway of a world.
type node struct {
	Registry
	name   string
	rules  atomic.Pointer[request.Rules]
	side   atomic.Int32 // frames reach only the gateways on the same side
	frozen atomic.Bool  // it is paused or dead

	queued [][]byte // the frames in its socket buffer; guarded by world.mu
}

// simulate runs test in a world of n gateways with one shaping rule. The seed sets the phases, the delays and the losses.
func simulate(t *testing.T, seed uint64, n int, rule string, test func(w *world)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(mono.Time(0).Sub(mono.Now())) // the virtual clock starts in the year 2000, and pacers need times from 0 on
		w := &world{t: t, random: rand.New(rand.NewPCG(seed, 0)), received: map[string]int{}}
		for i := range n {
			w.gateways = append(w.gateways, &node{name: fmt.Sprint("gw", i)})
			w.configure(i, rule)
		}
		for _, g := range w.gateways {
			phase := w.upTo(bandwidth.Interval)
			w.running.Go(func() { w.broadcast(g, phase) })
		}
		defer w.running.Wait()
		defer w.over.Store(true)
		time.Sleep(time.Second)
		test(w)
	})
}

func (w *world) configure(i int, rule string) {
	w.t.Helper()
	w.configureNamed(i, "files", rule)
}

func (w *world) configureNamed(i int, name, rule string) {
	w.t.Helper()
	const rest = "cluster: {enabled: true, bind: '127.0.0.1:7946'}\ndimensions: [{name: tenant, from: 'header:x-tenant'}]\n"
	conf := parse(w.t, rest+"shaping: [{name: "+name+", by: tenant, "+rule+"}]")
	rules, err := request.NewRules(conf, limiter.NewHasher([16]byte{byte(i)}), nil)
	if err != nil {
		w.t.Fatal(err)
	}
	g := w.gateways[i]
	s, err := g.Compile(conf, rules)
	if err != nil {
		w.t.Fatal(err)
	}
	g.rules.Store(rules)
	if err := g.Install(s, mono.Now()); err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) upTo(d time.Duration) time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	return time.Duration(w.random.Int64N(int64(d)))
}

func (w *world) lose(share float64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.loss = share
}

func (w *world) lost() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.random.Float64() < w.loss
}

func (w *world) broadcast(from *node, phase time.Duration) {
	for time.Sleep(phase); !w.over.Load(); time.Sleep(bandwidth.Interval) {
		if from.frozen.Load() {
			continue
		}
		for _, frame := range from.Shared().Step(from.name, mono.Now()) {
			w.traffic.Add(int64(len(frame)))
			for _, to := range w.gateways {
				if to != from && to.side.Load() == from.side.Load() && !w.lost() {
					w.deliver(frame, to, w.upTo(10*time.Millisecond))
				}
			}
		}
		w.mu.Lock()
		queued := from.queued
		from.queued = nil
		w.mu.Unlock()
		for _, frame := range queued {
			w.receive(frame, from)
		}
	}
}

func (w *world) deliver(frame []byte, to *node, delay time.Duration) {
	w.running.Go(func() {
		time.Sleep(delay)
		w.mu.Lock()
		defer w.mu.Unlock()
		if to.frozen.Load() || len(to.queued) > 0 {
			to.queued = append(to.queued, frame)
		} else {
			w.receive(frame, to)
		}
	})
}

func (w *world) receive(frame []byte, to *node) {
	if err := to.Shared().Receive(frame, mono.Now()); err != nil {
		w.t.Error(err)
	}
}

// client is a connection that downloads files.
type client struct {
	tenant string
	at     []int         // the gateways that it asks in turn
	size   int           // of a file; 0 is endless
	pause  time.Duration // between two files
	speed  int           // the bytes per second that it can read; 0 is unlimited
	fresh  bool          // each file is fetched under a new key, but counts for tenant
}

// start runs c until stop is called.
func (w *world) start(c client) (stop func()) {
	var stopped atomic.Bool
	gone := func() bool { return stopped.Load() || w.over.Load() }
	delay := w.upTo(max(c.pause, 10*time.Millisecond))
	w.running.Go(func() {
		time.Sleep(delay)
		for i := 0; !gone(); i++ {
			key := c.tenant
			if c.fresh {
				key = fmt.Sprint(key, delay, i)
			}
			w.fetch(&c, w.gateways[c.at[i%len(c.at)]], key, gone)
			time.Sleep(c.pause)
		}
	})
	return func() { stopped.Store(true) }
}

// apply puts the bodies of a request with that key under the gateway's rule.
func (g *node) apply(key string, down, up *Body) {
	req, _ := request.Parse(g.rules.Load(), &tls.Conn{}, "GET / HTTP/1.1\r\nHost: a\r\nX-Tenant: "+key+"\r\n\r\n")
	g.current.Load().ForRoute("any").Apply(req, down, up, mono.Now())
}

func (w *world) fetch(c *client, g *node, key string, gone func() bool) {
	var down, up Body
	g.apply(key, &down, &up)
	defer func() { down.End(mono.Now()) }()
	left := c.size
	if left == 0 {
		left = endless
	}
	for left > 0 && !gone() {
		if g.frozen.Load() {
			time.Sleep(pollEvery)
			continue
		}
		n := down.Next(min(left, 64*kib), nil, gone)
		left -= n
		w.mu.Lock()
		w.received[c.tenant] += n
		w.received[""] += n
		w.mu.Unlock()
		if c.speed > 0 {
			time.Sleep(time.Duration(n) * time.Second / time.Duration(c.speed))
		}
	}
}

// everywhere starts an endless download at each gateway.
func (w *world) everywhere(tenant string) {
	for i := range w.gateways {
		w.start(client{tenant: tenant, at: []int{i}})
	}
}

func (w *world) all() (indices []int) {
	for i := range w.gateways {
		indices = append(indices, i)
	}
	return indices
}

// rates maps tenants to bytes per second. The tenant "" stands for all together.
type rates map[string]float64

// measure returns the rates during the next d.
func (w *world) measure(d time.Duration) rates {
	w.mu.Lock()
	clear(w.received)
	w.mu.Unlock()
	time.Sleep(d)
	w.mu.Lock()
	defer w.mu.Unlock()
	got := rates{}
	for tenant, n := range w.received {
		got[tenant] = float64(n) / d.Seconds()
	}
	return got
}

// expect waits for a second, and then checks that the rates during d are within 5 % of want.
func (w *world) expect(d time.Duration, want rates) {
	w.t.Helper()
	time.Sleep(time.Second)
	got := w.measure(d)
	for tenant, rate := range want {
		off := got[tenant]/rate - 1
		w.t.Logf("%q: %+.1f %%", tenant, 100*off)
		if math.Abs(off) > 0.05 {
			w.t.Errorf("%q got %.0f bytes per second, want %.0f", tenant, got[tenant], rate)
		}
	}
}

func (w *world) view(i int) View { return w.gateways[i].current.Load().Views()[0] }

func (w *world) expectUnshared(i int, want string) {
	w.t.Helper()
	if got := w.view(i).Unshared; got != want {
		w.t.Errorf("gateway %d says %q, want %q", i, got, want)
	}
}
