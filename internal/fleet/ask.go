package fleet

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"weir/internal/cluster"
)

// Reasons why a gateway was not asked.
var (
	ErrLost      = errors.New("the gateway crashed or is unreachable")
	ErrNoHandler = cluster.ErrNoHandler
)

// Reply is one gateway's answer to AskAll.
type Reply struct {
	Node string
	Body []byte
	Err  error
}

// Handle makes h answer the other gateways' requests on a topic. It may be called before Join.
func (f *Fleet) Handle(topic string, h cluster.Handler) {
	if f != nil {
		f.handlers.Store(topic, h)
	}
}

func (f *Fleet) handler(topic string) cluster.Handler {
	stored, _ := f.handlers.Load(topic)
	h, _ := stored.(cluster.Handler)
	return h
}

// Ask returns another gateway's reply, of at most 64 MiB. It fails at once for a gateway that is lost.
func (f *Fleet) Ask(ctx context.Context, name, topic string, body []byte) ([]byte, error) {
	for _, m := range f.members() {
		if m.Name == name && m.State == cluster.Dead {
			return nil, ErrLost
		}
	}
	return f.Reach(ctx, name, topic, body)
}

// Reach is like Ask, but also tries a gateway that counts as lost. It notices a healed network sooner than gossip does.
func (f *Fleet) Reach(ctx context.Context, name, topic string, body []byte) ([]byte, error) {
	if f == nil || f.joined.Load() == nil {
		return nil, fmt.Errorf("%w: this gateway has not joined a cluster", cluster.ErrUnreachable)
	}
	return f.joined.Load().Ask(ctx, name, topic, body)
}

// AskAll asks the other gateways in parallel, and returns their replies sorted by name. It omits gateways that left gracefully.
func (f *Fleet) AskAll(ctx context.Context, topic string, body []byte) (replies []Reply) {
	for _, m := range f.members() {
		if m.State == cluster.Dead {
			replies = append(replies, Reply{Node: m.Name, Err: ErrLost})
		} else if !m.Self && m.State != cluster.Left {
			replies = append(replies, Reply{Node: m.Name})
		}
	}
	var asking sync.WaitGroup
	for i := range replies {
		if r := &replies[i]; r.Err == nil {
			asking.Go(func() { r.Body, r.Err = f.Reach(ctx, r.Node, topic, body) })
		}
	}
	asking.Wait()
	return replies
}

// WhyMissing says why a call got no answer from a gateway, in words that follow its name. err is nil if the call is still open.
func (f *Fleet) WhyMissing(name string, err error) string {
	for _, m := range f.members() {
		switch {
		case m.Name != name:
		case m.State == cluster.Dead:
			return "has crashed or is unreachable"
		case errors.Is(err, ErrNoHandler):
			return "runs an older version (" + m.Version + ") and must be upgraded"
		}
	}
	return "did not answer"
}

// Running returns the names of the gateways that are up, including this one. It is empty before Join.
func (f *Fleet) Running() (names []string) {
	for _, m := range f.members() {
		if m.State <= cluster.Suspect {
			names = append(names, m.Name)
		}
	}
	return names
}

// Lost returns the names of the gateways that crashed or are cut off, as long as the cluster remembers them.
func (f *Fleet) Lost() []string { return f.namesIn(cluster.Dead) }

// Departed returns the names of the gateways that have shut down, as long as the cluster remembers them.
func (f *Fleet) Departed() []string { return f.namesIn(cluster.Left) }

func (f *Fleet) namesIn(state cluster.State) (names []string) {
	for _, m := range f.members() {
		if m.State == state {
			names = append(names, m.Name)
		}
	}
	return names
}

// ExpectsPeers reports whether the cluster has other gateways, or should have. Before Join, any address in join counts as one.
func (f *Fleet) ExpectsPeers(join []string) bool {
	if f == nil {
		return false
	}
	if node := f.joined.Load(); node != nil {
		return node.ExpectsPeers()
	}
	return len(join) > 0
}

// Strangers returns the gateways that answer but can't join.
func (f *Fleet) Strangers() []cluster.Stranger {
	if f == nil || f.joined.Load() == nil {
		return nil
	}
	return f.joined.Load().Strangers()
}

// JoinProblem says why this gateway reaches none of the others that it was told to join, or returns "".
func (f *Fleet) JoinProblem() (problem string) {
	if f != nil && f.joined.Load() != nil {
		problem, _ = f.joined.Load().JoinProblem()
	}
	return problem
}

// HasForeignPeers reports whether some gateways answer, but have another cluster key or name.
func (f *Fleet) HasForeignPeers() bool {
	return slices.ContainsFunc(f.Strangers(), func(s cluster.Stranger) bool { return s.Twin == "" })
}

// Rejoin tries the addresses of cluster.join that are no members, and waits until that is done or ctx ends.
func (f *Fleet) Rejoin(ctx context.Context) {
	if f != nil && f.joined.Load() != nil {
		f.joined.Load().Rejoin(ctx)
	}
}

// Address returns where the other gateways reach this one. It is empty before Join.
func (f *Fleet) Address() string {
	for _, m := range f.members() {
		if m.Self {
			return m.Address.String()
		}
	}
	return ""
}

func (f *Fleet) members() []cluster.Member {
	if f == nil || f.joined.Load() == nil {
		return nil
	}
	return f.joined.Load().Members()
}
