package strict

import (
	"context"
	"crypto/rand"
	"sync"
	"time"

	"weir/limiter"
)

// markerLife is how long a marker outlasts the last probe. After a longer outage, a loss goes unnoticed.
const markerLife = 24 * time.Hour

// markerScript advances a server's marker, and returns its name and number. All gateways share the marker. A server
// that has lost its data has one with another name, and one that went back to a snapshot has a lower number.
const markerScript = `
local name, number = string.match(redis.call('GET', KEYS[1]) or '', '^(%w+):(%d+)$')
name, number = name or ARGV[1], (tonumber(number) or 0) + 1
redis.call('SET', KEYS[1], string.format('%s:%d', name, number), 'PX', ARGV[2])
return {name, number}`

// Loss describes the times that a server was found to have lost data, and with it counts.
type Loss struct {
	Times   uint64
	Last    time.Time // zero if never
	Address string    // of the last server
}

// lasts reports whether p is a quota, or a window of a minute or more.
func (p *Policy) lasts() bool {
	return p.spec.Algorithm == limiter.Quota || p.length >= time.Minute.Microseconds()
}

type marker struct {
	name   string
	number int64
	at     time.Time
}

// losses follows the markers. They are known by key, because a failover gives their server another address.
type losses struct {
	mu      sync.Mutex
	markers map[string]marker
	found   Loss
}

// observe records a marker, and reports whether data was lost since the last one.
func (l *losses) observe(key, address string, now marker) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	was, known := l.markers[key]
	if l.markers == nil {
		l.markers = map[string]marker{}
	}
	l.markers[key] = now
	intact := now.name == was.name && now.number > was.number
	if !known || intact || now.at.Sub(was.at) >= markerLife {
		return false
	}
	l.found = Loss{Times: l.found.Times + 1, Last: now.at, Address: address}
	return true
}

func (l *losses) read() Loss {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.found
}

// checkMarker finds out whether the server has lost data. It ignores errors: the probe reports an outage, and a user
// without GET and SET may still serve its policies.
func (n *node) checkMarker(ctx context.Context, key string) {
	s := n.store
	sha, err := n.client.ScriptLoad(ctx, markerScript).Result()
	if err != nil {
		return
	}
	reply, err := n.client.EvalSha(ctx, sha, []string{key}, rand.Text(), markerLife.Milliseconds()).Slice()
	if err != nil || len(reply) != 2 {
		return
	}
	now := marker{at: time.Now()}
	now.name, _ = reply[0].(string)
	now.number, _ = reply[1].(int64)
	if s.losses.observe(key, n.addr, now) {
		s.log.Warn("redis has lost data, so strict limits no longer count some earlier usage: enable `appendonly` in the Redis configuration", "address", n.addr)
	}
}
