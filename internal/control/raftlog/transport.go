package raftlog

import (
	"bytes"
	"context"
	"errors"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"weir/internal/base/backoff"
)

const (
	rpcTimeout  = 1500 * time.Millisecond
	slowestLink = 100_000 // bytes a second; large messages get more time
	chunkBytes  = 1 << 20 // of a snapshot
)

// message carries one of Raft's requests.
type message struct {
	Group    string
	Append   *raft.AppendEntriesRequest   `json:",omitempty"`
	Vote     *raft.RequestVoteRequest     `json:",omitempty"`
	PreVote  *raft.RequestPreVoteRequest  `json:",omitempty"`
	Campaign *raft.TimeoutNowRequest      `json:",omitempty"`
	Snapshot *raft.InstallSnapshotRequest `json:",omitempty"`
	Offset   int                          `json:",omitempty"` // of Chunk in the snapshot
	Chunk    []byte                       `json:",omitempty"`
}

// ack is the latest AppendEntries in which a follower accepted this node's term.
type ack struct{ term, number uint64 }

// transport implements raft.Transport on a Network. Addresses are names.
type transport struct {
	node      *node
	network   Network
	rpcs      chan raft.RPC
	heartbeat func(raft.RPC)
	started   chan struct{} // closed once node.raft is set

	sent      atomic.Uint64 // numbers each AppendEntries
	triggered atomic.Uint64 // sent, when confirm last asked for heartbeats
	acked     signal

	mu       sync.Mutex
	acks     map[string]ack
	incoming position // the leader's term and the index of the snapshot in chunks
	chunks   []byte
}

var _ raft.WithPreVote = (*transport)(nil)

func (t *transport) Consumer() <-chan raft.RPC                               { return t.rpcs }
func (t *transport) LocalAddr() raft.ServerAddress                           { return raft.ServerAddress(t.node.Name) }
func (t *transport) EncodePeer(_ raft.ServerID, a raft.ServerAddress) []byte { return []byte(a) }
func (t *transport) DecodePeer(b []byte) raft.ServerAddress                  { return raft.ServerAddress(b) }
func (t *transport) SetHeartbeatHandler(h func(raft.RPC))                    { t.heartbeat = h }

func (t *transport) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported // each record depends on the one before
}

func (t *transport) RequestVote(to raft.ServerID, _ raft.ServerAddress, req *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	return t.send(to, message{Vote: req}, 0, resp)
}

func (t *transport) RequestPreVote(to raft.ServerID, _ raft.ServerAddress, req *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	return t.send(to, message{PreVote: req}, 0, resp)
}

func (t *transport) TimeoutNow(to raft.ServerID, _ raft.ServerAddress, req *raft.TimeoutNowRequest, resp *raft.TimeoutNowResponse) error {
	return t.send(to, message{Campaign: req}, 0, resp)
}

func (t *transport) AppendEntries(to raft.ServerID, _ raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	size := 0
	for _, e := range req.Entries {
		size += len(e.Data)
	}
	return t.insist(to, req.Term, func() error {
		number := t.sent.Add(1)
		err := t.send(to, message{Append: req}, size, resp)
		if err == nil && resp.Term == req.Term {
			t.mu.Lock()
			if number > t.acks[string(to)].number {
				t.acks[string(to)] = ack{req.Term, number}
			}
			t.mu.Unlock()
			t.acked.fire()
		}
		return err
	})
}

// majorityAcked reports whether most voters have accepted term in a message that was sent after mark.
func (t *transport) majorityAcked(term, mark uint64) bool {
	voters, _ := t.node.servers()
	t.mu.Lock()
	defer t.mu.Unlock()
	return majority(voters, func(name string) bool {
		return name == t.node.Name || t.acks[name].term == term && t.acks[name].number > mark
	})
}

