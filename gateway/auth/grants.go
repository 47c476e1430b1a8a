package auth

import (
	"sync"

	"weir/gateway/request"
	"weir/internal/base/mono"
)

const (
	maxGrantBytes = 16 << 20 // of one service's cache
	grantOverhead = 256      // bytes of an entry besides its fields
)

// grantCache remembers the requests that a forward-auth service has let pass. When it is full, random entries give way.
// The zero value is empty. It is safe for concurrent use.
type grantCache struct {
	mu      sync.RWMutex
	entries map[digest]grant
	bytes   int
}

type grant struct {
	response *request.ServiceResponse
	until    mono.Time
	bytes    int
}

// get returns nil if there is no grant, or it has expired.
func (c *grantCache) get(sum digest, now mono.Time) *request.ServiceResponse {
	c.mu.RLock()
	defer c.mu.RUnlock()
	if g := c.entries[sum]; now < g.until {
		return g.response
	}
	return nil
}

func (c *grantCache) put(sum digest, response *request.ServiceResponse, until mono.Time) {
	g := grant{response: response, until: until, bytes: grantOverhead + len(response.Customer)}
	for _, f := range response.Endpoint {
		g.bytes += len(f.Name) + len(f.Value)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.entries == nil {
		c.entries = map[digest]grant{}
	}
	c.bytes += g.bytes - c.entries[sum].bytes
	delete(c.entries, sum)
	for other, old := range c.entries {
		if c.bytes <= maxGrantBytes {
			break
		}
		c.bytes -= old.bytes
		delete(c.entries, other)
	}
	c.entries[sum] = g
}
