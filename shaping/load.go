package shaping

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"math"
	"runtime/debug"
	"runtime/metrics"
	"time"

	"weir/internal/base/mono"
)

// Signal is one of the measures of load.
type Signal uint8

const (
	CPU        Signal = iota // share of the CPU this process may use
	Memory                   // share of the memory it may use
	QueueDelay               // seconds that a new request would wait in a standing queue; see Backlog
	InFlight                 // active and waiting requests; with InFlightAuto, as a share of capacity
	Peers                    // mean pressure of the fleet
	Signals    = 5
)

// Network is the bytes per second on the link. It has no place in arrays of Signals: see [Meter.SetNetwork] and [Load.All].
const Network Signal = Signals

// Endpoints is the mean utilization that a pool's endpoints report. Like Network, it has no place in arrays of Signals: see
// [Meter.SetEndpoints].
const Endpoints = Network + 1

// HostCPU and HostMemory are the shares in use of the whole machine. They have no place in arrays of Signals either: see [Meter.SetHost].
const (
	HostCPU = Endpoints + 1 + iota
	HostMemory
)

var signalNames = [...]string{"cpu", "memory", "queue_delay", "inflight", "peers", "network", "endpoints", "host_cpu", "host_memory"}

// String is the signal's name in the configuration and in metrics.
func (s Signal) String() string { return signalNames[s] }

// Reading is a signal's value in its own unit. Value is meaningless if Err is set.
type Reading struct {
	Value float64
	Err   error
}

// Unread is the reading of a signal that could not be read.
func Unread(err error) Reading { return Reading{Err: err} }

// reading is v, unless there is an error or v is no amount.
func reading(v float64, err error) Reading {
	if err == nil && !(v >= 0 && v <= math.MaxFloat64) {
		err = fmt.Errorf("%v is not a valid reading", v)
	}
	if err != nil {
		return Unread(err)
	}
	return Reading{Value: v}
}

var errFirst = errors.New("waiting for a second sample to calculate a rate")

// Readings are all signals at one instant.
type Readings [Signals]Reading

// InFlightAuto measures active and waiting requests against the available capacity.
const InFlightAuto = -1

// LoadConfig sets the value at which each signal means full load. 0 turns a signal off; at least one must be on.
type LoadConfig struct {
	CPU        float64       // share, at most 1
	Memory     float64       // share, at most 1
	QueueDelay time.Duration // longer keeps the upstream busy, shorter keeps latency low; clients hardly notice 50 ms
	InFlight   int           // requests, or InFlightAuto
	Global     bool          // the fleet's mean pressure counts
	Network    float64       // bytes per second
	Endpoints  float64       // share, at most 1

	HostCPU    float64 `json:",omitzero"` // share, at most 1
	HostMemory float64 `json:",omitzero"` // share, at most 1

	// AutoDelay makes QueueDelay a lower bound. The caller takes the value from [Backlog.Tolerance], for [Meter.SetTolerance].
	AutoDelay bool `json:",omitzero"`
}

// Validate checks c. Its errors use the configuration's key names.
func (c LoadConfig) Validate() error {
	var errs []error
	share := func(name string, v float64) {
		if !(v >= 0 && v <= 1) {
			errs = append(errs, fmt.Errorf("%s is %v: use a value above 0%% and up to 100%%, or off", name, v))
		}
	}
	share("cpu", c.CPU)
	share("memory", c.Memory)
	share("endpoints", c.Endpoints)
	share("host_cpu", c.HostCPU)
	share("host_memory", c.HostMemory)
	if c.QueueDelay < 0 {
		errs = append(errs, fmt.Errorf("queue_delay is %v: use a positive duration, or off", c.QueueDelay))
	}
	if c.InFlight < InFlightAuto {
		errs = append(errs, fmt.Errorf("`inflight` is %d: use auto, a positive number of requests, or off", c.InFlight))
	}
	if !(c.Network >= 0) {
		errs = append(errs, fmt.Errorf("`network` is %v: use a positive number of bytes per second, or off", c.Network))
	}
	if c == (LoadConfig{Global: c.Global}) {
		errs = append(errs, errors.New("all signals are off: enable at least one, or remove the backpressure section"))
	}
	return errors.Join(errs...)
}

