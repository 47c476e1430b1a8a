package config

import (
	"reflect"
	"time"
)

// Backpressure configures overload protection.
type Backpressure struct {
	LoadThreshold  Ratio          `yaml:"load_threshold" default:"0.8" min:"0.01" max:"1" doc:"load at which shedding starts; a lower value keeps latency down but rejects more requests. Load is the highest ratio of any signal to its limit"`
	Signals        Signals        `yaml:"signals" doc:"load signals; set each to the value that counts as full load, or to 'off'"`
	LoadShedding   *LoadShedding  `yaml:"load_shedding" doc:"refuses requests with 503 before they queue, lowest priority first; if omitted, nothing is shed"`
	Concurrency    Concurrency    `yaml:"concurrency" doc:"limits the number of in-flight requests per pool"`
	Queue          Queue          `yaml:"queue" doc:"where requests wait for a pool: by priority, and fairly within each priority"`
	Degrade        []DegradeLevel `yaml:"degrade" doc:"features to turn off while load is high, lowest level first"`
	Global         bool           `yaml:"global" default:"true" doc:"if true, the load of other gateways in the cluster is also taken into account"`
	CircuitBreaker *Breaker       `yaml:"circuit_breaker" auto:"plain" doc:"defaults for every pool's breaker"`

	given map[string]bool // replacement of Config.given once the API has set keys, or nil
}

// Signals holds the value at which each signal means full load. Zero turns a signal off, except InFlight.
type Signals struct {
	CPU        Percent  `yaml:"cpu" default:"90%" min:"1%" max:"100%" words:"off=0" doc:"CPU usage that counts as full load, as a percentage of the CPU available to this process"`
	Memory     Percent  `yaml:"memory" default:"90%" min:"1%" max:"100%" words:"off=0" doc:"memory usage that counts as full load, as a percentage of the memory available to this process"`
	QueueDelay Duration `yaml:"queue_delay" default:"auto" min:"1ms" max:"1m" words:"auto=-1,off=0" doc:"delay in a pool's standing queue that counts as full load; a higher value tolerates bursts but adds latency. 'auto' is twice the service time, from 50ms up to max_wait, and sheds nothing until the queue has stood for at least four times max_wait"`
	InFlight   int      `yaml:"inflight" default:"auto" min:"1" max:"10000000" words:"auto=0,off=-1" doc:"number of in-flight and queued requests that counts as full load; 'auto' is the capacity of all pools and their queues"`

	Network          Size   `yaml:"network" default:"off" min:"1KiB" words:"off=0" sparse:"view" doc:"link capacity in bytes per second in each direction, such as 119MiB for 1 Gbit/s. Linux only"`
	NetworkInterface string `yaml:"network_interface" sparse:"view" doc:"network interface to measure for the network signal, such as eth0; default: the busiest. Loopback is considered only if all listeners use loopback addresses"`

	Endpoints Percent `yaml:"endpoints" default:"off" min:"1%" max:"100%" words:"off=0" sparse:"view" doc:"mean utilization that a pool's endpoints report through ORCA, as vLLM and gRPC servers do. The pool's load_metric selects the metric. The reports are removed from responses to clients"`

	HostCPU    Percent `yaml:"host_cpu" default:"off" min:"1%" max:"100%" words:"off=0" sparse:"view" doc:"CPU usage of the whole machine that counts as full load, including other processes and containers, but not work under nice. Linux only"`
	HostMemory Percent `yaml:"host_memory" default:"off" min:"1%" max:"100%" words:"off=0" sparse:"view" doc:"memory usage of the whole machine that counts as full load, without the page cache. Linux only"`
}

// AutoQueueDelay is the value of Signals.QueueDelay that is written auto.
const AutoQueueDelay Duration = -1

// LoadShedding is how requests are shed.
type LoadShedding struct {
	SheddingRate   Ratio           `yaml:"shedding_rate" default:"0.1" min:"0" max:"1" doc:"how quickly shedding ramps up above the threshold and down below it; higher values react faster but oscillate more. 0 disables shedding"`
	PriorityLevels []PriorityLevel `yaml:"priority_levels" auto:"listed" doc:"how strongly each priority is shed. The listed levels are shed together, in proportion to their multipliers, and unlisted levels are not shed. With 'auto', a priority is shed only once the lower ones have reached the cap"`
}

