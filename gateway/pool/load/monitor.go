// Package load measures how loaded the gateway and its pools are, and decides what follows: which requests are shed, and which
// features are switched off. A load of 1 is full. Requests only read atomics here; all the work is done by [Monitor.Tick].
package load

import (
	"errors"
	"log/slog"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"weir/balancer"
	"weir/internal/base/mono"
	"weir/internal/config"
	"weir/internal/config/resolved"
	"weir/shaping"
)

// How often to call Tick, and how often to send a frame to the other gateways.
const (
	TickEvery  = 100 * time.Millisecond
	FrameEvery = 500 * time.Millisecond
)

// leastQueueDelay is the lowest value of queue_delay: auto. Clients hardly notice it.
const leastQueueDelay = 50 * time.Millisecond

// Features is a set of features that can be switched off under load.
type Features uint32

// The features.
const (
	Mirror Features = 1 << iota
	AccessLog
	Retries
	LimitFields
	Revalidation // without it, stale responses are served
	Tracing
)

var featureNames = [...]string{"mirror", "access_log", "retries", "ratelimit_headers", "revalidation", "tracing"}

// featureLists holds the String of every set, so that a degraded gateway need not allocate it.
var featureLists = func() (lists [1 << len(featureNames)]string) {
	for f := range lists {
		lists[f] = strings.Join(Features(f).names(), ", ")
	}
	return lists
}()

// String lists the features as Weir-Degraded does.
func (f Features) String() string { return featureLists[f] }

func (f Features) names() []string {
	list := []string{}
	for i, name := range featureNames {
		if f&(1<<i) != 0 {
			list = append(list, name)
		}
	}
	return list
}

// Settings is a compiled backpressure section.
type Settings struct {
	HasWork bool // whether a pool counts its tenants' work or shares its permits; set it before Install

	enabled      bool // load is measured
	onlySwitches bool // there is no such section, so nothing else may act on the load
	hints        bool // loads and open breakers are exchanged with peers
	node, pool   shaping.LoadConfig
	shed         shaping.ShedConfig // Rate 0: nothing is shed
	levels       []shaping.DegradeLevel

	networkInterface string
	onlyLoopback     bool // all listeners are on it
}

// Compile compiles the backpressure section of conf. Without one, only switches can depend on load.
func Compile(conf *config.Config) (*Settings, error) {
	b := conf.Backpressure
	if b == nil {
		signals := conf.SwitchSignals()
		if signals == nil {
			return &Settings{hints: true}, nil
		}
		b = &config.Backpressure{Signals: *signals, Global: true}
	}
	global := b.Global && conf.Cluster.Enabled
	s := &Settings{enabled: true, onlySwitches: conf.Backpressure == nil, hints: b.Global,
		node: shaping.LoadConfig{CPU: float64(b.Signals.CPU), Memory: float64(b.Signals.Memory), InFlight: max(0, b.Signals.InFlight), Global: global},
		pool: shaping.LoadConfig{QueueDelay: b.Signals.QueueDelay, Global: global}}
	if b.Signals.QueueDelay == config.AutoQueueDelay {
		s.pool.QueueDelay = leastQueueDelay
		s.pool.AutoDelay = true
	}
	s.node.Network = float64(b.Signals.Network)
	s.node.HostCPU = float64(b.Signals.HostCPU)
	s.node.HostMemory = float64(b.Signals.HostMemory)
	s.pool.Endpoints = float64(b.Signals.Endpoints)
	s.networkInterface = b.Signals.NetworkInterface
	s.onlyLoopback = onlyLoopback(conf.Listeners)
	if b.Signals.InFlight == 0 {
		s.pool.InFlight = shaping.InFlightAuto
	}
	if l := b.LoadShedding; l != nil {
		s.shed = shaping.ShedConfig{Threshold: float64(b.LoadThreshold), Rate: float64(l.SheddingRate)}
		s.shed.InOrder = resolved.ShedsInOrder(conf)
		for band := shaping.High; band <= shaping.Low; band++ {
			s.shed.Multipliers[band] = l.Multiplier(int(band))
		}
		if err := s.shed.Validate(); err != nil {
			return nil, err
		}
	}
	for _, d := range b.Degrade {
		level := shaping.DegradeLevel{At: float64(d.At)}
		for _, name := range d.Disable {
			level.Features |= 1 << slices.Index(featureNames[:], name)
		}
		if d.ServeStale {
			level.Features |= uint32(Revalidation)
		}
		s.levels = append(s.levels, level)
	}
	return s, shaping.ValidateDegrade(s.levels)
}

