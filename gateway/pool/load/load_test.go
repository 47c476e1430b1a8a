package load

import (
	"encoding/binary"
	"log/slog"
	"math/rand/v2"
	"testing"
	"time"

	"weir/balancer"
	"weir/gateway/request"
	"weir/internal/base/mono"
	"weir/internal/config"
	"weir/shaping"
)

func parse(t testing.TB, yaml string) *config.Config {
	t.Helper()
	const web = "listeners: [{name: web, address: '127.0.0.1:0'}]\n"
	c, err := config.Parse("test.yaml", []byte(web+yaml), func(string) (string, bool) { return "", false })
	if err != nil {
		t.Fatal(err)
	}
	return c
}

const pressed = `backpressure:
  signals: {cpu: off, memory: off, queue_delay: off, inflight: 4}
  load_shedding: {}
  degrade: [{at: 0.8, disable: [retries, ratelimit_headers]}]
`

// newMonitor returns a monitor with one pool, under the configuration pressed.
func newMonitor(t *testing.T) (*Monitor, *Pool) {
	t.Helper()
	b, err := balancer.New("api", balancer.Config{Endpoints: []balancer.EndpointConfig{{Address: "127.0.0.1:1", Weight: 1}},
		Breaker: balancer.BreakerConfig{FailureThreshold: 10, RecoveryThreshold: 1, Timeout: time.Minute, MaxTimeout: time.Hour, HalfOpen: 1}},
		balancer.Hooks{Now: mono.Now}, mono.Now())
	if err != nil {
		t.Fatal(err)
	}
	m := NewMonitor(slog.New(slog.DiscardHandler))
	p := m.NewPool("api", shaping.NewGate(shaping.GateConfig{Limit: 100}), b)
	reload(t, m, p, pressed)
	return m, p
}

func reload(t *testing.T, m *Monitor, p *Pool, yaml string) {
	t.Helper()
	s, err := Compile(parse(t, yaml))
	if err != nil {
		t.Fatal(err)
	}
	m.Install(s, []*Pool{p})
}

// overloadPool ticks m for d with n requests in flight.
func overloadPool(t *testing.T, m *Monitor, n int, at mono.Time, d time.Duration) mono.Time {
	t.Helper()
	gate := m.current.Load().pools[0].gate
	var seats []shaping.Seat
	for range n {
		s, ok := gate.TryEnter()
		if !ok {
			t.Fatal("no seat")
		}
		seats = append(seats, s)
	}
	for end := at.Add(d); at < end; at = at.Add(TickEvery) {
		m.Tick(at)
	}
	for i := range seats {
		seats[i].Leave(shaping.Ignore, 0, at)
	}
	return at
}

func TestShed(t *testing.T) {
	m, p := newMonitor(t)
	shed := func(priority request.Priority) (n uint64) {
		for range 400 {
			if _, shed := p.ShedBy(rand.Uint64(), Band(priority), nil); shed {
				n++
			}
		}
		return n
	}
	at := overloadPool(t, m, 16, mono.Now(), 10*time.Second)
	normal, critical := shed(request.Normal), shed(request.Critical)
	if normal < 350 || critical > 0 || m.Degraded().String() != "retries, ratelimit_headers" || m.Pressure(at) != 1 {
		t.Errorf("shed %d normal and %d critical of 400; degraded: %v", normal, critical, m.Degraded())
	}
	if v := m.View(); v.Level < 1 || v.Worst != "inflight" || len(v.Degraded) != 2 || v.Shed["normal"].Requests != normal {
		t.Errorf("%+v", v)
	}
	if s, ok := m.Stats(); !ok || s.Pools[0].Shed[shaping.Normal] != normal {
		t.Errorf("%+v", s)
	}
	overloadPool(t, m, 0, at, 15*time.Second)
	if n := shed(request.Normal); n > 0 || m.Degraded() != 0 {
		t.Errorf("after the load: %d shed; degraded: %v", n, m.Degraded())
	}
}