// full is the value at which the signal's load is 1; 0: the signal is off.
func (c LoadConfig) full(s Signal) float64 {
	switch s {
	case CPU:
		return c.CPU
	case Memory:
		return c.Memory
	case Network:
		return c.Network
	case Endpoints:
		return c.Endpoints
	case HostCPU:
		return c.HostCPU
	case HostMemory:
		return c.HostMemory
	case QueueDelay:
		return c.QueueDelay.Seconds()
	case InFlight:
		return math.Abs(float64(c.InFlight)) // auto is a share, full at 1
	}
	if c.Global {
		return 1
	}
	return 0
}

// Part is one signal's contribution to the load.
type Part struct {
	Value float64 // in the signal's unit, CPU and network smoothed
	Load  float64 // Value divided by the signal's limit
	Raw   float64 // the same without smoothing
	On    bool
	Known bool  // false: it does not count
	Err   error // why the last reading failed; for a while the one before still counts
}

// Load is how loaded this node is, and why.
type Load struct {
	Level float64 // the worst of the signals that are known: 1 is full, at most MaxLevel
	Own   float64 // Level without Peers; this is sent to peers
	Worst Signal  // the signal that sets Level
	Known bool    // at least one signal is known
	Burst bool    // the queue may still empty by itself, so it is no reason to shed
	Parts [Signals]Part

	Waiting [Bands]int // requests in the pool's queue; the caller sets it for a Shedder

	Network    Part
	Endpoints  Part
	HostCPU    Part
	HostMemory Part
}

// All returns every signal with its part, including Network. Endpoints and those of the host are included if they are on.
func (l *Load) All() iter.Seq2[Signal, Part] {
	return func(yield func(Signal, Part) bool) {
		for s, p := range &l.Parts {
			if !yield(Signal(s), p) {
				return
			}
		}
		for i, p := range [...]Part{l.Network, l.Endpoints, l.HostCPU, l.HostMemory} {
			if s := Network + Signal(i); (s == Network || p.On) && !yield(s, p) {
				return
			}
		}
	}
}

// EndpointsLead reports whether Endpoints is the signal that calls for shedding: it is the highest besides Peers, and above
// the threshold. While no signal is above the threshold, shedding winds down for the same cause, so the answer stays as before.
func (l *Load) EndpointsLead(threshold float64, before bool) bool {
	if l.Own <= threshold {
		return before
	}
	return l.Endpoints.Known && l.Endpoints.Load >= l.Own
}

// MaxLevel caps Load.Level.
const MaxLevel = 2

const (
	cpuSmoothing = time.Second     // time constant of the moving averages of CPU and network
	staleAfter   = 5 * time.Second // how long the last good reading counts. When descriptors run out, under overload of all times, /proc cannot be opened
)

// Meter combines the signals into one load: the highest ratio of a signal to its limit. Not safe for concurrent use.
//
// Only CPU and network are noisy enough to be smoothed, over 1 s. Peers count by their mean, because a fleet's capacity is the sum of its
// nodes'. The maximum would let one overloaded node make the whole fleet shed. Nodes must send Own instead of Level, or their load
// would echo back.
type Meter struct {
	config LoadConfig
	at     mono.Time
	parts  [len(signalNames)]Part
	goodAt [len(signalNames)]mono.Time

	others    [len(signalNames)]Reading // of the signals from Network on
	tolerance Tolerance
}

// SetTolerance gives the queue's tolerance to the following ticks. Its Delay and Lasting count only with AutoDelay.
func (m *Meter) SetTolerance(t Tolerance) { m.tolerance = t }