func (t *transport) InstallSnapshot(to raft.ServerID, _ raft.ServerAddress, req *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader) error {
	all, err := io.ReadAll(data)
	if err != nil {
		return err
	}
	return t.insist(to, req.Term, func() error {
		for at := 0; at < len(all); at += chunkBytes {
			chunk := all[at:min(at+chunkBytes, len(all))]
			// The reply to the last chunk comes after the whole snapshot is stored.
			if err := t.send(to, message{Snapshot: req, Offset: at, Chunk: chunk}, len(chunk)+at/50, resp); err != nil {
				return err
			}
		}
		return nil
	})
}

// insist repeats a leader's request for as long as it matters. If the library saw the failures, it would back off for up to 10 s.
func (t *transport) insist(to raft.ServerID, term uint64, send func() error) error {
	<-t.started
	for {
		err := send()
		if err == nil || !backoff.Sleep(t.node.life, tick) || !t.node.leads(term) || !slices.Contains(union(t.node.servers()), string(to)) {
			return err
		}
	}
}

func (t *transport) send(to raft.ServerID, m message, size int, resp any) error {
	if err := t.permit(m); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(t.node.life, rpcTimeout+time.Duration(size)*time.Second/slowestLink)
	defer cancel()
	m.Group = t.node.Group
	return ask(ctx, t.network, string(to), topicRaft, m, resp)
}

// permit checks a message in either direction. It silences a node whose disk has failed, and applies the voting rule for lost disks.
func (t *transport) permit(m message) error {
	if v := m.Vote; v != nil && !t.node.supports(v.Term, position{v.LastLogTerm, v.LastLogIndex}) {
		return errForgotten
	}
	if v := m.PreVote; v != nil && !t.node.supports(v.Term, position{v.LastLogTerm, v.LastLogIndex}) {
		return errForgotten
	}
	return t.node.disk.err()
}

var errForgotten = errors.New("the candidate may be missing entries that this member had before its directory was emptied")

// receive passes another member's request to the node.
func (l *Log) receive(ctx context.Context, m message) (any, error) {
	n := l.node.Load()
	if n == nil || n.Group != m.Group {
		l.refresh.fire()
		return nil, errors.New("this gateway has not joined the sender's Raft group")
	}
	t := n.transport
	if err := t.permit(m); err != nil {
		return nil, err
	}
	done := make(chan raft.RPCResponse, 1)
	rpc, queue := raft.RPC{RespChan: done}, t.rpcs
	switch {
	case m.Append != nil:
		if rpc.Command = m.Append; m.Append.PrevLogEntry == 0 && m.Append.LeaderCommitIndex == 0 && len(m.Append.Entries) == 0 && n.follows(m.Append.Term) {
			t.heartbeat(rpc) // does not wait behind a slow disk
			queue = nil
		}
	case m.Vote != nil:
		rpc.Command = m.Vote
	case m.PreVote != nil:
		rpc.Command = m.PreVote
	case m.Campaign != nil:
		rpc.Command = m.Campaign
	case m.Snapshot != nil:
		whole, err := t.collect(m)
		if whole == nil {
			return nil, err
		}
		rpc.Command, rpc.Reader = m.Snapshot, bytes.NewReader(whole)
	}
	for {
		select {
		case queue <- rpc:
			queue = nil
		case r := <-done:
			return r.Response, errors.Join(r.Error, n.disk.err())
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-n.life.Done():
			return nil, errStopping
		}
	}
}

// follows reports whether a heartbeat of this term leaves the node's role and term as they are.
func (n *node) follows(term uint64) bool {
	return n.raft.State() == raft.Follower && n.raft.CurrentTerm() == term
}

// collect adds a chunk, and returns the snapshot once it is complete.
func (t *transport) collect(m message) (whole []byte, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	id := position{m.Snapshot.Term, m.Snapshot.LastLogIndex}
	if m.Offset == 0 {
		t.incoming, t.chunks = id, nil
	}
	if id != t.incoming || m.Offset != len(t.chunks) {
		return nil, errors.New("a chunk of the snapshot is missing")
	}
	if t.chunks = append(t.chunks, m.Chunk...); int64(len(t.chunks)) >= m.Snapshot.Size {
		whole, t.chunks = t.chunks, nil
	}
	return whole, nil
}
