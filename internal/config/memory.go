package config

import (
	"math"
	"runtime/debug"
)

const wholeMiB = ^Size(1<<20 - 1)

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
		if limit == math.MaxInt64 || c.setsSize(key, configured) {
			return configured
		}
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

// unlimitedRequestMemory is the memory for requests in a process without a memory limit.
const unlimitedRequestMemory = 2 << 30

// RequestMemory returns the bytes that all requests may hold in this process, and the part of them for JSON bodies.
// Both follow Go's memory limit, but a node.json_memory that is configured always fits.
func (c *Config) RequestMemory() (all, json Size) {
	return c.requestMemoryWithin(Size(debug.SetMemoryLimit(-1)))
}

func (c *Config) requestMemoryWithin(limit Size) (all, json Size) {
	const key = "node.json_memory"
	all = unlimitedRequestMemory
	if limit != math.MaxInt64 {
		all = max((limit/8*3)&wholeMiB, 8<<20)
	}
	json = c.Node.JSONMemory
	if c.setsSize(key, json) {
		return max(all, json+json/4), json
	}
	return all, min(all, json)
}

// setsSize reports whether a key's size is configured, and not just its default.
func (c *Config) setsSize(key string, size Size) bool {
	f := overridable[key]
	return c.Given(key) || size != Size(f.limit(f.def).Int())
}