func TestPressureOffAndOn(t *testing.T) {
	m, p := newMonitor(t)
	overloadPool(t, m, 16, mono.Now(), 10*time.Second)
	if m.node.shedder.Load() == nil || m.Degraded() == 0 {
		t.Fatal("nothing happened")
	}
	reload(t, m, p, "")
	if m.node.shedder.Load() != nil || m.Degraded() != 0 || m.View().Known {
		t.Error("load still counts without a backpressure section")
	}
	m.Tick(mono.Now())
	reload(t, m, p, pressed)
	if m.node.shedder.Load().Share() != 0 {
		t.Error("the old shedding rate is back")
	}
}

func TestPeers(t *testing.T) {
	m, p := newMonitor(t)
	other, theirs := newMonitor(t)
	now := mono.Now()
	overloadPool(t, other, 8, now, time.Second)
	b := theirs.balancer
	for range 10 {
		lease, miss := b.Lease(0, new(balancer.Set), now)
		if miss != balancer.OK {
			t.Fatal(miss)
		}
		lease.Report(balancer.Unreachable, time.Millisecond, now)
		lease.Done(now)
	}
	frame := other.AppendFrame(nil, 7)
	if string(frame) != "\x01\x00\x00\x00\x00\x00\x00\x00\x07\x00\xc8\x03api\x00\x00\x0b127.0.0.1:1\x01\x00" {
		t.Errorf("frame %q", frame)
	}
	for n := range frame {
		if err := m.Hear(frame[:n], now); (err == nil) != (n == frameHeader) {
			t.Errorf("the first %d bytes: %v", n, err)
		}
	}
	if err := m.Hear(frame, now); err != nil {
		t.Fatal(err)
	}
	if got := m.peers.mean(wholeNode, 0); got != 1 {
		t.Errorf("mean load %v of 0 and 2, want 1", got)
	}
	if got := p.balancer.Stats().Endpoints[0].PeersEnd; got <= now {
		t.Errorf("the pool has not heard of the open breaker: %v", got)
	}
	if n := m.peers.count(now.Add(4 * time.Second)); n != 0 {
		t.Errorf("%d peers after four seconds", n)
	}
}

func TestCalmReportsLastLongerInALargeFleet(t *testing.T) {
	m, _ := newMonitor(t)
	now := mono.Now()
	for node := range uint64(20) {
		frame := binary.BigEndian.AppendUint64([]byte{frameVersion}, node)
		if err := m.Hear(appendLoad(frame, float64(node%2)), now); err != nil {
			t.Fatal(err)
		}
	}
	for _, step := range []struct{ seconds, peers int }{{2, 20}, {4, 10}, {7, 0}} {
		if got := m.peers.count(now.Add(time.Duration(step.seconds) * time.Second)); got != step.peers {
			t.Errorf("%d peers after %d s, want %d", got, step.seconds, step.peers)
		}
	}
}

func FuzzHearPressure(f *testing.F) {
	f.Add([]byte{3, 'a', 'p', 'i', 0, 50, 11, '1', '2', '7', '.', '0', '.', '0', '.', '1', ':', '1', 1, 0})
	f.Add([]byte{})
	f.Fuzz(func(t *testing.T, frame []byte) {
		pools, err := parsePools(frame)
		if err == nil && len(pools) > len(frame) {
			t.Errorf("%d pools of %d bytes", len(pools), len(frame))
		}
	})
}

func TestUsualLatency(t *testing.T) {
	var u usualLatency
	f := func(d time.Duration, want float64) {
		t.Helper()
		if got := u.slower(d); got < want-0.01 || got > want+0.01 {
			t.Errorf("%v: %v, want %v", d, got, want)
		}
	}
	const ms = time.Millisecond
	f(time.Millisecond, 0) // too short to tell from 5 ms
	f(4*ms, 0)
	f(10*ms, 1.0/3)
	f(20*ms, 1)
	f(time.Second, 1)
	for range 3000 {
		u.slower(10 * ms)
	}
	f(10*ms, 0)
}
