package lint

import (
	"fmt"
	"slices"

	"weir/internal/base/printable"
	"weir/internal/config"
)

// warnOfTimeouts finds long timeouts of routes that a pool's own timeout ends earlier.
func (c linter) warnOfTimeouts(warn func(path, format string, args ...any)) {
	byName := c.PoolIndexes()
	for i := range c.Routes {
		r := &c.Routes[i]
		if r.Timeout <= config.UsualTimeout {
			continue
		}
		path := fmt.Sprintf("routes[%d].timeout", i)
		if _, given := c.Locate(path); !given {
			continue
		}
		for _, index := range r.AnsweringPools(byName) {
			p := &c.Pools[index]
			key, limit := "response_header", p.Timeout.ResponseHeader
			if r.AttemptTimeout != nil { // The route has chosen that limit itself.
				limit = 0
			}
			if config.Shorter(p.Timeout.Total, limit) {
				key, limit = "total", p.Timeout.Total
			}
			_, wait := c.Queue(p)
			retryOn := p.Retry.On
			if r.Retry != nil && r.Retry.On != nil {
				retryOn = *r.Retry.On
			}
			triesAgain := slices.Contains(retryOn, "timeout") || r.Fallback.Pool != ""
			if limit != 0 && limit+wait < r.Timeout && !triesAgain {
				warn(path, "requests time out after %s because of timeout.%s in pool %s: increase or remove that timeout",
					printable.ExactDuration(limit), key, p.Name)
				break
			}
		}
	}
}
