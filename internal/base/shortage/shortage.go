// Package shortage handles a lack of the gateway's own resources: memory, files and client connections.
// A [Log] remembers it for the status, and a [Relief] paces the eviction of waiting requests.
package shortage

import (
	"sync"
	"time"

	"weir/internal/base/mono"
)

// Resource is what the gateway is short of.
type Resource uint8

// The resources.
const (
	Memory Resource = iota
	JSONMemory
	Files
	Connections
	resources
)

var texts = [resources]struct{ name, holds, remedy string }{
	Memory:      {"memory", "holds the most", "give the gateway more memory"},
	JSONMemory:  {"memory for parsed bodies", "holds the most", "raise node.json_memory"},
	Files:       {"open files", "has the most requests", "raise the gateway's ulimit -n"},
	Connections: {"client connections", "has the longest queue", "raise the listener's limits.connections and ulimit -n"},
}

const (
	// shownFor is how long a shortage outlasts its last refusal.
	shownFor = 15 * time.Second
	// holderEvery is the shortest pause between two searches for the largest holder.
	holderEvery = time.Second
)

// Report describes a current shortage. It is an alias, so that public signatures expose no internal type.
type Report = struct {
	Resource string
	Summary  string // the cause and the remedy
	Since    time.Time
}

// Log remembers the shortages that have cost requests lately. The zero value is ready, and safe for concurrent use.
type Log struct {
	mu      sync.Mutex
	entries [resources]entry
}

type entry struct {
	since, until mono.Time
	holder       string
	holderDue    mono.Time
}

// Note records that a request was refused or cut for lack of r. holder returns a name such as "Pool orders", or "".
func (l *Log) Note(r Resource, now mono.Time, holder func() string) {
	e := &l.entries[r]
	l.mu.Lock()
	if now >= e.until {
		*e = entry{since: now}
	}
	e.until = now.Add(shownFor)
	isDue := now >= e.holderDue
	if isDue {
		e.holderDue = now.Add(holderEvery)
	}
	l.mu.Unlock()

	if isDue {
		name := holder()
		l.mu.Lock()
		e.holder = name
		l.mu.Unlock()
	}
}

// Current returns the shortages that have not ended.
func (l *Log) Current(now mono.Time) (all []Report) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for r, e := range l.entries {
		if now >= e.until {
			continue
		}
		text := texts[r]
		summary := "It is refusing requests: " + text.remedy
		if e.holder != "" {
			summary = "It is refusing requests. " + e.holder + " " + text.holds +
				": fix its slow servers or clients, or " + text.remedy
		}
		all = append(all, Report{Resource: text.name, Summary: summary, Since: e.since.Wall()})
	}
	return all
}
