package resolved

import (
	"time"

	"weir/internal/config"
)

// ShortWait is how long requests wait by default in a queue whose clients are giving up.
const ShortWait = 500 * time.Millisecond

// The defaults of a queue.
const (
	defaultQueueLength = 10_000
	longWait           = 10 * time.Second
	unprotectedWait    = 30 * time.Second // only wait of a pool without overload settings

	// writtenDefault is what the configuration has for an omitted connections.max or queue length.
	writtenDefault = 1024
)

// queueBounds returns the length of a pool's queue and its two waits. long is 0 if the pool has only one.
// The default connections.max says nothing about what the servers can take, and a busy pool reaches it in any pause. So only
// a lower limit shortens the wait, and a higher one never does.
func queueBounds(conf *config.Config, c *config.Pool) (length int, short, long time.Duration) {
	length, short = conf.Queue(c)
	setsLength := c.Connections.Queue != nil || conf.Given("backpressure.queue.max_length")
	if !setsLength {
		length = defaultQueueLength
	}
	lowersLimit := c.Connections.Max < writtenDefault || length < defaultQueueLength
	setsWait := conf.CriticalWait(c) == 0
	switch {
	case setsWait:
		return length, short, 0
	case lowersLimit, conf.Backpressure != nil, conf.ServiceCalls != nil, conf.SharesPermits(c), c.PauseOn429 != nil:
		return length, short, longWait
	}
	return length, unprotectedWait, 0
}
