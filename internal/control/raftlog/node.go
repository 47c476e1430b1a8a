package raftlog

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"weir/internal/base/backoff"
)

// electionTimeout is the silence after which a follower campaigns and a leader steps down. Followers need up to three times as long
// to notice it. Heartbeats go out at a tenth to a fifth of it.
const electionTimeout = 700 * time.Millisecond

// node is a running Raft instance.
type node struct {
	identity
	raft      *raft.Raft
	disk      *disk
	fsm       *fsm
	transport *transport
	life      context.Context
	stop      context.CancelFunc
	caughtUp  atomic.Uint64 // the last term in which this node, as leader, applied all earlier entries
}

func raftConfig(o Options) *raft.Config {
	c := raft.DefaultConfig()
	c.LocalID = raft.ServerID(o.Name)
	c.HeartbeatTimeout, c.ElectionTimeout, c.LeaderLeaseTimeout = electionTimeout, electionTimeout, electionTimeout
	c.CommitTimeout = 500 * time.Millisecond // reads go to the leader, so followers may apply late
	c.MaxAppendEntries = 16                  // of the largest size, they still fit one message
	c.SnapshotInterval, c.SnapshotThreshold, c.TrailingLogs = 15*time.Second, 512, 128
	c.ShutdownOnRemove, c.NoLegacyTelemetry = false, true
	c.LogOutput, c.LogLevel = raftLines{o.Log}, "INFO"
	return c
}

// raftLines logs the library's lines. Most repeat many times a second while a member is down, so they get the debug level.
type raftLines struct{ log *slog.Logger }

func (w raftLines) Write(line []byte) (int, error) {
	_, text, _ := strings.Cut(strings.TrimSpace(string(line)), " ") // drops the time
	if strings.Contains(text, "failed to take snapshot") {
		w.log.Warn("the Raft log is growing because a snapshot failed", "error", text)
	} else {
		w.log.Debug(text)
	}
	return len(line), nil
}

func startNode(o Options, d *disk) (n *node, err error) {
	defer func() {
		if p := recover(); p != nil { // NewRaft panics at a gap between snapshot and log
			err = fmt.Errorf("%v", p)
		}
		if err != nil {
			err = damaged(d.dir, err)
		}
	}()
	n = &node{identity: d.state.identity, disk: d, fsm: &fsm{}}
	n.life, n.stop = context.WithCancel(context.Background())
	n.transport = &transport{node: n, network: o.Network, rpcs: make(chan raft.RPC), started: make(chan struct{}), acks: map[string]ack{}}
	snapshots, err := raft.NewFileSnapshotStore(d.dir, 1, raftLines{o.Log})
	if err == nil {
		n.raft, err = raft.NewRaft(raftConfig(o), n.fsm, d, ballots{d, n}, snapshots, n.transport)
	}
	close(n.transport.started)
	return n, err
}

// ballots keeps a member that is still catching up from voting for itself. An early entry may name it as the only voter, and then it
// would win without sending a message.
type ballots struct {
	raft.StableStore
	node *node
}

func (b ballots) Set(key, candidate []byte) error {
	n := b.node
	if <-n.transport.started; string(candidate) == n.Name && n.last().before(n.Floor) {
		return errForgotten
	}
	return b.StableStore.Set(key, candidate)
}

func (n *node) close() {
	n.stop()
	_ = n.raft.Shutdown().Error() // always nil
}

// leads reports whether this node believes that it is the leader of a term.
func (n *node) leads(term uint64) bool {
	return n.raft.State() == raft.Leader && n.raft.CurrentTerm() == term && n.disk.err() == nil
}

// servers returns the latest configuration. Learners receive the log and do not vote.
func (n *node) servers() (voters, learners []string) {
	for _, s := range n.raft.GetConfiguration().Configuration().Servers {
		if s.Suffrage == raft.Voter {
			voters = append(voters, string(s.ID))
		} else {
			learners = append(learners, string(s.ID))
		}
	}
	return union(voters), union(learners)
}

// last returns the end of the log, which may lie in a snapshot.
func (n *node) last() (p position) {
	var e raft.Log
	if p.Index = n.raft.LastIndex(); n.disk.GetLog(p.Index, &e) == nil {
		p.Term = e.Term
	} else {
		_, _ = fmt.Sscan(n.raft.Stats()["last_snapshot_term"], &p.Term)
	}
	return p
}

func (n *node) serve(ctx context.Context, c call) (result, error) {
	term := n.raft.CurrentTerm()
	switch {
	case c.Op == opWait:
		return result{Refused: !n.wait(ctx, term, c)}, nil
	case !n.confirm(ctx, term): // also before a write, so that a leader that is cut off leaves nothing in its log
		return result{Refused: true}, nil
	case c.Op == opRead:
		return result{Page: n.fsm.page(c.N)}, nil
	case !c.writes():
		return result{}, fmt.Errorf("this version of weir does not support operation %d", c.Op)
	case c.Op == opAppend && c.N <= n.fsm.last():
		return result{Behind: true}, nil
	}
	f := n.raft.Apply(encodeCommand(c), electionTimeout)
	switch err := n.await(ctx, f); {
	case err == nil:
		return f.Response().(result), nil
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrLeadershipTransferInProgress), errors.Is(err, raft.ErrEnqueueTimeout):
		return result{Refused: true}, nil
	default:
		return result{}, err
	}
}

// wait serves opWait. It returns false if the node stops leading.
func (n *node) wait(ctx context.Context, term uint64, c call) bool {
	ctx, cancel := context.WithTimeout(ctx, c.Wait)
	defer cancel()
	for n.leads(term) {
		if grown := n.fsm.grown.next(); n.fsm.last() > c.N || !backoff.SleepOrWake(ctx, tick, grown) {
			return true
		}
	}
	return false
}

// confirm reports whether the fsm has every write that was acknowledged before the call. It writes to disk only once a term.
//
// VerifyLeader only serves to trigger heartbeats. Its own result also counts learners, and replies to heartbeats from before the call.
func (n *node) confirm(ctx context.Context, term uint64) bool {
	if n.caughtUp.Load() != term {
		if !n.leads(term) || n.await(ctx, n.raft.Barrier(electionTimeout)) != nil {
			return false
		}
		n.caughtUp.Store(term)
	}
	t := n.transport
	mark := t.sent.Load()
	if t.triggered.Swap(mark) != mark { // concurrent calls share a round
		n.raft.VerifyLeader()
	}
	for n.leads(term) && ctx.Err() == nil {
		acked := t.acked.next()
		if t.majorityAcked(term, mark) {
			return true
		}
		backoff.SleepOrWake(ctx, retryEvery, acked)
	}
	return false
}

// await returns a future's error, unless ctx ends or the node stops first.
func (n *node) await(ctx context.Context, f raft.Future) error {
	done := make(chan error, 1)
	go func() { done <- f.Error() }()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	case <-n.life.Done():
		return errStopping
	}
}

// handOver makes another voter the leader, if this node leads. If that fails, an election follows.
func (n *node) handOver(to string) {
	if to == "" || n.raft.State() != raft.Leader {
		return
	}
	ctx, cancel := context.WithTimeout(n.life, electionTimeout)
	defer cancel()
	if n.await(ctx, n.raft.LeadershipTransferToServer(raft.ServerID(to), raft.ServerAddress(to))) != nil {
		return
	}
	for n.raft.Leader() == "" && ctx.Err() == nil { // the successor may need this node's vote
		backoff.Sleep(ctx, 5*time.Millisecond)
	}
}
