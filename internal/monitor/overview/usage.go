package overview

import (
	"context"
	"time"

	"weir/gateway/policy"
	"weir/internal/cluster/rpc"
	"weir/internal/customer"
)

const keyTimeout = time.Second // for the peers' replies to one call

var keyMethod = rpc.Method[policy.KeyCall, policy.KeyReply]{
	Topic:    "overview/key",
	Request:  rpc.Gob[policy.KeyCall](),
	Response: rpc.Gob[policy.KeyReply](),
}

// Usage returns what a key has spent in the whole fleet, as [policy.Set.UsageAmong] does. It asks the peers twice.
func (b *Board) Usage(key string) (*policy.Usage, error) {
	return b.from.Policies().UsageAmong(b.callPeers, key)
}

// CustomerLimits returns what a customer has left in the whole fleet, as [policy.Set.CustomerLimits] does.
func (b *Board) CustomerLimits(c *customer.Customer) []policy.CustomerLimit {
	return b.from.Policies().CustomerLimits(b.callPeers, c)
}

// Reset clears what a key has spent at all gateways, as [policy.Reset.Apply] does. It asks the peers twice.
func (b *Board) Reset(key string) (policy.KeyReset, error) {
	return b.ApplyReset(policy.Reset{Key: key})
}

// ApplyReset is Reset with a selection, which may be a policy that never renews.
func (b *Board) ApplyReset(reset policy.Reset) (policy.KeyReset, error) {
	r, err := reset.Apply(b.from.Policies(), b.callPeers)
	if r.Key != "" {
		b.cleared()
	}
	return r, err
}

func (b *Board) cleared() {
	if b.from.Cleared != nil {
		b.from.Cleared()
	}
}

// callPeers implements policy.Peers.
func (b *Board) callPeers(call policy.KeyCall) (replies []policy.KeyReply, unreachable []string) {
	ctx, cancel := context.WithTimeout(b.life, keyTimeout)
	defer cancel()
	for _, r := range rpc.CallAll(ctx, b.from.Fleet, keyMethod, call) {
		if r.Err != nil {
			unreachable = append(unreachable, r.Node)
		} else {
			replies = append(replies, r.Value)
		}
	}
	return replies, unreachable
}

// serveKey is the other end of callPeers.
func (b *Board) serveKey(_ context.Context, call policy.KeyCall) (policy.KeyReply, error) {
	reply := b.from.Policies().Serve(call)
	if len(call.Reset) > 0 {
		b.cleared()
	}
	return reply, nil
}
