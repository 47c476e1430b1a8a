package raftlog

import (
	"context"
	"errors"
	"slices"
	"time"

	"weir/internal/base/backoff"
	"weir/internal/cluster"
)

const pollEvery = time.Second

// report is what a gateway says about itself.
type report struct {
	Members []string // as configured
	Opening bool     // it may have a log that it has not read yet
	DiskErr string

	// The rest is empty without a node.
	Group            string
	Term             uint64
	Last             position
	Voters, Learners []string
	Leading          bool
	Committed        bool // every entry is committed, and so are Voters and Learners
}

func (l *Log) report() report {
	l.mu.Lock()
	r, n := report{Members: l.members, Opening: !l.opened}, l.node.Load()
	if l.diskErr != nil {
		r.DiskErr = l.diskErr.Error()
	}
	l.mu.Unlock()
	if n != nil {
		r.Voters, r.Learners = n.servers()
		r.Group, r.Term, r.Last = n.Group, n.raft.CurrentTerm(), n.last()
		r.Leading, r.Committed = n.leads(r.Term), n.raft.CommitIndex() >= r.Last.Index
	} else if l.life.Err() != nil {
		r.DiskErr = errStopping.Error() // a closed directory must not look empty
	}
	return r
}

// peer is the outcome of the last poll of a gateway.
type peer struct {
	report
	err     error
	contact context.Context // ends when a poll fails
	stop    context.CancelFunc
}

var errPending = errors.New("the gateway has not responded yet")

// watch polls exactly these gateways from now on.
func (l *Log) watch(names []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for name, p := range l.peers {
		if !slices.Contains(names, name) {
			p.stop()
			delete(l.peers, name)
		}
	}
	for _, name := range names {
		if l.peers[name] == nil && name != l.options.Name {
			ctx, stop := context.WithCancel(l.life)
			p := &peer{err: errPending, stop: stop}
			l.peers[name] = p
			l.tasks.Go(func() {
				for ctx.Err() == nil {
					l.poll(ctx, name, p)
				}
			})
		}
	}
}

// poll keeps p up to date until one poll fails.
func (l *Log) poll(ctx context.Context, name string, p *peer) {
	contact, lose := context.WithCancel(ctx)
	defer lose()
	for contact.Err() == nil {
		refresh := l.refresh.next()
		r, err := l.fetch(ctx, name)
		l.mu.Lock()
		p.report, p.err, p.contact = r, err, contact
		l.mu.Unlock()
		if l.heard.fire(); err != nil {
			lose()
		}
		backoff.Sleep(ctx, retryEvery/2)
		backoff.SleepOrWake(ctx, pollEvery, refresh)
	}
}

func (l *Log) fetch(ctx context.Context, name string) (r report, err error) {
	ctx, cancel := context.WithTimeout(ctx, rpcTimeout)
	defer cancel()
	err = ask(ctx, l.options.Network, name, topicReport, struct{}{}, &r)
	if err != nil && ctx.Err() == nil && !undelivered(err) { // one broken connection does not make a gateway unreachable
		err = ask(ctx, l.options.Network, name, topicReport, struct{}{}, &r)
	}
	switch {
	case errors.Is(err, cluster.ErrNoHandler):
		err = errUnconfigured
	case err != nil && ctx.Err() != nil:
		err = errors.New("the gateway is not responding")
	}
	return r, err
}

var errUnconfigured = errors.New("the gateway does not have control.members set")
