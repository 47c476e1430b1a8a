package config

import (
	"reflect"
	"time"
)

// Backpressure configures overload protection.
type Backpressure struct {
	LoadThreshold  Ratio          `yaml:"load_threshold" default:"0.8" min:"0.01" max:"1" doc:"load at which shedding starts; lower keeps delays short, higher refuses less. Load is the highest signal, each divided by its limit"`
	Signals        Signals        `yaml:"signals" doc:"the value at which each signal means full load, or off"`
	LoadShedding   *LoadShedding  `yaml:"load_shedding" doc:"refuses requests with 503 before they queue, lowest priority first; if omitted, nothing is shed"`
	Concurrency    Concurrency    `yaml:"concurrency" doc:"how many requests a pool has in progress"`
	Queue          Queue          `yaml:"queue" doc:"where requests wait for a pool: by priority, and fairly within each priority"`
	Degrade        []DegradeLevel `yaml:"degrade" doc:"features to turn off while load is high, lowest level first"`
	Global         bool           `yaml:"global" default:"true" doc:"also count the load of the cluster's other gateways"`
	CircuitBreaker *Breaker       `yaml:"circuit_breaker" doc:"defaults for every pool's breaker"`
}

// Signals holds the value at which each signal means full load. Zero turns a signal off, except InFlight.
type Signals struct {
	CPU        Percent  `yaml:"cpu" default:"90%" min:"1%" max:"100%" words:"off=0" doc:"share of the CPU available to this process"`
	Memory     Percent  `yaml:"memory" default:"90%" min:"1%" max:"100%" words:"off=0" doc:"share of the memory available to this process"`
	QueueDelay Duration `yaml:"queue_delay" default:"50ms" min:"1ms" max:"1m" words:"off=0" doc:"shortest recent wait for a pool, which reveals a standing queue; longer tolerates bursts but adds delay"`
	InFlight   int      `yaml:"inflight" default:"auto" min:"1" max:"10000000" words:"auto=0,off=-1" doc:"requests in progress or waiting; auto is the capacity of all pools and their queues"`

	Network          Size   `yaml:"network" default:"off" min:"1KiB" words:"off=0" sparse:"view" doc:"bytes per second that the link carries in each direction: 119MiB for 1 Gbit/s. Linux only"`
	NetworkInterface string `yaml:"network_interface" sparse:"view" doc:"the interface that network measures, such as eth0; default: the busiest. Loopback counts only if all listeners are on it"`

	Endpoints Percent `yaml:"endpoints" default:"off" min:"1%" max:"100%" words:"off=0" sparse:"view" doc:"mean utilization that a pool's endpoints report by ORCA, as vLLM and gRPC servers do. A pool's load_metric names the metric. Clients then don't see the reports"`
}

// LoadShedding is how requests are shed.
type LoadShedding struct {
	SheddingRate   Ratio           `yaml:"shedding_rate" default:"0.1" min:"0" max:"1" doc:"how fast the shed share grows above the threshold, and shrinks below: higher reacts sooner, lower swings less; 0 is off"`
	PriorityLevels []PriorityLevel `yaml:"priority_levels" doc:"how strongly each priority is shed; unlisted levels are not shed. Default: 0.1 for high, 0.5 for normal, 1 for low"`
}

// PriorityLevel says how strongly a priority is shed.
type PriorityLevel struct {
	Level      int   `yaml:"level" write:"1 (high), 2 (normal) or 3 (low)" doc:"1 (high), 2 (normal) or 3 (low); critical requests are never shed"`
	Multiplier Ratio `yaml:"multiplier" min:"0" max:"1" doc:"scales the shed share: 0 is never shed, 1 is shed first"`
}

// Concurrency is how many requests a pool has in progress. Initial is 0 for auto.
type Concurrency struct {
	Algorithm string `yaml:"algorithm" default:"fixed" enum:"gradient,vegas,aimd,fixed" doc:"fixed (default): connections.max per endpoint. gradient adapts to response times, vegas to the upstream's queue length, aimd to failures only"`
	Min       int    `yaml:"min" default:"8" min:"1" max:"1000000" doc:"lower bound; unused by fixed. Only a server that answers 503 when it is full takes the limit below the default"`
	Max       int    `yaml:"max" default:"4096" min:"1" max:"1000000" doc:"upper bound, capped by connections.max per endpoint; unused by fixed"`
	Initial   int    `yaml:"initial" default:"auto" min:"1" max:"1000000" words:"auto=0" doc:"starting value, from min to max; unused by fixed"`
	Scope     string `yaml:"scope" enum:"local,cluster" sparse:"view" doc:"local (default): each gateway has its own permits and queue. cluster: all gateways share one number of permits and one queue for each pool. A pool's connections.scope overrides it"`
}