// PriorityLevelsKey is the only list that accepts auto. An empty list is auto too.
const PriorityLevelsKey = "backpressure.load_shedding.priority_levels"

// PriorityLevel says how strongly a priority is shed.
type PriorityLevel struct {
	Level      int   `yaml:"level" write:"1 (high), 2 (normal) or 3 (low)" doc:"1 (high), 2 (normal) or 3 (low); critical requests are never shed"`
	Multiplier Ratio `yaml:"multiplier" min:"0" max:"1" doc:"scales the fraction of requests shed at this priority: 0 is never shed, and 1 is shed first"`
}

// Concurrency is how many requests a pool has in progress. Initial is 0 for auto.
type Concurrency struct {
	Algorithm string `yaml:"algorithm" default:"fixed" enum:"gradient,vegas,aimd,fixed" doc:"how the concurrency limit is set. 'fixed' (the default) allows connections.max requests per endpoint. The other algorithms impose no further limit until the server is full. 'gradient' then follows response times, 'vegas' the upstream's queue length, and 'aimd' failures only"`
	Min       int    `yaml:"min" default:"8" min:"1" max:"1000000" auto:"listed" doc:"minimum concurrency limit; ignored by the 'fixed' algorithm. With 'auto', the limit can drop below the default for a smaller server"`
	Max       int    `yaml:"max" default:"4096" min:"1" max:"1000000" auto:"listed" doc:"maximum concurrency limit, capped by connections.max per endpoint; ignored by the 'fixed' algorithm. With 'auto', only connections.max applies"`
	Initial   int    `yaml:"initial" default:"auto" min:"1" max:"1000000" words:"auto=0" doc:"concurrency limit that a pool starts with, between 'min' and 'max'. It doubles while it is reached and responses are prompt. With 'auto', a pool starts without a limit. Ignored by the 'fixed' algorithm"`
	Scope     string `yaml:"scope" enum:"local,cluster" sparse:"view" doc:"with 'local', each gateway has its own concurrency limit and queue for each pool. With 'cluster', all gateways share one limit and one queue. A pool's connections.scope overrides this setting. If both are omitted, a pool with connections.max or an adaptive concurrency limit follows default_scope, and any other is local"`
}

// Queue is where requests wait for a pool.
type Queue struct {
	By            string        `yaml:"by" doc:"dimension for fair queueing, such as tenant. Each value gets a fair share of the pool; if empty, all requests share one queue"`
	Share         string        `yaml:"share" default:"requests" enum:"requests,time" sparse:"view" doc:"how fairness between tenants is measured: 'requests' uses each tenant's number of requests, and 'time' uses how long those requests hold concurrency permits"`
	Weights       []QueueWeight `yaml:"weights" doc:"weights, from 1 to 1000, for specific values of the queue.by dimension"`
	DefaultWeight int           `yaml:"default_weight" default:"1" min:"1" max:"1000" doc:"weight for dimension values that are not listed in 'weights', and for requests without a value"`
	MaxWait       Duration      `yaml:"max_wait" default:"500ms" max:"10m" auto:"listed" doc:"maximum time in the queue; a longer wait rejects fewer requests but adds latency. 0s disables queueing. 'auto' is 10s, and drops to 500ms while clients give up in the queue or that wait runs out. Defaults that derive from an 'auto' max_wait use 500ms"`
	MaxLength     int           `yaml:"max_length" default:"1024" min:"0" max:"1000000" auto:"listed" doc:"maximum queued requests per pool; 0 disables queueing. 'auto' is 10000"`
	Aging         *Duration     `yaml:"aging" max:"10m" auto:"plain" doc:"prevents starvation. While a higher priority is waiting, one permit in 16 goes to the lower priorities whose requests have waited this long; high, normal and low share those permits 4:2:1. Must be below max_wait and every queue_timeout; 0s disables aging. Default: 125ms, or a quarter of the maximum wait if that is less"`
}

// QueueWeight is the share of one value of the queue's dimension.
type QueueWeight struct {
	Value  string `yaml:"value" required:"true" doc:"dimension value that the weight applies to"`
	Weight int    `yaml:"weight" required:"true" min:"1" max:"1000" doc:"weight relative to other values"`
}