// SetNetwork gives the reading of Network to the following ticks.
func (m *Meter) SetNetwork(r Reading) { m.others[Network] = r }

// SetEndpoints gives the reading of Endpoints to the following ticks. An error ends the signal at once, because the caller
// knows how long a report counts.
func (m *Meter) SetEndpoints(r Reading) { m.others[Endpoints] = r }

// SetHost gives the readings of HostCPU and HostMemory to the following ticks.
func (m *Meter) SetHost(cpu, memory Reading) {
	m.others[HostCPU] = cpu
	m.others[HostMemory] = memory
}

// NewMeter returns a meter without readings.
func NewMeter(c LoadConfig) (*Meter, error) {
	m := &Meter{}
	return m, m.Reshape(c)
}

// Reshape changes the limits and keeps the readings. It changes nothing on error.
func (m *Meter) Reshape(c LoadConfig) error {
	if err := c.Validate(); err != nil {
		return err
	}
	if (c.InFlight == InFlightAuto) != (m.config.InFlight == InFlightAuto) {
		m.parts[InFlight] = Part{} // another unit
	}
	m.config = c
	return nil
}

// Tick records the readings and returns the load. Call it every 100 ms.
func (m *Meter) Tick(now mono.Time, r *Readings) Load {
	elapsed := max(0, now.Sub(m.at))
	m.at = now
	l := Load{Burst: m.tolerance.testing || (m.config.AutoDelay && !m.tolerance.Lasting)}
	worst := 0.0
	for _, s := range [...]Signal{CPU, Memory, QueueDelay, InFlight, Network, Endpoints, HostCPU, HostMemory, Peers} {
		p := &m.parts[s]
		full := m.config.full(s)
		if full == 0 {
			*p = Part{}
			continue
		}
		if s == QueueDelay && m.config.AutoDelay {
			full = max(full, m.tolerance.Delay.Seconds())
		}
		p.On = true
		if s < Signals {
			m.take(s, r[s], elapsed)
		} else {
			m.take(s, m.others[s], elapsed)
		}
		p.Load, p.Raw = p.Value/full, p.Raw/full
		if !p.Known {
			continue
		}
		l.Known = true
		if p.Load > worst {
			worst, l.Worst = p.Load, s
		}
		l.Level = min(worst, MaxLevel)
		if s != Peers {
			l.Own = l.Level // Peers is the last
		}
	}
	l.Parts = [Signals]Part(m.parts[:Signals])
	l.Network = m.parts[Network]
	l.Endpoints = m.parts[Endpoints]
	l.HostCPU = m.parts[HostCPU]
	l.HostMemory = m.parts[HostMemory]
	return l
}

// take brings a signal up to date.
func (m *Meter) take(s Signal, r Reading, elapsed time.Duration) {
	p := &m.parts[s]
	r = reading(r.Value, r.Err)
	p.Err = r.Err
	if r.Err != nil {
		if s == Endpoints || m.at.Sub(m.goodAt[s]) > staleAfter {
			p.Known, p.Value = false, 0
		}
		p.Raw = p.Value
		return
	}
	p.Raw = r.Value
	if (s == CPU || s == HostCPU || s == Network) && p.Known {
		r.Value = p.Value + (r.Value-p.Value)*-math.Expm1(-elapsed.Seconds()/cpuSmoothing.Seconds())
	}
	p.Value, p.Known, m.goodAt[s] = r.Value, true, m.at
}

// QueueState describes a gate's queue.
type QueueState struct {
	Standing time.Duration // see Gate.Delay
	Waiting  int           // requests in the queue
	Waited   uint64        // seats given after a wait, ever
}

