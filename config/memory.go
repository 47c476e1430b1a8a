package config

import (
	"math"
	"runtime/debug"
)

// Budgets is the memory that a gateway's largest tables may take.
type Budgets struct {
	Limiter   Size // node.limiter_memory
	Cache     Size // cache.max_size
	Compress  Size // compress.max_memory
	Recording Size // admin.recording
}

// Budgets returns the memory budgets in this process. A budget that is configured holds as it is. A default shrinks to a share
// of Go's memory limit, so that full tables leave room for requests and garbage. The configuration's hash doesn't depend on that.
func (c *Config) Budgets() Budgets { return c.budgetsWithin(Size(debug.SetMemoryLimit(-1))) }

func (c *Config) budgetsWithin(limit Size) Budgets {
	fit := func(key string, configured, share Size) Size {
		f := overridable[key]
		if limit == math.MaxInt64 || c.Given(key) || configured != Size(f.limit(f.def).Int()) {
			return configured
		}
		const wholeMiB = ^Size(1<<20 - 1)
		least := Size(f.limit(f.min).Int())
		return min(configured, max(share&wholeMiB, least))
	}
	return Budgets{
		Limiter:   fit("node.limiter_memory", c.Node.LimiterMemory, limit/5),
		Cache:     fit("cache.max_size", c.Cache.MaxSize, limit/4),
		Compress:  fit("compress.max_memory", c.Compress.MaxMemory, limit/10),
		Recording: fit("admin.recording", c.Admin.Recording, limit/32),
	}
}
