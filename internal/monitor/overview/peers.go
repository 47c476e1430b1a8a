package overview

import (
	"context"
	"slices"
	"sync"
	"time"

	"weir/internal/cluster/rpc"
)

const (
	usableFor = 3 * step // a peer's last answer
	askFor    = 3 * time.Second

	// A caller waits so long for a newer answer, and for a peer without a usable one. A first call takes several round trips.
	renewalTimeout = 250 * time.Millisecond
	answerTimeout  = 1500 * time.Millisecond
)

// network is the part of fleet.Fleet that peers needs.
type network interface {
	Running() []string
	Lost() []string
	Ask(ctx context.Context, name, topic string, body []byte) ([]byte, error)
}

// peers caches the other gateways' answers on a topic. It asks each separately, so a silent one does not hold back the others.
type peers[T any] struct {
	life        context.Context
	fleet       network
	self, topic string
	adopt       func(old, next *T) // carries something over into a new answer; old may be nil. Optional
	awaitAfter  time.Duration      // age at which callers wait for a newer answer
	asking      sync.WaitGroup

	mu      sync.Mutex
	all     map[string]*peer[T]
	version uint64
}

type peer[T any] struct {
	answer       *T // immutable
	asked, heard time.Time
	done         chan struct{} // closed when the last question has ended
	failed       bool
	err          error // of the last call
}

// timeout returns how long callers wait for the open call.
func (q *peer[T]) timeout() time.Duration {
	if time.Since(q.heard) < usableFor {
		return renewalTimeout
	}
	return answerTimeout
}

// answers is what the peers have said, by name.
type answers[T any] struct {
	current     map[string]*T
	past        []*T // of peers that have left or are unreachable
	unreachable []string
	version     uint64 // changes with each answer
}

// gather returns the cached answers and renews them in the background. It waits only for an answer that is too old, and never for a
// peer that is lost or has just failed to answer.
func (p *peers[T]) gather() answers[T] {
	running := slices.DeleteFunc(p.fleet.Running(), func(name string) bool { return name == p.self })
	for _, q := range p.renew(running) {
		select {
		case <-q.done:
		case <-time.After(q.timeout() - time.Since(q.asked)):
		}
	}
	a := answers[T]{current: map[string]*T{}, unreachable: append([]string{}, p.fleet.Lost()...)}
	p.mu.Lock()
	defer p.mu.Unlock()
	for name, q := range p.all {
		runs := slices.Contains(running, name)
		switch {
		case runs && !q.failed && time.Since(q.heard) < usableFor+answerTimeout:
			a.current[name] = q.answer
			continue
		case runs:
			a.unreachable = append(a.unreachable, name)
		case time.Since(q.heard) > steps*step:
			delete(p.all, name)
		}
		if q.answer != nil {
			a.past = append(a.past, q.answer)
		}
	}
	slices.Sort(a.unreachable)
	a.unreachable, a.version = slices.Compact(a.unreachable), p.version
	return a
}

// renew asks the peers that are due, and returns those worth waiting for.
func (p *peers[T]) renew(running []string) (awaited []peer[T]) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.all == nil {
		p.all = map[string]*peer[T]{}
	}
	for _, name := range running {
		q := p.all[name]
		if q == nil {
			q = new(peer[T])
			p.all[name] = q
		}
		age := time.Since(q.asked)
		due := age >= freshFor || age >= p.awaitAfter && q.heard.Compare(q.asked) >= 0
		if due && p.life.Err() == nil {
			done := make(chan struct{})
			q.asked, q.done, q.failed = time.Now(), done, q.failed && age < usableFor
			p.asking.Go(func() {
				defer close(done)
				p.ask(name, q)
			})
		}
		if !q.failed && time.Since(q.heard) >= p.awaitAfter && time.Since(q.asked) < q.timeout() {
			awaited = append(awaited, *q)
		}
	}
	return awaited
}

func (p *peers[T]) ask(name string, q *peer[T]) {
	ctx, cancel := context.WithTimeout(p.life, askFor)
	defer cancel()
	answer, err := rpc.Call(ctx, p.fleet, p.method(), name, rpc.None{})
	p.mu.Lock()
	defer p.mu.Unlock()
	p.version++
	q.err = err
	if q.failed = err != nil; q.failed {
		return
	}
	if p.adopt != nil {
		p.adopt(q.answer, &answer)
	}
	q.answer, q.heard = &answer, time.Now()
}

// errorOf returns the error of the last call to a peer, if there was one.
func (p *peers[T]) errorOf(name string) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if q := p.all[name]; q != nil {
		return q.err
	}
	return nil
}

// wait waits for the open questions, after life has ended.
func (p *peers[T]) wait() {
	p.renew(nil) // lets a concurrent renew finish first
	p.asking.Wait()
}

func (p *peers[T]) method() rpc.Method[rpc.None, T] {
	return rpc.Method[rpc.None, T]{Topic: p.topic, Request: rpc.Empty(), Response: rpc.Gob[T]()}
}

// serve responds to the same calls from the other gateways.
func (p *peers[T]) serve(s rpc.Server, get func() T) {
	rpc.Serve(s, p.method(), func(context.Context, rpc.None) (T, error) { return get(), nil })
}