// Backlog estimates a new request's wait by Little's law: queue length divided by service rate. Measured waits lag by a whole
// queue, which would make the control loop oscillate. The zero value is ready. Not safe for concurrent use.
type Backlog struct {
	started bool
	at      mono.Time
	waited  uint64
	seats   float64 // given a second, moving average while there is a queue

	// A slow upstream frees no seat in most ticks, so its rate is measured since the older of two marks.
	older, newer grantMark

	// These are for Tolerance.
	rate       float64       // permits given a second, as of the last tick with a queue
	delay      time.Duration // result of the last tick
	stoodSince mono.Time     // when the present queue began; 0 if there is none
	stoodAt    mono.Time     // the last tick with a queue
	lasting    bool
	lowest     int // the lowest limit since the queue began
}

// grantMark is how many seats had been given at a time.
type grantMark struct {
	at     mono.Time
	waited uint64
}

// markGrants is how many seats are given between two marks.
const markGrants = 8

// Tick returns the QueueDelay reading, which is 0 without a standing queue. Call it every 100 ms, and use the maximum over all
// gates.
func (b *Backlog) Tick(now mono.Time, q QueueState) Reading {
	r := b.estimate(now, q)
	b.delay = time.Duration(min(r.Value, time.Hour.Seconds()) * float64(time.Second))
	return r
}

func (b *Backlog) estimate(now mono.Time, q QueueState) Reading {
	elapsed := now.Sub(b.at).Seconds()
	given := float64(q.Waited - b.waited)
	first := !b.started || q.Waited < b.waited
	b.started, b.at, b.waited = true, now, q.Waited
	idle := q.Standing <= 0 || q.Waiting <= 0
	switch mark := (grantMark{now, q.Waited}); {
	case first || idle:
		b.older, b.newer = mark, mark
	case q.Waited-b.newer.waited >= markGrants:
		b.older, b.newer = b.newer, mark
	}
	if idle {
		b.seats = 0
		b.stoodSince = 0
		return Reading{}
	}
	b.stoodSince = cmp.Or(b.stoodSince, now)
	b.stoodAt = now
	if first || elapsed <= 0 {
		return Reading{Value: q.Standing.Seconds()}
	}
	rate := given / elapsed
	if b.seats > 0 {
		rate = (rate + b.seats) / 2
	}
	b.seats = rate
	if given < 2 {
		rate = float64(q.Waited-b.older.waited) / now.Sub(b.older.at).Seconds()
	}
	if rate == 0 {
		return Reading{Value: q.Standing.Seconds()} // nobody gets a seat
	}
	b.rate = rate
	return Reading{Value: float64(q.Waiting) / rate}
}

// goMemory is what the Go runtime says about its memory, in bytes.
type goMemory struct {
	limit   uint64 // GOMEMLIMIT, 0: none
	needed  uint64 // what the garbage collector cannot free
	garbage uint64 // what it could; 0 without a limit, for then it does not care how much is there
}

// goMemoryNames are of the figures that goMemoryOf takes, in its order.
var goMemoryNames = [...]string{"/memory/classes/total:bytes", "/memory/classes/heap/released:bytes", "/memory/classes/heap/objects:bytes",
	"/memory/classes/heap/unused:bytes", "/memory/classes/heap/free:bytes", "/gc/heap/live:bytes"}

func readGoMemory() goMemory {
	limit := debug.SetMemoryLimit(-1)
	if limit == math.MaxInt64 {
		return goMemory{}
	}
	var samples [len(goMemoryNames)]metrics.Sample
	for i, name := range goMemoryNames {
		samples[i].Name = name
	}
	metrics.Read(samples[:])
	var v [len(goMemoryNames)]uint64
	for i, s := range samples {
		if s.Value.Kind() == metrics.KindUint64 {
			v[i] = s.Value.Uint64()
		}
	}
	return goMemoryOf(limit, v)
}

// goMemoryOf takes what lived at the last collection for what lives.
func goMemoryOf(limit int64, v [len(goMemoryNames)]uint64) goMemory {
	mapped, heap, live := v[0]-min(v[0], v[1]), v[2]+v[3]+v[4], v[5]
	garbage := heap - min(heap, live)
	return goMemory{limit: max(1, uint64(limit)), needed: mapped - min(mapped, garbage), garbage: garbage}
}
