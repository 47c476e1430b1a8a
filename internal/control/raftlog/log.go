// Package raftlog keeps the control log in the gateways themselves, with hashicorp/raft.
//
// Members run a Raft node. Every gateway, member or not, polls the members for a report and sends its reads and writes to the leader.
// Gateways are addressed by name only, so their addresses may change.
//
// # Lost disks
//
// Raft assumes that a member never forgets. Three rules keep an empty directory from causing a loss:
//
//   - A log is founded only when all members answer, list the same members, and no running gateway has a log. It gets a random
//     group id, and nodes ignore other groups.
//   - An empty member joins a group only after it has heard the leader, or else every voter.
//   - It then supports no candidate whose log is older than the newest that it heard of, and votes only in later terms.
package raftlog

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"weir/internal/cluster"
	"weir/internal/control"
)

// Network connects gateways by name. A *fleet.Fleet is one.
type Network interface {
	Handle(topic string, h cluster.Handler)
	// Reach has the promises and errors of [cluster.Cluster.Ask].
	Reach(ctx context.Context, name, topic string, body []byte) ([]byte, error)
	// Running lists the gateways that are up, including this one. It is empty until this one has tried to join them.
	Running() []string
}

// Options configures a Log.
type Options struct {
	Name    string   // of this gateway
	Dir     string   // for a member's files
	Members []string // the gateways that should vote
	Network Network
	Log     *slog.Logger
}

// Log implements control.Log.
type Log struct {
	options Options
	node    atomic.Pointer[node] // nil unless this gateway has a part in a group
	refresh signal               // makes the polls ask again
	heard   signal               // a poll has news

	life  context.Context
	stop  context.CancelFunc
	tasks sync.WaitGroup

	// Only the supervisor uses these.
	disk    *disk
	retryAt time.Time // for an unusable directory
	refused int64     // bytes that it must take before it counts as usable again

	mu      sync.Mutex
	members []string // sorted
	opened  bool     // the first attempt to open the directory is over
	diskErr error
	peers   map[string]*peer
}

var _ control.Log = (*Log)(nil)

// Open waits for neither network nor disk. If the directory is unusable, the gateway works like a non-member and Status says why.
func Open(o Options) *Log {
	l := &Log{options: o, peers: map[string]*peer{}}
	l.life, l.stop = context.WithCancel(context.Background())
	l.SetMembers(o.Members)
	handle(o.Network, topicReport, func(context.Context, struct{}) (report, error) { return l.report(), nil })
	handle(o.Network, topicCall, l.serve)
	handle(o.Network, topicRaft, l.receive)
	l.tasks.Go(l.supervise)
	return l
}

// SetMembers follows a reload. The voters change once all running members, old and new, have the same list.
func (l *Log) SetMembers(names []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.members = union(names)
}

// Close hands over the leadership, which takes under a second, and closes the files.
func (l *Log) Close() error {
	s := l.survey()
	l.stop()
	l.tasks.Wait()
	if n := l.node.Load(); n != nil {
		n.handOver(s.successor(s.voters))
	}
	return l.closeDisk()
}

// union returns the distinct names, sorted.
func union(lists ...[]string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(lists...))))
}

// signal wakes any number of goroutines. The zero value is ready.
type signal struct {
	mu sync.Mutex
	c  chan struct{}
}

// next returns a channel that the next fire closes.
func (s *signal) next() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.c == nil {
		s.c = make(chan struct{})
	}
	return s.c
}

func (s *signal) fire() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.c != nil {
		close(s.c)
		s.c = nil
	}
}