// DegradeLevel lists the features to turn off above a load.
type DegradeLevel struct {
	At         Ratio    `yaml:"at" required:"true" min:"0.01" max:"1" doc:"load at which this level activates; must be higher than the previous level"`
	Disable    []string `yaml:"disable" doc:"features to turn off at this level: mirror | access_log | retries | ratelimit_headers | tracing"`
	ServeStale bool     `yaml:"serve_stale" doc:"serve stale cached responses without contacting the upstream, within the route's cache.stale_under_load"`
}

// Shaping limits bandwidth, in bytes per second.
type Shaping struct {
	Name          string   `yaml:"name" required:"true" doc:"unique name; may contain letters, digits, underscores, dots and hyphens"`
	Routes        []string `yaml:"routes" doc:"names of the routes that this applies to; default: all routes. A route can be in only one rule"`
	By            string   `yaml:"by" doc:"dimension to group traffic by; each value is one flow, across all its connections. If empty, all requests form one flow"`
	Download      Size     `yaml:"download" default:"0" max:"64GiB" doc:"response bytes per second per flow, at least 1KiB; 0 means that only the total applies"`
	Upload        Size     `yaml:"upload" default:"0" max:"64GiB" doc:"request bytes per second per flow, at least 1KiB; 0 means that only the total applies"`
	Burst         *Size    `yaml:"burst" min:"1KiB" max:"1GiB" doc:"bytes that may be sent at once in each direction; defaults to 100 ms of traffic, at least 8KiB"`
	Guarantee     Size     `yaml:"guarantee" default:"0" max:"64GiB" doc:"bytes per second that each flow gets first when demand exceeds total_download or total_upload"`
	TotalDownload Size     `yaml:"total_download" default:"0" max:"64GiB" doc:"response bytes per second for all flows together; 0 means no limit"`
	TotalUpload   Size     `yaml:"total_upload" default:"0" max:"64GiB" doc:"request bytes per second for all flows together; 0 means no limit"`
	Scope         string   `yaml:"scope" default:"local" enum:"local,cluster" sparse:"view" doc:"'local' applies the rates to each gateway separately; 'cluster' applies them to all gateways combined. If it is omitted, default_scope applies"`

	Overrides []ShapingOverride `yaml:"overrides" sparse:"view" doc:"different bandwidth for some requests; the first match wins, and at most 32 are allowed. A flow is one value of 'by' within one override"`
}

// ShapingOverride is different bandwidth for the flows of requests that meet When. A nil field has the rule's value.
type ShapingOverride struct {
	When      string `yaml:"when" required:"true" doc:"CEL condition that selects the requests to override"`
	Name      string `yaml:"name" doc:"name in metrics and the API; defaults to the override's position, such as overrides[0]. It also keeps running transfers in the override when you edit its condition"`
	Weight    *int   `yaml:"weight" min:"1" max:"1000000" doc:"each flow's share of what the guarantees leave of a total, relative to other flows; defaults to 1"`
	Guarantee *Size  `yaml:"guarantee" max:"64GiB" doc:"bytes per second that each flow gets first when demand exceeds a total; defaults to the rule's"`
	Download  *Size  `yaml:"download" max:"64GiB" doc:"response bytes per second per flow, at least 1KiB; 0 means that only the total applies. Defaults to the rule's"`
	Upload    *Size  `yaml:"upload" max:"64GiB" doc:"request bytes per second per flow, at least 1KiB; 0 means that only the total applies. Defaults to the rule's"`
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

// permitScope returns the scope of p's permits, or "" if no key gives one.
func (c *Config) permitScope(p *Pool) string {
	written := c.writtenPermitScope(p)
	if written == "" && c.sharesPermitsByDefault(p) {
		return "cluster"
	}
	return written
}

// writtenPermitScope returns the scope that the pool or the backpressure section gives to p's permits, or "".
func (c *Config) writtenPermitScope(p *Pool) string {
	if p.Connections.Scope == "" && c.Backpressure != nil {
		return c.Backpressure.Concurrency.Scope
	}
	return p.Connections.Scope
}

// pressureDefaults returns what backpressure is that gives nothing.
func pressureDefaults() Backpressure {
	return layoutOf(reflect.TypeFor[Backpressure]()).defaults.Interface().(Backpressure)
}