// ForCoordinator returns the signals and the shedding of a pool whose permits are shared.
func (s *Settings) ForCoordinator() (shaping.LoadConfig, shaping.ShedConfig) {
	signals := s.pool
	signals.Global = false // its readings are the fleet's already
	return signals, s.shed
}

// Monitor follows the load across reloads. It is safe for concurrent use.
type Monitor struct {
	log      *slog.Logger
	current  atomic.Pointer[installed]
	peers    peers
	node     gauge         // of CPU, memory, network, the host and all requests in flight
	degraded atomic.Uint32 // Features
	worst    atomic.Uint64 // the highest load of the node and its pools, as float bits

	mu       sync.Mutex // guards the following, and changes to any gauge
	machine  *shaping.Machine
	link     shaping.Link
	host     host
	unread   unreadSignals
	degrader *shaping.Degrader
	gateways int // number of gateways that share the pools' retry budgets; 0 until the installed pools know it

	hasHadWork bool // whether any settings so far have needed reportWork; earlier work fades only through it
}

type installed struct {
	Settings
	pools []*Pool
}

// NewMonitor returns a monitor that measures nothing until Install.
func NewMonitor(log *slog.Logger) *Monitor {
	m := &Monitor{log: log, peers: peers{reports: map[uint64]report{}}, host: newHost("/proc")}
	m.current.Store(&installed{})
	return m
}

// NewPool returns the load of the pool with that gate and balancer. It is measured once it is passed to Install.
func (m *Monitor) NewPool(name string, gate *shaping.Gate, b *balancer.Pool) *Pool {
	return &Pool{name: name, gate: gate, balancer: b, node: &m.node}
}

// Install puts s in force. Measured loads and shedding rates carry over.
func (m *Monitor) Install(s *Settings, pools []*Pool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	err := m.node.install(s.node, s.shed)
	for _, p := range pools {
		err = errors.Join(err, p.installLocked(s.pool, s.shed))
	}
	if s.enabled {
		if m.degrader == nil {
			m.machine = shaping.NewMachine()
			m.degrader, _ = shaping.NewDegrader(nil)
		}
		err = errors.Join(err, m.degrader.Reshape(s.levels))
	} else {
		m.degraded.Store(0)
		m.worst.Store(0)
		m.degrader, m.machine = nil, nil
	}
	if err != nil {
		m.log.Error("BUG: backpressure passed validation but cannot be installed", "error", err)
	}
	m.gateways = 0
	m.hasHadWork = m.hasHadWork || s.HasWork || s.enabled
	m.current.Store(&installed{*s, pools})
}

// Degraded returns the features that are switched off.
func (m *Monitor) Degraded() Features { return Features(m.degraded.Load()) }

// Pressure returns the gateway's own load, from 0 to 1, for adaptive limits. Pools and peers are no part of it.
func (m *Monitor) Pressure(mono.Time) float64 {
	if m.current.Load().onlySwitches {
		return 0
	}
	return min(1, m.node.last().Own)
}

// PressureSignal names the gateway's own signal with the highest load, such as cpu.
func (m *Monitor) PressureSignal() (signal string) {
	last, worst := m.node.last(), 0.0
	for s, part := range last.All() {
		if s != shaping.Peers && part.Known && part.Load > worst {
			worst = part.Load
			signal = s.String()
		}
	}
	return signal
}

