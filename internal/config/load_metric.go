package config

import (
	"slices"

	"weir/internal/net/orca"
)

// noLoadMetric is the load_metric of a pool that is left out of the endpoints signal.
const noLoadMetric = "off"

// ReadsLoad reports whether the load that the endpoints of p report is a signal.
func (c *Config) ReadsLoad(p *Pool) bool {
	return c.Backpressure != nil && c.Backpressure.Signals.Endpoints > 0 && p.LoadMetric != noLoadMetric
}

// AsksForLoad reports whether r sends requests to a pool whose reported load is a signal. A mirror does not count.
func (c *Config) AsksForLoad(r *Route) bool {
	for i := range c.Pools {
		p := &c.Pools[i]
		if !c.ReadsLoad(p) {
			continue
		}
		inSplit := slices.ContainsFunc(r.Split, func(s Split) bool { return s.Pool == p.Name })
		if inSplit || r.Pool == p.Name || r.Fallback.Pool == p.Name {
			return true
		}
	}
	return false
}

func (k *checker) checkLoadMetric(metric, path string) {
	if metric != "" && metric != noLoadMetric && !orca.IsUtilization(metric) {
		k.fault(path, "%q is not an ORCA utilization metric: use application_utilization, cpu_utilization, mem_utilization, utilization.NAME, named_metrics.NAME or off. vLLM reports named_metrics.kv_cache_usage_perc", metric)
	}
}
