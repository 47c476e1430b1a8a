package client

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"weir/internal/base/lane"
)

// table holds a server's open channels and sessions, in one part for each lane.
type table []tablePart

type tablePart struct {
	mu       sync.Mutex
	channels []entry // in no order
	sessions map[*session]struct{}
	parking  parking
	sweeping []entry // buffer for the copy of channels; owned by the sweep
	_        lane.Pad
}

// entry is an open channel.
type entry struct {
	*channel
	listenerName *atomic.Pointer[string] // latest name of its listener
}

func newTable() table {
	t := make(table, lane.Count())
	for i := range t {
		t[i].sessions = map[*session]struct{}{}
	}
	return t
}

func (t table) pick() *tablePart { return &t[lane.Pick(len(t))] }

// lock locks all parts. It stops all new connections and streams, so it is for drains and shutdowns only.
func (t table) lock() {
	for i := range t {
		t[i].mu.Lock()
	}
}

func (t table) unlock() {
	for i := range t {
		t[i].mu.Unlock()
	}
}

// channelsLocked yields all channels.
func (t table) channelsLocked(yield func(entry) bool) {
	for i := range t {
		for _, e := range t[i].channels {
			if !yield(e) {
				return
			}
		}
	}
}

// sessionsLocked yields all sessions.
func (t table) sessionsLocked(yield func(*session) bool) {
	for i := range t {
		for sess := range t[i].sessions {
			if !yield(sess) {
				return
			}
		}
	}
}

// sessions returns all sessions. It locks one part at a time.
func (t table) sessions() (all []*session) {
	for i := range t {
		t[i].mu.Lock()
		all = slices.AppendSeq(all, maps.Keys(t[i].sessions))
		t[i].mu.Unlock()
	}
	return all
}

func (t table) isEmptyLocked() bool {
	for i := range t {
		if len(t[i].channels)+len(t[i].sessions) > 0 {
			return false
		}
	}
	return true
}

func (t table) isEmpty() bool {
	t.lock()
	defer t.unlock()
	return t.isEmptyLocked()
}

func (p *tablePart) addLocked(c *channel) {
	c.part = p
	c.index = len(p.channels)
	p.channels = append(p.channels, entry{c, c.listener.latestName})
}

// removeLocked does nothing if c was removed before.
func (p *tablePart) removeLocked(c *channel) {
	if c.index < 0 {
		return
	}
	last := len(p.channels) - 1
	p.channels[c.index] = p.channels[last]
	p.channels[c.index].index = c.index
	p.channels[last] = entry{}
	p.channels = p.channels[:last]
	c.index = -1
}
