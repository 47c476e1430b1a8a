package raftlog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"weir/internal/base/backoff"
	"weir/internal/control"
)

// The values of opAppend and opTrim are stored in the log.
const (
	opAppend = iota + 1
	opTrim
	opRead
	opWait
)

const retryEvery = 50 * time.Millisecond

// call is a method call of control.Log, on its way to the leader.
type call struct {
	Group string
	Op    byte
	N     uint64
	Data  []byte        `json:",omitempty"`
	Wait  time.Duration `json:",omitempty"`
}

func (c call) writes() bool { return c.Op == opAppend || c.Op == opTrim }

type result struct {
	Page    control.Page
	Behind  bool
	Refused bool // the gateway does not lead, and wrote nothing
}

// Append implements control.Log.
func (l *Log) Append(ctx context.Context, n uint64, data []byte) error {
	r, err := l.do(ctx, call{Op: opAppend, N: n, Data: data})
	if r.Behind {
		return control.ErrBehind
	}
	return err
}

// Read implements control.Log. It waits for an election, but not for a majority that is unreachable.
func (l *Log) Read(ctx context.Context, from uint64) (control.Page, error) {
	r, err := l.do(ctx, call{Op: opRead, N: from})
	return r.Page, err
}

// Trim implements control.Log.
func (l *Log) Trim(ctx context.Context, below uint64) error {
	_, err := l.do(ctx, call{Op: opTrim, N: below})
	return err
}

// Wait implements control.Log.
func (l *Log) Wait(ctx context.Context, after uint64) {
	wait := 30 * time.Second
	if deadline, ok := ctx.Deadline(); ok {
		wait = min(wait, time.Until(deadline)*3/4) // canceling a call would cost its connection
	}
	_, _ = l.do(ctx, call{Op: opWait, N: after, Wait: wait})
}

// do finds the leader and has it serve c. It repeats an append only if that cannot have been written.
func (l *Log) do(ctx context.Context, c call) (result, error) {
	for try := 0; l.life.Err() == nil; try++ {
		s := l.survey()
		if s.leader != "" && ctx.Err() == nil {
			r, err := l.send(ctx, s, c)
			if err == nil && !r.Refused {
				return r, nil
			}
			if err != nil && c.Op == opAppend && !undelivered(err) {
				return result{}, fmt.Errorf("the leader %s did not confirm the write: %w", s.leader, err)
			}
		}
		l.refresh.fire()
		why := s.obstacle()
		if why != "" && try > 0 && !s.pending() || !backoff.Sleep(ctx, retryEvery) { // the first survey may be outdated
			return result{}, fmt.Errorf("%w: %s", control.ErrAway, cmp.Or(why, "no leader has been elected by a majority of the members"))
		}
	}
	return result{}, fmt.Errorf("%w: %w", control.ErrAway, errStopping)
}

var errStopping = errors.New("the gateway is stopping")

// send gives up as soon as a poll of the leader fails.
func (l *Log) send(ctx context.Context, s *survey, c call) (r result, err error) {
	if c.Group = s.group; s.leader == s.self {
		return l.serve(ctx, c)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.peers[s.leader].contact, cancel)()
	err = ask(ctx, l.options.Network, s.leader, topicCall, c, &r)
	return r, err
}

func (l *Log) serve(ctx context.Context, c call) (result, error) {
	if n := l.node.Load(); n != nil && n.Group == c.Group {
		return n.serve(ctx, c)
	}
	return result{Refused: true}, nil
}