// Level returns the highest load of the gateway and its pools.
func (m *Monitor) Level() float64 { return math.Float64frombits(m.worst.Load()) }

// Tick reads the signals, and adjusts shedding, degraded features and this gateway's share of the retry budgets.
func (m *Monitor) Tick(now mono.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	s, gateways := m.current.Load(), 1+m.peers.count(now)
	if gateways != m.gateways {
		m.gateways = gateways
		for _, p := range s.pools {
			p.balancer.Budget().Share(gateways)
		}
	}
	if m.hasHadWork {
		for _, p := range s.pools {
			p.reportWork(now)
		}
	}
	m.host.read(now, s.node.HostCPU > 0)
	if !s.enabled {
		return
	}

	// A pool's load is how long its queue delays newcomers, how full its seats and queue are, and what its endpoints report.
	requests, worst, signal := 0, 0.0, ""
	for _, p := range s.pools {
		p.gate.Tick(now)
		st := p.gate.Stats()
		p.logStateLocked(m.log, st.Limit)
		requests += st.InFlight + st.Waiting
		r := p.readQueueLocked(&st, now)
		r[shaping.Peers].Value = m.peers.mean(p.name, p.gauge.last().Own)
		p.readEndpointsLocked(now)
		l := p.tickLocked(now, &st, &r)
		p.noteShedCause(&l, s.shed.Threshold)
		if l.Level > worst {
			worst, signal = l.Level, l.Worst.String()+" of "+p.name
		}
	}

	var r shaping.Readings
	r[shaping.CPU], r[shaping.Memory] = m.machine.Read(now)
	m.readNetworkLocked(&s.Settings, now)
	if m.node.meter != nil {
		m.node.meter.SetHost(m.host.cpu, m.host.memory)
	}
	r[shaping.InFlight].Value = float64(requests)
	r[shaping.Peers].Value = m.peers.mean(wholeNode, m.node.last().Own)
	l := m.node.tick(now, &r, [shaping.Bands]int{})
	if l.Level > worst {
		worst, signal = l.Level, l.Worst.String()
	}
	m.unread.check(m.log, l, now)

	m.worst.Store(math.Float64bits(worst))
	change := m.degrader.Tick(now, worst)
	m.degraded.Store(m.degrader.Active())
	if change.From != change.To {
		m.log.Info("the set of disabled features changed because of load", "load", math.Round(100*worst)/100, "signal", signal, "levels", change.To,
			"without", m.Degraded().String())
	}
}

// wholeNode stands for the gateway itself where a pool's name is expected.
const wholeNode = ""

const (
	reportLasts = 3 * time.Second
	maxPeers    = 1024

	// A larger fleet repeats its calm reports less often.
	calmLastsPerPeer = 600 * time.Millisecond
	calmLastsAtMost  = 12 * time.Second
)

// peers holds the latest report of each other gateway.
type peers struct {
	mu      sync.Mutex
	reports map[uint64]report
}

type report struct {
	loads  map[string]float64 // by pool, and of the wholeNode
	at     mono.Time
	isCalm bool
}

func (p *peers) put(node uint64, r report) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if _, known := p.reports[node]; known || len(p.reports) < maxPeers {
		p.reports[node] = r
	}
}

// count drops outdated reports, and returns how many are left.
func (p *peers) count(now mono.Time) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	calmLasts := min(time.Duration(len(p.reports))*calmLastsPerPeer, calmLastsAtMost)
	maps.DeleteFunc(p.reports, func(_ uint64, r report) bool {
		age := now.Sub(r.at)
		return age > reportLasts && (!r.isCalm || age > calmLasts)
	})
	return len(p.reports)
}

// mean returns the mean load of a pool over all gateways, this one included.
func (p *peers) mean(pool string, own float64) float64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	sum := own
	for _, r := range p.reports {
		sum += r.loads[pool]
	}
	return sum / float64(1+len(p.reports))
}