// Queue is where requests wait for a pool.
type Queue struct {
	By            string        `yaml:"by" doc:"a dimension whose values each get a fair share; if empty, all requests share one queue"`
	Share         string        `yaml:"share" default:"requests" enum:"requests,time" sparse:"view" doc:"what the values of by share: requests gives them turns, and time gives them the time for which their requests hold permits"`
	Weights       []QueueWeight `yaml:"weights" doc:"weights for specific values of by, 1 to 1000"`
	DefaultWeight int           `yaml:"default_weight" default:"1" min:"1" max:"1000" doc:"weight of all other values, and of requests without one"`
	MaxWait       Duration      `yaml:"max_wait" default:"500ms" max:"10m" doc:"longest wait; longer refuses fewer requests but adds delay; 0s disables queueing"`
	MaxLength     int           `yaml:"max_length" default:"1024" min:"0" max:"1000000" doc:"requests that may wait per pool; 0 disables queueing"`
	Aging         *Duration     `yaml:"aging" max:"10m" doc:"non-critical priorities whose requests have waited this long share one permit in 16. Must be below max_wait and every queue_timeout; 0s is off. Default: 125ms, or a quarter of the wait if that is less"`
}

// QueueWeight is the share of one value of the queue's dimension.
type QueueWeight struct {
	Value  string `yaml:"value" required:"true" doc:"of the dimension"`
	Weight int    `yaml:"weight" required:"true" min:"1" max:"1000" doc:"share, in proportion to the others"`
}

// DegradeLevel lists the features to turn off above a load.
type DegradeLevel struct {
	At         Ratio    `yaml:"at" required:"true" min:"0.01" max:"1" doc:"load from which on; each level has a higher one than that before"`
	Disable    []string `yaml:"disable" doc:"mirror | access_log | retries | ratelimit_headers | tracing"`
	ServeStale bool     `yaml:"serve_stale" doc:"serve stale cached responses without asking the upstream, within the route's cache.stale_under_load"`
}

// Shaping limits bandwidth, in bytes per second.
type Shaping struct {
	Name          string   `yaml:"name" required:"true" doc:"unique; letters, digits, _ . -"`
	Routes        []string `yaml:"routes" doc:"route names; empty means every route. A route can be in only one rule"`
	By            string   `yaml:"by" doc:"a dimension; each value is one flow, across all its connections. If empty, all requests form one flow"`
	Download      Size     `yaml:"download" default:"0" max:"64GiB" doc:"response bytes per second per flow, at least 1KiB; 0 is unlimited"`
	Upload        Size     `yaml:"upload" default:"0" max:"64GiB" doc:"request bytes per second per flow, at least 1KiB; 0 is unlimited"`
	Burst         *Size    `yaml:"burst" min:"1KiB" max:"1GiB" doc:"bytes that may be sent at once in each direction; defaults to 100 ms of traffic, at least 8KiB"`
	Guarantee     Size     `yaml:"guarantee" default:"0" max:"64GiB" doc:"bytes per second that a flow gets even when demand exceeds the total"`
	TotalDownload Size     `yaml:"total_download" default:"0" max:"64GiB" doc:"response bytes per second for all flows together; 0 is unlimited"`
	TotalUpload   Size     `yaml:"total_upload" default:"0" max:"64GiB" doc:"request bytes per second for all flows together; 0 is unlimited"`
	Scope         string   `yaml:"scope" default:"local" enum:"local,cluster" sparse:"view" doc:"local: the rates hold at each gateway. cluster: they hold for all gateways together"`
}

// usualAging is the longest time after which a priority ages if the file does not say.
const usualAging = 125 * time.Millisecond

func (q *Queue) agingIn(wait time.Duration) time.Duration {
	if q.Aging != nil {
		return *q.Aging
	}
	return min(usualAging, wait/4)
}

// Multiplier returns the factor on the shed share for a level, from 0 (critical) to 3 (low). A nil s sheds nothing.
func (s *LoadShedding) Multiplier(level int) float64 {
	if s == nil || s.SheddingRate == 0 {
		return 0
	}
	for _, l := range s.PriorityLevels {
		if l.Level == level {
			return float64(l.Multiplier)
		}
	}
	return 0
}

// BurstOf returns the burst in bytes for the rule's Download or Upload rate.
func (s *Shaping) BurstOf(rate Size) Size {
	if s.Burst != nil {
		return *s.Burst
	}
	return max(rate/10, 8<<10)
}

// SharesPermits reports whether the gateways of the cluster share the permits and the queue of p.
func (c *Config) SharesPermits(p *Pool) bool {
	return c.Cluster.Enabled && c.permitScope(p) == "cluster"
}

// permitScope returns the scope of p's permits as it is written, or "" if neither p nor backpressure gives one.
func (c *Config) permitScope(p *Pool) string {
	if p.Connections.Scope != "" || c.Backpressure == nil {
		return p.Connections.Scope
	}
	return c.Backpressure.Concurrency.Scope
}

// pressureDefaults returns what backpressure is that gives nothing.
func pressureDefaults() Backpressure {
	return layoutOf(reflect.TypeFor[Backpressure]()).defaults.Interface().(Backpressure)
}
